// The policies of all buckets at one time, and what they make of the rights of keys. See
// docs/design/bucket-policies.md. It never changes, so threads can share it.
#pragma once

#include "base/lru_cache.h"
#include "node/model/access/bucket_access.h"
#include "node/model/access/key_use.h"
#include "node/model/access/policy_limits.h"

namespace vnetfs::node {

// With it, the gateway acts for a key after it has evaluated the policies for a request: no Deny applies, and
// `permissions` are added in the buckets that grant the key anything. Only members can derive its secret.
struct GatewayCredential {
  std::string key;  // its id
  std::uint8_t permissions = 0;

  static std::optional<GatewayCredential> parse(const std::string& id);
  // The id of the access key behind any credential.
  static std::string key_of(const std::string& id) {
    return parse(id).value_or(GatewayCredential{without_use(id)}).key;
  }
  std::string id() const { return key + ":" + std::to_string(permissions); }
  net::Secret secret(const Rights& of_key) const;
};

// Keeps the rules that policies grant to keys, until the key or one of these policies changes.
class GrantCache {
 public:
  GrantCache();
  // The sum of BucketAccess::granted_rules(). It is valid until the next call.
  const std::vector<AccessRule>& rules(const BucketsByPath& buckets, const KeyIdentity* who, PublicGrants everyone);

 private:
  struct Grants {
    std::vector<std::weak_ptr<const BucketAccess>> from;
    std::vector<AccessRule> rules;
  };
  LruCache<std::string, Grants> known_;
};

class BucketPolicies {
 public:
  BucketPolicies() = default;
  // Policies that `previous` has are not parsed again. It may be null. `uses_tls`: the cluster does.
  BucketPolicies(const AccessRecords& records, std::int64_t now_ns, const BucketPolicies* previous = nullptr,
                 bool uses_tls = true);

  dht::Version version() const { return version_; }
  // Null if nothing is set for the bucket with this path.
  const BucketAccess* find(std::string_view bucket) const;
  std::vector<net::Problem> problems() const;
  // The name of the tenant's user with this id; empty if there is none.
  std::string user_with(std::uint32_t uid, std::string_view tenant) const;
  // `key`: as AccessRecords::resolve() returns it. `credential`: its id with a KeyUse, or that of a GatewayCredential.
  net::AccessKey apply(net::AccessKey key, const std::string& credential, GrantCache* cache = nullptr) const;

 private:
  // All buckets whose statements name the key.
  PolicyLimits limits_for(const Rights& own) const;

  dht::Version version_ = 0;
  bool uses_tls_ = true;
  BucketsByPath buckets_;
  std::map<std::string, std::string> public_keys_;                      // the paths of their buckets, by id
  std::map<std::pair<std::string, std::uint32_t>, std::string> users_;  // by tenant and id
};

using SharedPolicies = std::shared_ptr<const BucketPolicies>;

}  // namespace vnetfs::node
