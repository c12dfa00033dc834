#include "node/gateway/objects/object_path.h"

#include <algorithm>

#include "base/limits.h"
#include "node/model/access/bucket_paths.h"
#include "node/model/access/unfinished_uploads.h"
#include "node/model/schema/escaped_name.h"
#include "node/model/schema/path.h"
#include "node/model/schema/snapshot.h"

namespace vnetfs::gateway {

namespace {

constexpr std::size_t kBucketNameMin = 3, kBucketNameMax = 63;

// The longest name of a version, with its slash.
constexpr std::size_t kVersionNameReserve = 40;

std::string path_in(std::string_view directory, std::string_view reserved, std::string_view escaped) {
  std::string path;
  path.reserve(directory.size() + reserved.size() + 1 + escaped.size());
  path.append(directory).append(reserved).append(1, '/').append(escaped);
  return path;
}

// That of natural_directories().
std::size_t natural_length(std::string_view key) {
  std::size_t begin = 0;
  for (std::size_t end = key.find('/'); end != std::string_view::npos; end = key.find('/', begin)) {
    if (!is_natural(key.substr(begin, end - begin))) break;
    begin = end + 1;
  }
  return begin;
}

}  // namespace

std::string natural_directories(std::string_view key) { return std::string(key.substr(0, natural_length(key))); }

std::vector<std::string> natural_prefixes(std::string_view key) {
  const std::string longest = natural_directories(key);
  std::vector<std::string> prefixes(1);
  while (prefixes.back() != longest)
    prefixes.push_back(longest.substr(0, longest.find('/', prefixes.back().size()) + 1));
  return prefixes;
}

std::string snapshots_prefix(std::string_view key) {
  if (key.find(node::kSnapshotsName) == key.npos) return std::string();
  const std::string prefix = natural_directories(key).append(node::kSnapshotsName).append("/");
  return key.starts_with(prefix) ? prefix : std::string();
}

Result<std::string> path_of_bucket(const std::string& bucket) {
  RETURN_IF_ERROR(node::check_name(std::string_view(bucket).substr(bucket.rfind('/') + 1)));
  std::string path = "/" + bucket;
  if (!node::is_bucket_path(path)) return Error(Code::invalid_path, "the directory of the tenants is no bucket");
  return path;
}

std::string bucket_named(std::string_view name, std::string_view tenant) {
  if (const std::size_t colon = name.find(':'); colon != std::string_view::npos) {
    tenant = name.substr(0, colon);
    name.remove_prefix(colon + 1);
  }
  if (!node::check_name(name).ok() || (!tenant.empty() && !node::check_name(tenant).ok())) return std::string();
  return tenant.empty() ? std::string(name) : node::tenant_root(tenant).substr(1).append("/").append(name);
}

std::string KeyPaths::other_name(const std::string& path) const {
  if (natural.empty()) return std::string();
  const std::size_t name = natural.rfind('/') + 1;
  if (path == natural) return escaped.substr(name);
  std::string other = natural.substr(name);
  for (auto up = std::ranges::count(std::string_view(escaped).substr(name), '/'); up > 0; --up) other.insert(0, "../");
  return other;
}

Result<KeyPaths> paths_of(const std::string& bucket, const std::string& key) {
  KeyPaths paths;
  ASSIGN_OR_RETURN(paths.bucket, path_of_bucket(bucket));
  if (key.empty()) return Error(Code::invalid_path, "a key must not be empty");
  const std::string_view rest = std::string_view(key).substr(natural_length(key));
  const std::string whole = path_in(paths.bucket, "", key);
  const std::string_view directory = std::string_view(whole).substr(0, whole.size() - rest.size());
  if (is_natural(rest)) paths.natural = whole;
  if (rest.empty()) paths.directory = directory.substr(0, directory.size() - 1);
  const std::string escaped = node::escaped_path(rest);
  paths.escaped = path_in(directory, kEscapedDirectory, escaped);
  paths.versions = path_in(directory, kVersionsDirectory, escaped);
  if (paths.versions.size() + kVersionNameReserve > kPathMax) return Error(Code::too_large, "the key is too long");
  return paths;
}

Result<std::string> first_path_of(const std::string& bucket, const std::string& key) {
  if (key.size() <= kKeyMax && is_natural(std::string_view(key).substr(natural_length(key)))) {
    ASSIGN_OR_RETURN(const std::string path, path_of_bucket(bucket));
    return path_in(path, "", key);
  }
  ASSIGN_OR_RETURN(KeyPaths paths, paths_of(bucket, key));
  return std::move(paths.natural.empty() ? paths.escaped : paths.natural);
}

std::string uploads_of(const std::string& bucket, std::string_view prefix) {
  return ("/" + bucket + "/").append(prefix).append(node::kUploadsDirectory);
}

std::string escaped_path_of(const std::string& natural) {
  const std::size_t name = natural.rfind('/') + 1;
  return path_in(natural.substr(0, name), kEscapedDirectory, node::escaped_path(natural.substr(name)));
}

bool is_bucket_name(std::string_view name) {
  auto plain = [](char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'); };
  auto allowed = [plain](char c) { return plain(c) || c == '.' || c == '-'; };
  if (name.size() < kBucketNameMin || name.size() > kBucketNameMax) return false;
  for (std::string_view pair : {"..", ".-", "-."})
    if (name.contains(pair)) return false;
  // An IP address would be ambiguous as a host name.
  const bool address =
      name.find_first_not_of("0123456789.") == std::string_view::npos && std::ranges::count(name, '.') == 3;
  return std::ranges::all_of(name, allowed) && plain(name.front()) && plain(name.back()) && !address;
}

std::string parent_of(const std::string& path) { return path.substr(0, std::max<std::size_t>(path.rfind('/'), 1)); }

}  // namespace vnetfs::gateway
