// The only policies that a bucket can have: everyone may fetch its objects, and perhaps list them.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace vnetfs::gateway {

enum class PublicAccess { objects, objects_and_list };

// Fails with `bad_message` if the policy is malformed, and with `unsupported` if it has another meaning.
Result<PublicAccess> read_public_policy(std::string_view json, const std::string& bucket);
std::string public_policy(const std::string& bucket, PublicAccess access);

}  // namespace vnetfs::gateway
