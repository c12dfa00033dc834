// What an access key permits: reading, writing and administration, each below certain paths.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "base/result.h"
#include "net/handshaker.h"

namespace vnetfs::node {

enum class Permission : std::uint8_t {
  read = 1,
  write = 2,  // does not imply reading
  admin = 4,  // manage nodes, keys and tokens; only valid for "/"
};

inline constexpr std::uint8_t kPermissionsAll = 7;
inline constexpr std::size_t kAccessRulesMax = 64;

// `prefix` is a path: the rule applies to it and everything below it.
struct AccessRule {
  std::string prefix = "/";
  std::uint8_t permissions = 0;
  bool operator==(const AccessRule&) const = default;
  VORTEX_FIELDS(prefix, permissions)
};

class Rights final : public net::AccessRights {
 public:
  explicit Rights(std::vector<AccessRule> rules, std::string label = std::string(), Id handle_secret = Id())
      : rules_(std::move(rules)), label_(std::move(label)), handle_secret_(handle_secret) {}
  static Rights everything();

  // True when a rule grants the permission for this path, which must be absolute and normalized.
  bool allow(Permission permission, std::string_view path) const;
  // True when the path may be traversed because something below it is accessible.
  bool allow_traversal(std::string_view path) const;
  // True when moving or linking `from` to `to` would make something readable that is not readable now.
  bool reveal(std::string_view from, std::string_view to) const;
  bool administer() const { return allow(Permission::admin, "/"); }
  bool administrator() const override { return administer(); }
  const std::vector<AccessRule>& rules() const { return rules_; }
  const std::string& label() const { return label_; }  // of the access key; may be empty
  // Signs the file handles of the access key. Only members know it.
  const Id& handle_secret() const { return handle_secret_; }

 private:
  std::vector<AccessRule> rules_;
  std::string label_;
  Id handle_secret_;
};

// Parses rules like "rw:/photos", "r:/" or "rwa:/". The error says what is wrong.
Result<AccessRule> parse_access_rule(std::string_view text);
std::string to_string(const AccessRule& rule);

}  // namespace vnetfs::node
