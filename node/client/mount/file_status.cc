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
  FileStatus status;
  status.number = inode_number(inode.id);
  status.type = inode.type;
  status.mode = inode.attributes.mode;
  status.links = inode.links;
  status.uid = inode.attributes.uid;
  status.gid = inode.attributes.gid;
  status.device = inode.device.value_or(0);
  status.size = inode.size;
  status.accessed = inode.attributes.accessed;
  status.modified = inode.attributes.modified;
  status.changed = inode.attributes.changed;
  return status;
}

}  // namespace vnetfs::node
