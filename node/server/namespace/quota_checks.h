// How changes of the directory tree observe quotas.
#pragma once

#include "node/server/namespace/namespace.h"
#include "node/server/namespace/namespace_plan.h"

namespace vnetfs::node {

// What the plan adds to each directory.
std::vector<Growth> growth_of(const NamespacePlan& plan);

// `permission_denied` when the name is that of a directory with a quota, and the caller may not write to the directory
// above. It could otherwise replace the directory by one without a quota.
Task<Status> check_quota_stays(Tree& tree, const Caller& caller, const Resolved& at, Duration timeout);

}  // namespace vnetfs::node
