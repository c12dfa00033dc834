// How changes of the directory tree observe quotas.
#pragma once

#include "node/server/namespace/namespace.h"
#include "node/server/namespace/namespace_plan.h"

namespace vnetfs::node {

// What the plan adds to each directory.
std::vector<Growth> growth_of(const NamespacePlan& plan);
// What the plan, which has become this batch, adds to the footprint of a tenant.
struct FootprintGrowth {
  std::uint64_t bytes = 0;
  SpaceUse use = SpaceUse::records;
};
FootprintGrowth footprint_growth(const NamespacePlan& plan, const dht::Batch& batch);

// `permission_denied` when the name is that of a directory with a quota, and the caller may not write to the directory
// above. It could otherwise replace the directory by one without a quota.
Task<Status> check_quota_stays(Tree& tree, const Caller& caller, const Resolved& at, Duration timeout);

bool sets_only_quota(const AttributeChange& change);
// Administrators set quotas; those of a tenant only below its root.
Status check_right_to_limit(const ChangeTarget& directory);
// The lowest limit of bytes that applies in the directory, as far as this node knows.
Task<Result<std::uint64_t>> quota_bytes_in(Tree& tree, Id directory, Duration timeout);

// Makes all later changes in the cluster look for quotas (ChangeRules::quotas). Can be repeated.
Task<Status> enable_quotas(Tree& tree, Duration timeout);
// Does that if the index has a quota: a recovery may have lost the rules.
Task<Status> enable_indexed_quotas(Tree& tree, Duration timeout);

}  // namespace vnetfs::node
