#include "node/server/references/tenant_space.h"

#include "node/model/access/tenant_names.h"

namespace vnetfs::node {

TenantTag tenant_tag(const KeyIdentity& client) { return tenant_tag(client.tenant); }

TenantTag tenant_tag(const net::AccessRights* rights) { return rights ? tenant_tag(rights->tenant()) : TenantTag(); }

TenantTag tenant_tag_at(const Path& path) {
  const bool in_tree = path.names.size() > 1 && path.names[0] == kTenantsDirectory.substr(1);
  return in_tree ? tenant_tag(path.names[1]) : TenantTag();
}

TenantSpace& TenantSpace::unlimited() {
  static TenantSpace stateless;
  return stateless;
}

Task<Result<TenantSpace::Reservation>> TenantSpace::reserve(TenantTag, std::uint64_t, SpaceUse) {
  co_return Reservation();
}

Task<Result<TenantSpace::Reservation>> TenantSpace::reserve_copy(TenantTag, ChunkId, std::uint64_t) {
  co_return Reservation();
}

Task<std::optional<std::uint64_t>> TenantSpace::scarce_room(std::string, bool) { co_return std::nullopt; }

}  // namespace vnetfs::node
