// What keeps a file from being changed or removed (docs/design/object-lock.md).
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/codec.h"
#include "chunker/manifest.h"

namespace vnetfs::node {

// Nanoseconds since 1970.
using FileTime = std::int64_t;

// The present time, as far as the clocks of a majority of the machines tell.
struct ClusterTime {
  FileTime earliest = 0, latest = 0;
  bool agreed = true;  // false: these are the clocks of a minority, which ends no retention
};

enum class RetentionMode : std::uint8_t {
  none,
  governance,  // a key that may manage the file can shorten the retention
  compliance,  // no key can
};
constexpr RetentionMode max_enum_value(RetentionMode) { return RetentionMode::compliance; }
std::string_view to_string(RetentionMode mode);

inline constexpr std::uint64_t kSecondsInDay = 86'400, kRetentionDaysMax = 36'500;
// A file that is written in place can be changed by its writer until it has not been written for this time.
inline constexpr std::chrono::minutes kDraftTime(10);
// A draft ends after this time, however often it is written.
inline constexpr std::chrono::hours kDraftTimeMax(24);

struct RetentionTerm {
  RetentionMode mode = RetentionMode::none;
  FileTime until = 0;

  bool lasts(const ClusterTime& now) const {
    return mode != RetentionMode::none && (until > now.earliest || !now.agreed);
  }
  bool covers(const RetentionTerm& other) const {
    return other.mode == RetentionMode::none || (mode >= other.mode && until >= other.until);
  }
  bool operator==(const RetentionTerm&) const = default;
  VORTEX_FIELDS(mode, until)
};

// The retention and the legal hold of a regular file.
struct ObjectLock {
  RetentionTerm retention;
  bool legal_hold = false;
  // Until then, the file is a draft of the access key with this tag: neither the lock nor a missing right to write
  // keeps that key from changing it.
  FileTime draft_until = 0;
  std::uint64_t writer = 0;
  FileTime draft_since = 0;

  bool in_force(const ClusterTime& now) const { return legal_hold || retention.lasts(now); }
  bool is_draft(const ClusterTime& now) const { return now.latest < draft_until; }
  bool operator==(const ObjectLock&) const = default;
  VORTEX_FIELDS(retention, legal_hold, draft_until, writer, kExtensions, draft_since)
};

// This marks a directory whose files can be locked by all who may store them. New subdirectories get one, too. Such a
// directory cannot be renamed.
struct DirectoryLock {
  bool own = false;  // false: the default retention is that of the parent
  // The default retention of new files.
  RetentionMode mode = RetentionMode::none;
  std::uint64_t period_s = 0;
  bool in_years = false;  // as a client of S3 has named the period

  bool operator==(const DirectoryLock&) const = default;
  VORTEX_FIELDS(own, mode, period_s, in_years, kExtensions)
};

Status validate(const RetentionTerm& term);
Status validate(const DirectoryLock& lock);

// The error for a change that a lock in force forbids. `what` names the file.
Error file_is_locked(const std::string& what, const ObjectLock& lock);
bool is_file_locked(const Error& error);

}  // namespace vnetfs::node
