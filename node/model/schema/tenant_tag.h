// Marks a record as taking the space of a tenant (footprint.h).
#pragma once

#include <cstdint>
#include <optional>

namespace vnetfs::node {

// Differs between tenants that have had the same name. Empty for what no tenant has written.
using TenantTag = std::optional<std::uint64_t>;

}  // namespace vnetfs::node
