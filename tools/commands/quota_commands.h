// Commands for the quotas of directories.
#pragma once

#include <vector>

#include "net/messages/quotas.h"
#include "tools/remote/remote.h"

namespace vnetfs {

std::vector<cli::Command> quota_commands();

// The value of an option that is a number or a size; kUnlimited for "none".
Result<std::optional<std::uint64_t>> limit_given(const cli::Invocation& invocation, const std::string& flag);

// Prints the quotas that apply to the path, for `df`. Returns false if none of them limits the bytes.
Task<Result<bool>> show_space_under_quota(remote::Remote& from, std::string path, cli::Output& out);

// Does nothing unless the space of a tenant permits less than its quota.
void warn_of_scarce_room(const net::QuotaReport& quota, cli::Output& out);

}  // namespace vnetfs
