// Snapshots in a mount. The cluster issues no handles for them, so their paths take that place. Their files have the
// ids of the present ones, so the mount gives them others, which are the same on all machines.
#pragma once

#include <string_view>

#include "base/error.h"
#include "node/client/mount/inode_table.h"

namespace vnetfs::node {

// The id in the mount for what the cluster has returned for a name in this directory.
Id mounted_id(const MountedInode& directory, std::string_view name, const Id& id);
// Notes that an inode, which has this directory, is in a snapshot if the directory is.
void inherit_snapshot(const MountedInode& directory, MountedInode& inode);

// Fails if the inode is a part of a snapshot.
Status check_writable(const MountedInode& inode);
// True for the error of check_writable().
bool is_read_only(const Error& error);

}  // namespace vnetfs::node
