// Reads bucket policies in the JSON of AWS. What could not be enforced as it is written is an error.
#pragma once

#include "node/model/access/policy_statement.h"

namespace vnetfs::node {

inline constexpr std::size_t kBucketPolicyBytesMax = 20 * 1024;
// Limits the length of all patterns together, behind their first *, with the longest values of their variables.
// Matching takes this many steps for each byte of a key.
inline constexpr std::size_t kBytesBehindWildcardsMax = 1024;

// `bucket`: its path. Fails with `invalid_argument`.
Result<std::vector<PolicyStatement>> parse_bucket_policy(std::string_view json, std::string_view bucket);

}  // namespace vnetfs::node
