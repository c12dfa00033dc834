// What the kernel caches of a mounted file system.
#pragma once

#include <vector>

#include "base/task.h"
#include "node/client/mount/inode_table.h"
#include "node/model/protocol/edit_request.h"

namespace vnetfs::node {

class KernelCache {
 public:
  virtual ~KernelCache() = default;
  // Drops the pages of a file whose content another client has changed. Returns when that is done.
  virtual Task<void> drop_pages(MountedInode& inode) = 0;
  // The same for the pages with these bytes at least, and the attributes. Returns when earlier calls are done, too.
  virtual Task<void> drop_ranges(MountedInode& inode, std::vector<FileRange>) { return drop_pages(inode); }
  // Has the kernel ask for the attributes before it uses them again.
  virtual Task<void> drop_attributes(MountedInode& inode) = 0;
  // The same for several inodes. It must not wait for requests of the kernel: the task that calls this lets changes
  // happen for which such requests wait.
  virtual Task<void> expire(std::vector<MountedInode*> inodes) = 0;
};

}  // namespace vnetfs::node
