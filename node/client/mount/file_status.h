// The attributes of a file as programs see them with stat().
#pragma once

#include "base/time.h"
#include "node/model/schema/inode.h"

namespace vnetfs::node {

struct FileStatus {
  std::uint64_t number = 0;  // of the inode
  FileType type = FileType::regular;
  std::uint32_t mode = 0, links = 1, uid = 0, gid = 0;
  std::uint64_t device = 0, size = 0;
  FileTime accessed = 0, modified = 0, changed = 0;
  std::uint64_t used = 0;  // bytes that are not in holes, or more
  // The kernel may use it until then, since it is told when something changes. Not set without a lease.
  Instant leased_until{};
};

FileStatus status_of(const Inode& inode);
// The number of an inode: the same on all machines.
std::uint64_t inode_number(const Id& id);

// False for the result of a repeated request whose file was not found again: it has only id, version, size and ETag.
inline bool has_attributes(const Inode& result) { return result.attributes.changed != 0; }

}  // namespace vnetfs::node
