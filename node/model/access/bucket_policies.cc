#include "node/model/access/bucket_policies.h"

#include <algorithm>

#include "base/hash.h"
#include "node/model/access/tenant_names.h"

namespace vnetfs::node {

std::optional<GatewayCredential> GatewayCredential::parse(const std::string& id) {
  const std::size_t colon = id.find(':');
  if (colon == std::string::npos) return std::nullopt;
  GatewayCredential credential{id.substr(0, colon),
                               static_cast<std::uint8_t>(policy_number(id.substr(colon + 1)).value_or(0))};
  if (!is_credential_id(credential.key) || credential.id() != id) return std::nullopt;
  return credential;
}

// The handles of a credential are signed with an HMAC of its id, which must be another one.
net::Secret GatewayCredential::secret(const Rights& of_key) const {
  return *net::Secret::from_bytes(
      hmac_sha256(of_key.handle_secret().bytes, as_bytes("gateway credential " + id())).bytes);
}

GrantCache::GrantCache() : known_(32 * kMiB) {}

const std::vector<AccessRule>& GrantCache::rules(const BucketsByPath& buckets, const KeyIdentity* who,
                                                 PublicGrants everyone) {
  std::string name = everyone == PublicGrants::yes ? "+" : "-";
  name += who ? who->key + who->user + '\0' : buckets.begin()->first;
  if (who) name.append(as_text(encode(who->groups))).append(as_text(encode(who->rules)));
  auto same = [](const auto& then, const auto& now) { return then.lock() == now.second; };
  if (const Grants* known = known_.find(name); known && std::ranges::equal(known->from, buckets, same))
    return known->rules;
  Grants grants;
  for (const auto& [path, bucket] : buckets) {
    grants.from.push_back(bucket);
    std::ranges::move(bucket->granted_rules(who, everyone), std::back_inserter(grants.rules));
  }
  std::size_t bytes = kKiB + name.size() + grants.from.size() * sizeof(grants.from[0]);
  for (const AccessRule& rule : grants.rules) bytes += sizeof rule + rule.prefix.size();
  return known_.put(std::move(name), std::move(grants), bytes).rules;
}

BucketPolicies::BucketPolicies(const AccessRecords& records, std::int64_t now_ns, const BucketPolicies* previous,
                               bool uses_tls)
    : version_(records.version), uses_tls_(uses_tls) {
  for (const auto& [path, record] : records.buckets) {
    const BucketAccess* earlier = previous ? previous->find(path) : nullptr;
    buckets_[path] = earlier && earlier->is_current(records, now_ns)
                         ? previous->buckets_.at(path)
                         : std::make_shared<const BucketAccess>(records, path, now_ns, earlier);
    if (!record.public_key.empty()) public_keys_[record.public_key] = path;
  }
  for (const auto& [name, user] : records.users) users_[{std::string(tenant_of_account(name)), user.id}] = name;
}

const BucketAccess* BucketPolicies::find(std::string_view bucket) const {
  const auto found = buckets_.find(bucket);
  return found == buckets_.end() ? nullptr : found->second.get();
}

std::vector<net::Problem> BucketPolicies::problems() const {
  std::vector<net::Problem> found;
  for (const auto& each : buckets_)
    if (each.second->problem && found.size() < net::kProblemsMax) found.push_back(*each.second->problem);
  return found;
}

std::string BucketPolicies::user_with(std::uint32_t uid, std::string_view tenant) const {
  const auto found = users_.find({std::string(tenant), uid});
  return found != users_.end() ? found->second : std::string();
}

PolicyLimits BucketPolicies::limits_for(const Rights& own) const {
  PolicyLimits limits{.own = own};
  if (const auto bucket = public_keys_.find(own.identity().key); bucket != public_keys_.end()) {
    limits.anonymous = true;
    limits.buckets.insert(*buckets_.find(bucket->second));
  } else {
    auto names = [&own](const PolicyStatement& each) { return each.names(&own.identity()); };
    for (const auto& each : buckets_)
      if (tenant_of_path(each.first) == own.identity().tenant && std::ranges::any_of(each.second->statements, names))
        limits.buckets.insert(each);
  }
  return limits;
}

net::AccessKey BucketPolicies::apply(net::AccessKey key, const std::string& credential, GrantCache* cache) const {
  const Rights& own = static_cast<const Rights&>(*key.rights);
  const auto gateway = GatewayCredential::parse(credential);
  if (gateway) key.secret = gateway->secret(own);
  if (key.expired || buckets_.empty()) return key;
  // An administrator could remove the policy anyway, and its author must not be able to stop the cluster's backups.
  if (use_of(credential) == KeyUse::backup && own.administer()) return key;
  PolicyLimits limits = limits_for(own);
  if (!gateway) limits.uses_tls = uses_tls_ && use_of(credential) != KeyUse::without_tls;
  const KeyIdentity* who = limits.anonymous ? nullptr : &own.identity();
  if (!gateway) std::erase_if(limits.buckets, [who](const auto& each) { return !who || !each.second->concerns(*who); });
  if (limits.buckets.empty()) return key;
  GrantCache once;
  const auto& granted =
      (cache ? *cache : once).rules(limits.buckets, who, gateway ? PublicGrants::yes : PublicGrants::no);
  std::vector<AccessRule> for_gateway;
  for (const auto& [path, bucket] : limits.buckets)
    if (gateway) std::ranges::move(bucket->gateway_rules(who, gateway->permissions), std::back_inserter(for_gateway));
  Rights rights = Rights::with_policies(granted, std::move(limits));
  if (gateway) rights = Rights::with_policies(for_gateway, PolicyLimits{.own = rights.own(), .direct = rights});
  key.rights = std::make_shared<const Rights>(std::move(rights));
  return key;
}

}  // namespace vnetfs::node
