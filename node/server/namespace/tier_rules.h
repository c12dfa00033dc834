// The keys of a tenant choose only the tiers that the cluster's administrators have offered to it.
#pragma once

#include "node/server/namespace/tree_transaction.h"

namespace vnetfs::node {

// Fails with `permission_denied` if the plan names another one, for a directory or for a file.
Status check_tiers(const Tree& tree, const NamespacePlan& plan);
// The same for one name, which may be that of no tier.
Status check_tier(const Tree& tree, const Caller& caller, const std::string& storage_class);
// The class that the file names itself, or an empty name if `tenant` may not use that. A tier may have got the name
// after the file, or its offer may have been withdrawn.
Task<Result<std::string>> permitted_class_of(const Tree& tree, const Inode& file, TenantTag tenant, Duration timeout);

}  // namespace vnetfs::node
