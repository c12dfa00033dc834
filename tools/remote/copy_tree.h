// Copies a directory tree within the cluster, by reference.
#pragma once

#include <string>

#include "tools/remote/remote.h"

namespace vnetfs::remote {

// Copies a file of any type, or a directory with its contents, with owners, modes, times, extended attributes and hard
// links. Symbolic links are not followed. Merges into existing directories and replaces other files. Returns the number
// of entries. Errors are explained.
Task<Result<std::uint64_t>> copy_tree(Remote& at, std::string from, std::string to);

}  // namespace vnetfs::remote
