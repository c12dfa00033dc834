// A bucket is a directory in the root, or in the root of a tenant. /tenants and the roots of tenants are no buckets.
#pragma once

#include <string_view>

#include "node/model/access/tenant_names.h"

namespace vnetfs::node {

// The path of the bucket that a normalized path names or is in; empty if there can be none.
inline std::string_view bucket_of_path(std::string_view path) {
  const std::string_view tenant = tenant_of_path(path);
  const std::size_t name = tenant.empty() ? 1 : kTenantsDirectory.size() + tenant.size() + 2;
  if (path.size() <= name || path == kTenantsDirectory) return {};
  return path.substr(0, path.find('/', name));
}

inline bool is_bucket_path(std::string_view path) { return !path.empty() && bucket_of_path(path) == path; }

}  // namespace vnetfs::node
