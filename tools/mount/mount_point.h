// Checks and removes mount points of this machine.
#pragma once

#include <string>

#include "base/result.h"

namespace vnetfs::mount {

// Returns the absolute path of a directory at which a file system can be mounted. A mount whose process has died is
// removed first. The error says what is missing, for example FUSE itself.
Result<std::string> prepare_mount_point(const std::string& directory);

// `force`: ends all calls that are in progress, and succeeds while programs use the mount.
Status unmount(const std::string& directory, bool force);

// Has the kernel read 1 MiB ahead in a new mount instead of 128 KiB. Only root may do that.
void raise_read_ahead(const std::string& directory);
// Waits some seconds until the mount has stored its files. Fails if it cannot, or does not answer.
Status store_files(const std::string& directory);

}  // namespace vnetfs::mount
