// What an access key permits below which paths, and whose it is.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "base/result.h"
#include "net/handshaker.h"
#include "node/model/access/sign_in.h"
#include "node/model/access/tenant_names.h"

namespace vnetfs::node {

enum class Permission : std::uint8_t {
  read = 1,
  write = 2,    // implies `create`, but not `read`
  admin = 4,    // manage nodes, users, keys and tokens; for "/" or the tree of a tenant. Implies `manage`
  create = 8,   // add files and directories, and change nothing that exists
  manage = 16,  // change or delete what protects files: policies, snapshots, versions, the trash and object locks
};

inline constexpr std::uint8_t kPermissionsAll = 7;
inline constexpr std::size_t kAccessRulesMax = 64;

// `prefix` is a path: the rule applies to it and everything below it.
struct AccessRule {
  std::string prefix = "/";
  std::uint8_t permissions = 0;
  bool grants(Permission permission) const;
  bool operator==(const AccessRule&) const = default;
  VORTEX_FIELDS(prefix, permissions, kExtensions)
};

// What the records of an access key and of its user say, besides the rights that follow from them.
struct KeyIdentity {
  std::string key;     // its id
  std::string parent;  // the id of the key with which it is revoked, if any
  std::string user;    // empty: the key belongs to no user
  std::string tenant;  // of the user; empty: none
  std::vector<std::string> groups;
  std::uint32_t uid = 0, gid = 0;  // the owner of new files
  std::string home;
  SignOuts sign_outs;
  std::vector<AccessRule> rules;  // of the key itself. A user's key without any has all rights of the user
  std::int64_t expires_ns = 0;    // wall time; 0: never
  // The creation time and the limits of the tenant. A rate of 0 is no limit.
  std::int64_t tenant_created_ns = 0;
  std::uint64_t requests_per_s = 0, bytes_per_s = 0;
  std::vector<std::string> tiers;

  KeyIdentity() {}
  // Such a key may manage the keys and the password of its user.
  bool stands_for_user() const { return !user.empty() && rules.empty(); }
};

struct PolicyLimits;

class Rights final : public net::AccessRights {
 public:
  explicit Rights(std::vector<AccessRule> rules, std::string label = std::string(), Id handle_secret = Id(),
                  KeyIdentity identity = KeyIdentity())
      : rules_(std::move(rules)),
        label_(std::move(label)),
        handle_secret_(handle_secret),
        identity_(std::move(identity)) {}
  static Rights everything();
  // The rights `limits.own`, with what bucket policies add and withdraw.
  static Rights with_policies(const std::vector<AccessRule>& granted, PolicyLimits limits);

  // True when a rule grants the permission for this path, which must be absolute and normalized.
  bool allow(Permission permission, std::string_view path) const;
  // The same for everything below it, too, of which a bucket policy may deny a part.
  bool allow_all(Permission permission, std::string_view path) const;
  // For a readable directory: whether bucket policies leave it to the key to list it, and to read its snapshots.
  bool allow_listing(std::string_view directory) const;
  bool allow_snapshots(std::string_view directory) const;
  // Null if no bucket policy concerns the key.
  const PolicyLimits* policy_limits() const { return limits_.get(); }
  // Without bucket policies.
  const Rights& own() const;
  // The rights of the key itself, if these are the rights of the gateway. They decide about paths that the request did
  // not name.
  const Rights& direct() const;
  // True when the path may be traversed because something below it is accessible.
  bool allow_traversal(std::string_view path) const;
  // True when moving or linking `from` to `to` would make something readable that is not readable now.
  bool reveal(std::string_view from, std::string_view to) const;
  bool allow_tier(std::string_view name) const;
  bool administer() const { return allow(Permission::admin, "/"); }
  bool administer(std::string_view tenant) const { return allow(Permission::admin, tenant_root(tenant)); }
  bool administrator() const override { return administer(); }
  std::string_view tenant() const override { return identity_.tenant; }
  std::string_view user() const override { return identity_.user; }
  const std::vector<AccessRule>& rules() const { return rules_; }
  const std::string& label() const { return label_; }  // of the access key; may be empty
  // Signs the file handles of the access key. Only members know it.
  const Id& handle_secret() const { return handle_secret_; }
  const KeyIdentity& identity() const { return identity_; }

 private:
  std::vector<AccessRule> rules_;
  std::string label_;
  Id handle_secret_;
  KeyIdentity identity_;
  std::shared_ptr<const PolicyLimits> limits_;
};

// The rules that permit what both lists permit.
std::vector<AccessRule> common_rules(const std::vector<AccessRule>& one, const std::vector<AccessRule>& other);

// Parses rules like "rw:/photos", "r:/" or "rwa:/". The error says what is wrong.
Result<AccessRule> parse_access_rule(std::string_view text);
Result<std::vector<AccessRule>> parse_access_rules(const std::vector<std::string>& texts);
std::string to_string(const AccessRule& rule);
std::vector<std::string> to_strings(const std::vector<AccessRule>& rules);

}  // namespace vnetfs::node
