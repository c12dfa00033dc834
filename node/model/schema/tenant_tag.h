// Marks a record as taking the space of a tenant (footprint.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace vnetfs::node {

using TenantTag = std::optional<std::uint64_t>;

// Depends on the name alone, since a restore or a mirror may fill a tree before its tenant exists. Empty for no name.
TenantTag tenant_tag(std::string_view tenant);

}  // namespace vnetfs::node
