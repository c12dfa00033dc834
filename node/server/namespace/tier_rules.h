// The keys of a tenant choose only the tiers that the cluster's administrators have offered to it.
#pragma once

#include "node/server/namespace/tree_transaction.h"

namespace vnetfs::node {

// Fails with `permission_denied` if the plan names another one, for a directory or for a file.
Status check_tiers(const Tree& tree, const NamespacePlan& plan);
// The same for one name, which may be that of no tier.
Status check_tier(const Tree& tree, const Caller& caller, const std::string& storage_class);

}  // namespace vnetfs::node
