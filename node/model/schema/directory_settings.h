// The settings of a directory. Of each one, the nearest value above applies (node/server/settings/README.md).
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "node/model/schema/object_info.h"
#include "node/model/schema/policy.h"
#include "node/model/schema/quota.h"

namespace vnetfs::node {

struct SnapshotRule {
  std::uint32_t every_s = 0;
  std::uint32_t kept = 0;  // number of snapshots
  bool operator==(const SnapshotRule&) const = default;
  VORTEX_FIELDS(every_s, kept, kExtensions)
};

// A field that has its default is not set. Each has a row in the table in directory_settings.cc.
struct DirectorySettings {
  // Backups contain this format, whose rules have no extensions.
  struct Format1 {
    static constexpr std::uint8_t kFormat = 1;
    std::optional<std::uint32_t> trash_s;
    std::vector<std::pair<std::uint32_t, std::uint32_t>> snapshots;
    bool audit = false;
    DirectorySettings upgraded() const;
    VORTEX_FIELDS(trash_s, snapshots, kExtensions, audit)
  };
  using Previous = Format1;

  static constexpr std::uint8_t kFormat = 2;
  std::optional<std::uint32_t> trash_s;
  std::vector<SnapshotRule> snapshots;  // not inherited, since a snapshot contains all that is below
  bool audit = false;                   // all changes below the directory enter the ledger
  // The limits of a quota. They are not inherited, since all quotas above apply.
  std::optional<std::uint64_t> quota_bytes, quota_files;
  // The storage settings, which make a FilePolicy.
  std::optional<std::uint8_t> replicas, replicas_min;
  std::optional<std::uint32_t> inline_max;
  std::optional<chunker::CutPolicy> cut;
  std::optional<chunker::Compression> compression;
  std::optional<chunker::CodePolicy> code;
  std::optional<ClassPolicy> first_class, later_classes;  // the transition of age 0, and the others
  // The bucket settings. They are not inherited, and take effect only while the directory is a bucket.
  Versioning versioning = Versioning::off;
  bool encryption = false;  // SSE-S3 is the default
  // The documents, which only gateways interpret (node/gateway/README.md).
  std::string lifecycle, cors, website, tags;
  bool operator==(const DirectorySettings&) const = default;
  VORTEX_FIELDS(trash_s, snapshots, kExtensions, audit, replicas, replicas_min, inline_max, cut, compression, code,
                first_class, later_classes, versioning, encryption, lifecycle, cors, website, tags, quota_bytes,
                quota_files)

  // Sets all storage settings.
  static DirectorySettings of(const FilePolicy& policy);
  // Has the defaults for what is not set, and no salt. Never requires more copies than it keeps.
  FilePolicy policy() const;

  bool empty() const;
  DirectorySettings only_storage() const;
  DirectorySettings without_storage() const;
  DirectorySettings only_bucket() const;
  // Those that can be set without the right to manage.
  DirectorySettings only_unmanaged() const;
  // Storage and bucket settings are copied with their directory. The others are found through the index.
  DirectorySettings only_indexed() const;
  DirectorySettings without_indexed() const;
  DirectorySettings without_documents() const;
  std::array<std::string_view, 4> documents() const { return {lifecycle, cors, website, tags}; }
  std::size_t document_bytes() const;
  // Takes what is not set from the settings of a directory above.
  void inherit(const DirectorySettings& above);
  // The value as the ledger shows it. The name must be that of a setting.
  std::string text_of(std::string_view name) const;
  std::uint64_t snapshots_kept() const;
  bool has_quota() const { return quota_bytes || quota_files; }
  TreeUsage quota() const { return {quota_bytes.value_or(kUnlimited), quota_files.value_or(kUnlimited)}; }
};

// Gives the named settings the values that they have in `values`, which removes those that are not set there.
struct SettingsChange {
  std::vector<std::string> names;
  DirectorySettings values;
  VORTEX_FIELDS(names, values, kExtensions)

  // The change that makes `to` of `from`.
  static SettingsChange between(const DirectorySettings& from, const DirectorySettings& to);
  // The change that sets all that is set in `settings`.
  static SettingsChange of(const DirectorySettings& settings);
  // The change of the limits that are given. kUnlimited removes one.
  static SettingsChange of_quota(std::optional<std::uint64_t> bytes, std::optional<std::uint64_t> files);
  static bool is_quota(std::string_view name) { return name.starts_with("quota-"); }

  bool empty() const { return names.empty(); }
  bool has(std::string_view name) const;
  // Otherwise the right to write the directory is enough.
  bool needs_right_to_manage() const;
  bool has_only_bucket_settings() const;
  bool has_cached_settings() const;
  // These settings without those that the change names.
  DirectorySettings removed_from(DirectorySettings settings) const;
  // Adds NAME=VALUE or NAME=inherit. A name for a part of a setting, like chunk-min, takes the rest from `applied`.
  Status add(std::string_view assignment, const DirectorySettings& applied);
  // `bad_config` for an unknown or repeated name, or an invalid result.
  Status apply_to(DirectorySettings& settings) const;
};

// No node or gateway relies on settings for longer than this after it began to read them. A change waits for that.
inline constexpr Duration kSettingsKnownFor = seconds(1);
// The limit for the documents of one directory. They also count towards the limit for its extended attributes.
inline constexpr std::size_t kDocumentBytesMax = 60 * kKiB;

inline constexpr Duration kTrashTimeMax = std::chrono::hours(24 * 365);
inline constexpr Duration kSnapshotIntervalMin = seconds(10), kSnapshotIntervalMax = std::chrono::hours(24 * 365);
// The limit for the epochs of all schedules of a cluster; those with the same interval share their epochs. The other
// epochs are for snapshots that are taken by hand, the first ones of new schedules, and the new one before the oldest
// is deleted.
inline constexpr std::uint64_t kScheduledEpochsMax = 400;

// Fails with `bad_config`, naming the setting and its valid values, or with `too_large` for the documents.
Status validate(const DirectorySettings& settings);

// The help of the settings that have one in their row. Each line begins with a line break.
std::string settings_help();

// "1h:24,1d:7" or "none".
Result<std::vector<SnapshotRule>> parse_snapshot_rules(std::string_view text);
std::string format_snapshot_rules(const std::vector<SnapshotRule>& rules);
// A time from 0 to `most`, rounded up to seconds. `setting` is named in errors.
Result<std::uint32_t> parse_seconds(std::string_view setting, std::string_view text, Duration most);

}  // namespace vnetfs::node
