// Upper bounds for the work that a bucket policy causes. Policies are evaluated on the thread that serves all clients,
// so an expensive one is refused when it is set. A step is about the comparison of one byte.
#pragma once

#include "node/model/access/policy_statement.h"

namespace vnetfs::node {

// The steps to derive the rules of one key from one policy, and from all policies of a tenant.
inline constexpr std::uint64_t kPolicyCostMax = 4'000'000, kTenantPoliciesCostMax = 16'000'000;

// Replaces the variables by their longest values. Nothing if a variable is unknown.
std::optional<std::string> with_longest_variables(std::string_view pattern);
// Matching takes up to this many steps for each byte of the text.
std::size_t bytes_behind_wildcard(std::string_view pattern);
// The steps of BucketAccess::granted_rules(), for the key that these statements concern most. `bucket`: its path.
std::uint64_t policy_cost(const std::vector<PolicyStatement>& statements, std::string_view bucket);

}  // namespace vnetfs::node
