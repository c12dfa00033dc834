#include "node/server/tenants/offered_tiers.h"

#include <algorithm>

#include "node/server/references/tenant_space.h"

namespace vnetfs::node {

Task<Result<bool>> is_tier_offered(AccessRegistry& registry, TenantTag tenant, std::string tier, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const SharedAccess current, co_await registry.read_shared(timeout));
  KeyIdentity identity;
  for (const auto& [name, account] : current->records.tenants) {
    identity.tenant = name;
    identity.tenant_created_ns = account.created_ns;
    if (tenant_tag(identity) == tenant) co_return std::ranges::count(account.tiers, tier) > 0;
  }
  co_return false;
}

}  // namespace vnetfs::node
