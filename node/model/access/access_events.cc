#include "node/model/access/access_events.h"

#include "base/hash.h"
#include "node/model/access/tenant_names.h"
#include "node/model/schema/file_description.h"

namespace vnetfs::node {

namespace {

void describe_access(LedgerEvent& event, const std::string& id, const KeyRecord& key) {
  event.tenant = key.owning_tenant();
  if (key.password) event.action.replace(0, event.action.find(' '), "password");
  event.with("id", id);
  if (!key.user.empty()) event.with("user", key.user);
  if (key.holder) event.with("node", key.holder->hex());
  if (!key.label.empty() && !key.password) event.with("label", key.label);
  if (key.expires_ns != 0) event.with("expires", time_text(key.expires_ns));
}

void describe_access(LedgerEvent& event, const std::string& name, const AccountRecord& account) {
  const bool is_tenant = event.action.starts_with("tenant");
  event.tenant = is_tenant ? std::string_view(name) : tenant_of_account(name);
  event.with("name", name);
  if (!is_tenant) event.with("id", account.id);
  if (account.requests_per_s != 0) event.with("requests", account.requests_per_s);
  if (account.bytes_per_s != 0) event.with("bandwidth", account.bytes_per_s);
  for (const std::string& tier : account.tiers) event.with("tier", tier);
  if (account.provider) event.with("provider", "yes");
  if (account.disabled) event.with("disabled", "yes");
  if (!account.home.empty()) event.with("home", account.home);
  for (const std::string& group : account.groups) event.with("group", group);
}

// A policy can be too long for an entry, so its hash comes first.
void describe_access(LedgerEvent& event, const std::string& path, const BucketRecord& bucket) {
  event.path = path;
  event.tenant = tenant_of_path(path);
  if (!bucket.acl.text.empty()) event.with("acl", bucket.acl.text);
  const net::PublicAccessBlock block = bucket.block.value_or(net::PublicAccessBlock());
  if (block.block_acls) event.with("block", "BlockPublicAcls");
  if (block.ignore_acls) event.with("block", "IgnorePublicAcls");
  if (block.block_policy) event.with("block", "BlockPublicPolicy");
  if (block.restrict_buckets) event.with("block", "RestrictPublicBuckets");
  if (bucket.policy.text.empty()) return;
  event.with("policy-sha256", sha256(as_bytes(bucket.policy.text)).hex());
  event.with("policy", bucket.policy.text);
}

template <class Record>
void add_differences(std::vector<LedgerEvent>& events, const LedgerEvent& kind, const char* removal,
                     const std::map<std::string, Record>& before, const std::map<std::string, Record>& after) {
  auto about = [&kind](const char* verb, const std::string& name, const Record& record) {
    LedgerEvent event = kind;
    event.action += verb;
    describe_access(event, name, record);
    return event;
  };
  auto in_full = [&about](const char* verb, const std::string& name, const Record& record) {
    LedgerEvent event = about(verb, name, record);
    if constexpr (requires { record.rules; })
      for (const AccessRule& rule : record.rules) event.with("rule", to_string(rule));
    return event;
  };
  for (const auto& [name, record] : before)
    if (!after.contains(name)) events.push_back(about(removal, name, record));
  for (const auto& [name, record] : after) {
    const auto old = before.find(name);
    if (old == before.end()) events.push_back(in_full(" create", name, record));
    if (old == before.end() || encode(old->second) == encode(record)) continue;
    // What no event describes is bookkeeping, such as a counter.
    LedgerEvent event = in_full(" set", name, record);
    if (event.detail.size() > kLedgerDetailMax || event.detail != in_full(" set", name, old->second).detail)
      events.push_back(std::move(event));
  }
}

}  // namespace

LedgerEvent event_by(const net::AccessRights* author, std::string action, std::string path) {
  LedgerEvent event{.action = std::move(action), .path = std::move(path)};
  event.tenant = tenant_of_path(event.path);
  if (const auto* rights = dynamic_cast<const Rights*>(author)) {
    event.user = rights->identity().user;
    event.key = rights->identity().key;
  }
  return event;
}

std::vector<LedgerEvent> access_events(const Rights& author, const AccessRecords& before, const AccessRecords& after) {
  std::vector<LedgerEvent> events;
  add_differences(events, event_by(&author, "tenant"), " remove", before.tenants, after.tenants);
  // A removal implies what happens to the accounts in the tenant or group. Their events might not fit the batch.
  if (after.tenants.size() < before.tenants.size()) return events;
  add_differences(events, event_by(&author, "group"), " remove", before.groups, after.groups);
  if (after.groups.size() >= before.groups.size() || after.users.size() != before.users.size())
    add_differences(events, event_by(&author, "user"), " remove", before.users, after.users);
  add_differences(events, event_by(&author, "key"), " revoke", before.keys, after.keys);
  add_differences(events, event_by(&author, "bucket access"), " remove", before.buckets, after.buckets);
  return events;
}

}  // namespace vnetfs::node
