// Limits the memory for inodes. By itself, the kernel forgets them only when the whole machine is short of memory.
#pragma once

#include "node/client/mount/mount.h"
#include "tools/mount/fuse_server.h"

namespace vnetfs::mount {

// Asks the kernel to forget the inodes that were not used for the longest time, until the task is cancelled. It keeps
// those that programs use. Ends if the kernel does not support this (before Linux 6.18).
Task<void> prune_inodes(Env& env, FuseServer& server, int device);

}  // namespace vnetfs::mount
