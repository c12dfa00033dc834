#include "node/server/references/tenant_space.h"

#include "node/model/schema/keys.h"

namespace vnetfs::node {

TenantTag tenant_tag(const KeyIdentity& client) {
  if (client.tenant.empty()) return std::nullopt;
  return static_cast<std::uint64_t>(client.tenant_created_ns) ^ (std::uint64_t(hash_of(client.tenant)) << 32);
}

TenantTag tenant_tag(const net::AccessRights* rights) {
  if (rights == nullptr || rights->tenant().empty()) return std::nullopt;
  return tenant_tag(static_cast<const Rights*>(rights)->identity());
}

TenantSpace& TenantSpace::unlimited() {
  static TenantSpace stateless;
  return stateless;
}

Task<Result<TenantSpace::Reservation>> TenantSpace::reserve(TenantTag, std::uint64_t) { co_return Reservation(); }

Task<Result<TenantSpace::Reservation>> TenantSpace::reserve_copy(TenantTag, ChunkId, std::uint64_t) {
  co_return Reservation();
}

}  // namespace vnetfs::node
