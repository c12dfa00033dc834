// The tree of the tenant "acme" is /tenants/acme, and its users and groups have names like "acme/ada". An empty name
// stands for the cluster itself.
#pragma once

#include <string>
#include <string_view>

namespace vnetfs::node {

inline constexpr std::string_view kTenantsDirectory = "/tenants";

// Both paths must be normalized. Nothing is below an empty one.
inline bool is_at_or_below(std::string_view path, std::string_view directory) {
  return !directory.empty() && path.starts_with(directory) &&
         (directory == "/" || path == directory || path[directory.size()] == '/');
}

inline std::string tenant_root(std::string_view tenant) {
  return tenant.empty() ? "/" : std::string(kTenantsDirectory).append("/").append(tenant);
}

// The tenant in whose tree a normalized path would be. It need not exist.
inline std::string_view tenant_of_path(std::string_view path) {
  if (!path.starts_with(kTenantsDirectory) || !path.substr(kTenantsDirectory.size()).starts_with('/')) return {};
  path.remove_prefix(kTenantsDirectory.size() + 1);
  return path.substr(0, path.find('/'));
}

inline std::string_view tenant_of_account(std::string_view name) {
  const std::size_t slash = name.find('/');
  return slash == std::string_view::npos ? std::string_view() : name.substr(0, slash);
}

}  // namespace vnetfs::node
