// Checks the directory for the disk cache of a mount.
#pragma once

#include <string>

#include "base/result.h"

namespace vnetfs::mount {

// Creates the directory if it is missing, and returns its path without symbolic links. Fails if another user than root
// could change what is in it or where its path leads, or if the mount would cover it.
Result<std::string> prepare_cache_directory(const std::string& directory, const std::string& mountpoint);

}  // namespace vnetfs::mount
