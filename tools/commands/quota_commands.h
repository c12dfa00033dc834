// Commands for the quotas of directories.
#pragma once

#include <vector>

#include "tools/remote/remote.h"

namespace vnetfs {

std::vector<cli::Command> quota_commands();

// Prints the quotas that apply to the path, for `df`. Returns false if none of them limits the bytes.
Task<Result<bool>> show_space_under_quota(remote::Remote& from, std::string path, cli::Output& out);

}  // namespace vnetfs
