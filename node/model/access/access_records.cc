#include "node/model/access/access_records.h"

#include <algorithm>
#include <set>

#include "base/hash.h"
#include "node/model/access/access_key.h"
#include "node/model/access/tenant_names.h"

namespace vnetfs::node {

namespace {

constexpr std::string_view kLoginRecords = "login:";
constexpr const char* kCounterRecord = "counter";
constexpr std::string_view kBucketRecords = "bucket:";
constexpr std::string_view kTenantRanges = "in:", kTenantCounters = "revision:";

dht::Key access_record_key(std::string_view prefix, std::string_view name = "") {
  static const Id kPartitionKey = sha256(as_bytes(std::string_view("vortex access keys")));
  return {kPartitionKey, to_vector(as_bytes(std::string(prefix).append(name)))};
}

dht::Key key_in_tenant(std::string_view tenant, const std::string& name) {
  return access_record_key(kTenantRanges, std::string(tenant) + "/" + name);
}

AccessRange range_with_prefix(const dht::Key& prefix) {
  AccessRange range{prefix, prefix.name};
  ++range.end.back();
  return range;
}

struct CounterRecord {
  std::uint8_t format = kAccessRecordFormat;
  std::uint32_t ids_from = 0;
  VORTEX_FIELDS(format, ids_from, kExtensions)
};

std::map<dht::Key, ByteVector> encoded_records(const AccessRecords& records) {
  std::map<dht::Key, ByteVector> all;
  for (const auto& key : records.keys)
    for (dht::Write& write : writes_of_key(key.second)) all[write.key] = std::move(*write.value);
  for (const auto& [name, user] : records.users)
    all[AccessRecords::key_of_account(net::AccountKind::user, name)] = encode(user);
  for (const auto& [name, group] : records.groups)
    all[AccessRecords::key_of_account(net::AccountKind::group, name)] = encode(group);
  for (const auto& [name, tenant] : records.tenants)
    all[AccessRecords::key_of_account(net::AccountKind::tenant, name)] = encode(tenant);
  for (const auto& [path, bucket] : records.buckets) all[AccessRecords::key_of_bucket(path)] = encode(bucket);
  return all;
}

// Copies the records that differ from `before` to `old`, and from `after` to `fresh`.
template <class Records>
void add_changed(const Records& before, const Records& after, Records& old, Records& fresh) {
  auto earlier = before.begin();
  for (const auto& later : after) {
    while (earlier != before.end() && earlier->first < later.first) old.insert(*earlier++);
    if (earlier != before.end() && earlier->first == later.first && encode(earlier->second) == encode(later.second)) {
      ++earlier;
    } else {
      fresh.insert(later);
    }
  }
  old.insert(earlier, before.end());
}

bool has_records_of(const AccessRecords& records, const std::string& tenant) {
  auto belongs = [&](const auto& account) { return tenant_of_account(account.first) == tenant; };
  return records.tenants.contains(tenant) || std::ranges::any_of(records.users, belongs) ||
         std::ranges::any_of(records.groups, belongs) ||
         std::ranges::any_of(records.keys, [&](const auto& key) { return key.second.owning_tenant() == tenant; }) ||
         std::ranges::any_of(records.buckets, [&](const auto& each) { return tenant_of_path(each.first) == tenant; });
}

}  // namespace

bool is_credential_id(std::string_view name) {
  constexpr std::size_t kCredentialIdSize = 32;
  return name.size() == kCredentialIdSize && name.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

std::optional<TenantRecordName> TenantRecordName::parse(ByteView stored) {
  const std::string_view text = as_text(stored);
  const std::size_t slash = text.find('/');
  if (!text.starts_with(kTenantRanges) || slash == std::string_view::npos) return std::nullopt;
  return TenantRecordName{text.substr(0, slash).substr(kTenantRanges.size()), text.substr(slash + 1)};
}

AccessRange AccessRange::of_counter_and_recovery() { return range_with_prefix(AccessRecords::key_of_counter()); }

AccessRange AccessRange::of_tenant_counters() { return range_with_prefix(access_record_key(kTenantCounters)); }

AccessRange AccessRange::of_all_tenants() { return range_with_prefix(access_record_key(kTenantRanges)); }

AccessRange AccessRange::of_tenant(std::string_view tenant) { return range_with_prefix(key_in_tenant(tenant, "")); }

AccessRange AccessRange::of_buckets(const std::string& path) {
  if (is_at_or_below(kTenantsDirectory, path)) return of_all_tenants();
  return {AccessRecords::key_of_bucket(path), range_with_prefix(AccessRecords::key_of_bucket(path + "/")).end};
}

dht::Key AccessRecords::key_of_counter() { return access_record_key(kCounterRecord); }

dht::Key AccessRecords::key_of_tenant_counter(std::string_view tenant) {
  return access_record_key(kTenantCounters, tenant);
}

dht::Key AccessRecords::key_of_recovery() { return access_record_key(kCounterRecord, ":recovery"); }

dht::Key AccessRecords::key_of_directory_counter(const Id& directory) {
  // Transactions that write the same record wait for each other.
  constexpr std::uint64_t kDirectoryCounters = 8;
  return access_record_key(kCounterRecord, ":directories:" + std::to_string(directory.prefix() % kDirectoryCounters));
}

dht::Key AccessRecords::key_of_id(const std::string& id) { return access_record_key(id); }

dht::Key AccessRecords::key_of_key(std::string_view tenant, const std::string& id) { return key_in_tenant(tenant, id); }

dht::Key AccessRecords::key_of_login(const std::string& name) { return access_record_key(kLoginRecords, name); }

dht::Key AccessRecords::key_of_account(net::AccountKind kind, const std::string& name) {
  const std::string_view tenant = kind == net::AccountKind::tenant ? std::string_view(name) : tenant_of_account(name);
  return key_in_tenant(tenant, std::string(name_of(kind)) + ":" + name);
}

dht::Key AccessRecords::key_of_bucket(const std::string& path) {
  return key_in_tenant(tenant_of_path(path), std::string(kBucketRecords) + path);
}

std::vector<dht::Write> writes_of_key(const KeyRecord& record) {
  const std::string id = AccessKeyText::id_of(record.secret);
  std::vector<dht::Write> writes;
  writes.push_back({AccessRecords::key_of_key(record.owning_tenant(), id), encode(record)});
  writes.push_back({AccessRecords::key_of_id(id), to_vector(as_bytes(record.owning_tenant()))});
  if (!record.login.name.empty())
    writes.push_back({AccessRecords::key_of_login(record.login.name), to_vector(as_bytes(id))});
  return writes;
}

// The partition key is also a valid chunk id, with records of other kinds.
Status AccessRecords::add(const dht::Record& record) {
  if (const auto stored = TenantRecordName::parse(record.key.name))
    return add_named(std::string(stored->name), record.value);
  if (record.key != key_of_counter()) return Status();
  version = record.version;
  return add_named(kCounterRecord, record.value);
}

Status AccessRecords::add_named(const std::string& name, ByteView value) {
  if (is_credential_id(name)) {
    ASSIGN_OR_RETURN(keys[name], decode_access_record<KeyRecord>(value));
  } else if (name.starts_with(kBucketRecords)) {
    ASSIGN_OR_RETURN(buckets[name.substr(kBucketRecords.size())], decode_access_record<BucketRecord>(value));
  } else if (name == kCounterRecord) {
    ASSIGN_OR_RETURN(const CounterRecord counter, decode_access_record<CounterRecord>(value));
    ids_from = counter.ids_from;
  }
  for (const auto kind : {net::AccountKind::user, net::AccountKind::group, net::AccountKind::tenant}) {
    const std::string prefix = std::string(name_of(kind)) + ":";
    if (!name.starts_with(prefix)) continue;
    ASSIGN_OR_RETURN(accounts(kind)[name.substr(prefix.size())], decode_access_record<AccountRecord>(value));
  }
  return Status();
}

void AccessRecords::erase_tenant(std::string_view tenant) {
  tenants.erase(std::string(tenant));
  auto belongs = [tenant](const auto& account) { return tenant_of_account(account.first) == tenant; };
  std::erase_if(users, belongs);
  std::erase_if(groups, belongs);
  std::erase_if(keys, [tenant](const auto& key) { return key.second.owning_tenant() == tenant; });
  std::erase_if(buckets, [tenant](const auto& bucket) { return tenant_of_path(bucket.first) == tenant; });
}

dht::Batch AccessRecords::changes_since(const AccessRecords& before) const {
  dht::Batch batch;
  batch.conditions.push_back({.key = key_of_counter(), .version = before.version});
  batch.writes.push_back({key_of_counter(), encode(CounterRecord{.ids_from = ids_from})});
  AccessRecords replaced, fresh;
  add_changed(before.keys, keys, replaced.keys, fresh.keys);
  add_changed(before.buckets, buckets, replaced.buckets, fresh.buckets);
  for (const auto kind : {net::AccountKind::user, net::AccountKind::group, net::AccountKind::tenant})
    add_changed(before.accounts(kind), accounts(kind), replaced.accounts(kind), fresh.accounts(kind));
  std::map<dht::Key, ByteVector> old = encoded_records(replaced);
  std::set<std::string> changed;  // tenants
  for (auto& [key, value] : encoded_records(fresh)) {
    const auto same = old.extract(key);
    if (!same || same.mapped() != value) batch.writes.push_back({key, std::move(value)});
  }
  for (const auto& gone : old) batch.writes.push_back({.key = gone.first});
  for (const dht::Write& write : batch.writes)
    if (const auto name = TenantRecordName::parse(write.key.name)) changed.emplace(name->tenant);
  for (const std::string& tenant : changed) {
    batch.writes.push_back({.key = key_of_tenant_counter(tenant)});
    if (has_records_of(*this, tenant)) batch.writes.back().value.emplace();
  }
  return batch;
}

std::uint32_t AccessRecords::gid_of(const AccountRecord& user) const {
  const auto first = user.groups.empty() ? groups.end() : groups.find(user.groups.front());
  return first == groups.end() ? user.id : first->second.id;
}

bool AccessRecords::is_in_force(const KeyRecord& key, std::int64_t now_ns) const {
  auto enabled = [](const Accounts& accounts, const std::string& name) {
    const auto found = accounts.find(name);
    return found == accounts.end() ? name.empty() : !found->second.disabled;
  };
  return (key.expires_ns == 0 || key.expires_ns > now_ns) && enabled(users, key.user) &&
         enabled(tenants, std::string(key.owning_tenant()));
}

net::AccessKey AccessRecords::resolve(const KeyRecord& key, std::int64_t now_ns) const {
  KeyIdentity identity;
  identity.key = AccessKeyText::id_of(key.secret);
  identity.parent = key.parent;
  identity.user = key.user;
  identity.tenant = key.tenant;
  identity.sign_outs = key.sign_outs;
  identity.rules = key.rules;
  identity.expires_ns = key.expires_ns;
  std::vector<AccessRule> rules = key.rules;
  const bool expired = !is_in_force(key, now_ns);
  if (const auto found = users.find(key.user); found != users.end()) {
    const AccountRecord& user = found->second;
    identity.uid = user.id;
    identity.gid = gid_of(user);
    identity.home = user.home;
    identity.tenant = tenant_of_account(key.user);
    identity.groups = user.groups;
    rules = user.rules;
    constexpr auto kReadWrite =
        static_cast<std::uint8_t>(Permission::read) | static_cast<std::uint8_t>(Permission::write);
    if (!user.home.empty()) rules.insert(rules.begin(), AccessRule{user.home, kReadWrite});
    for (const std::string& name : user.groups)
      if (const auto group = groups.find(name); group != groups.end())
        rules.insert(rules.end(), group->second.rules.begin(), group->second.rules.end());
    if (!key.rules.empty() && !expired) rules = common_rules(key.rules, rules);
  }
  if (const auto tenant = tenants.find(identity.tenant); tenant != tenants.end()) {
    identity.tenant_created_ns = tenant->second.created_ns;
    identity.requests_per_s = tenant->second.requests_per_s;
    identity.bytes_per_s = tenant->second.bytes_per_s;
    identity.tiers = tenant->second.tiers;
    std::erase_if(rules, [&tenant](const AccessRule& rule) { return tenant_of_path(rule.prefix) != tenant->first; });
  }
  if (expired) rules.clear();
  return {.secret = key.secret,
          .expired = expired,
          .rights = std::make_shared<const Rights>(std::move(rules), key.label, key.handle_secret, std::move(identity)),
          .login = key.login,
          .password = key.password};
}

}  // namespace vnetfs::node
