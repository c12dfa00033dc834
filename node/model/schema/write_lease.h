// The record of a write lease: a client may have changes of the file, or new entries of the directory, that it has not
// stored yet. docs/design/write-leases.md and docs/design/directory-leases.md explain it.
#pragma once

#include "node/model/schema/keys.h"

namespace vnetfs::node {

// Its name sorts directly before that of the inode or directory header, so that one request reads both.
// Exists together with the LockHold that it names. Only files with an inode record of their own have one, and
// directories with a single part.
struct WriteLease {
  static constexpr std::uint8_t kFormat = 1;
  static constexpr std::size_t kOfSessionMax = 256;
  Id session;
  Id hold;
  Id member;  // where the client waits for recalls
  VORTEX_FIELDS(session, hold, member)
};

// A lease that is not returned for this time after it was recalled is revoked, even if its session continues.
inline constexpr Duration kWriteLeaseRevoked = seconds(17);

}  // namespace vnetfs::node
