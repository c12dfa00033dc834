// Tells which tiers a tenant may use, for work that is done without a key of it.
#pragma once

#include "node/model/schema/tenant_tag.h"
#include "node/server/access/access_registry.h"

namespace vnetfs::node {

// False for a tenant that was removed.
Task<Result<bool>> is_tier_offered(AccessRegistry& registry, TenantTag tenant, std::string tier, Duration timeout);

}  // namespace vnetfs::node
