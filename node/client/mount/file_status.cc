#include "node/client/mount/file_status.h"

#include <algorithm>

#include "base/endian.h"
#include "node/model/schema/new_entry.h"

namespace vnetfs::node {

std::uint64_t inode_number(const Id& id) {
  if (id == kRootDirectory) return 1;
  return std::max<std::uint64_t>(load_le<std::uint64_t>(id.bytes.data() + kInodeNumberAt), 2);
}

FileStatus status_of(const Inode& inode) {
  return FileStatus{.number = inode_number(inode.id),
                    .type = inode.type,
                    .mode = inode.attributes.mode,
                    .links = inode.links,
                    .uid = inode.attributes.uid,
                    .gid = inode.attributes.gid,
                    .device = inode.device.value_or(0),
                    .size = inode.size,
                    .accessed = inode.attributes.accessed,
                    .modified = inode.attributes.modified,
                    .changed = inode.attributes.changed,
                    .used = inode.size - std::min(inode.size, inode.holes)};
}

}  // namespace vnetfs::node
