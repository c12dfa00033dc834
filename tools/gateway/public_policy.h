// The only policy that a bucket can have: everyone may fetch its objects.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace vnetfs::gateway {

// Fails with `bad_message` if the policy is malformed, and with `unsupported` if it has another meaning.
Status check_public_policy(std::string_view json, const std::string& bucket);
std::string public_policy(const std::string& bucket);

}  // namespace vnetfs::gateway
