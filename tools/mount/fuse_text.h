// Conversions between the types of FUSE and those of a mount.
#pragma once

#include <sys/stat.h>

#include "base/error.h"
#include "node/client/mount/file_status.h"
#include "node/client/mount/mount.h"

namespace vnetfs::mount {

// The error number that programs see.
int errno_of(const Error& error);
struct stat stat_of(const node::FileStatus& status);
node::FileType type_of(mode_t mode);
timespec time_of(node::FileTime time);

// The changes that a program asked for; `to_set` holds FUSE_SET_ATTR_ flags.
struct AttributeRequest {
  node::AttributeChange change;
  std::optional<std::uint64_t> size;
  bool needs_owner = false;  // permission to write does not suffice
};
AttributeRequest change_of(const struct stat& wanted, int to_set, node::FileTime now);

}  // namespace vnetfs::mount
