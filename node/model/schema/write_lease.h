// A write lease: a client may have changes of the file, or of the names in the directory, that it has not stored yet.
// docs/design/write-leases.md and docs/design/directory-leases.md explain it.
#pragma once

#include "base/codec.h"
#include "base/id.h"
#include "base/time.h"

namespace vnetfs::node {

// That of a file is a part of its inode. That of a directory is a record directly before the header, so that one
// request reads both. It exists together with the LockHold that it names, and only in directories with a single part.
struct WriteLease {
  static constexpr std::uint8_t kFormat = 1;
  static constexpr std::size_t kOfSessionMax = 256;  // directories that are leased through one member
  Id session;
  Id hold;
  Id member;               // where the client waits for recalls
  bool recalled = false;   // tells the holder with its next change, in case the recall does not reach it
  bool exclusive = false;  // of a directory: it also covers the inodes in its entries
  bool operator==(const WriteLease&) const = default;
  bool is(const WriteLease& other) const { return session == other.session && hold == other.hold; }
  VORTEX_FIELDS(session, hold, member, kExtensions, recalled, exclusive)
};

// The holder relies on a lease for this time after it has sent a request that found it unmarked.
inline constexpr Duration kWriteLeaseTrusted = seconds(10);
// A lease that is not returned after a recall is marked, and then revoked, even if its session continues.
inline constexpr Duration kWriteLeaseMarked = seconds(1), kWriteLeaseRevoked = seconds(17);
// A holder is silent if it has not asked for recalls during this much of one.
inline constexpr Duration kWriteLeaseSilent = milliseconds(2500);
// Clocks may run at different speeds.
static_assert(kWriteLeaseTrusted * 5 / 4 < kWriteLeaseRevoked - kWriteLeaseMarked);

}  // namespace vnetfs::node
