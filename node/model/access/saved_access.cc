#include "node/model/access/saved_access.h"

#include <algorithm>

#include "node/model/access/tenant_names.h"

namespace vnetfs::node {

namespace {

// Backups contain records of format 1, whose rules have no extensions.
struct RuleOfFormat1 : AccessRule {
  VORTEX_FIELDS(prefix, permissions)
};
struct AccountOfFormat1 : AccountRecord {
  std::vector<RuleOfFormat1> saved_rules;
  VORTEX_FIELDS(format, id, saved_rules, created_ns, groups, home, disabled, kExtensions, requests_per_s, bytes_per_s,
                provider)
};
struct TextOfFormat1 {
  std::string text, user, key;
  std::vector<RuleOfFormat1> rules;
  AuthoredText upgraded() const { return {text, user, key, {rules.begin(), rules.end()}}; }
  VORTEX_FIELDS(text, user, key, rules, kExtensions)
};
struct BucketOfFormat1 : BucketRecord {
  TextOfFormat1 saved_policy, saved_acl;
  VORTEX_FIELDS(format, directory, saved_policy, saved_acl, block, public_key, kExtensions, policy_cost)
};

Result<ByteVector> in_present_format(net::SavedAccess saved) {
  if (saved.value.empty() || saved.value.front() != 1) return std::move(saved.value);
  saved.value.front() = kAccessRecordFormat;
  if (saved.name == "counter") return std::move(saved.value);
  if (saved.name.starts_with("bucket:")) {
    ASSIGN_OR_RETURN(auto bucket, decode_access_record<BucketOfFormat1>(saved.value));
    bucket.policy = bucket.saved_policy.upgraded();
    bucket.acl = bucket.saved_acl.upgraded();
    return encode<BucketRecord>(bucket);
  }
  ASSIGN_OR_RETURN(auto account, decode_access_record<AccountOfFormat1>(saved.value));
  account.rules.assign(account.saved_rules.begin(), account.saved_rules.end());
  return encode<AccountRecord>(account);
}

}  // namespace

AccessRecords portable_access(AccessRecords records, std::string_view tree) {
  records.keys.clear();
  if (tree != "/") records.ids_from = kFirstAccountId;
  for (const auto kind : {net::AccountKind::tenant, net::AccountKind::group, net::AccountKind::user}) {
    std::erase_if(records.accounts(kind), [&](const auto& each) {
      const std::string_view name = each.first;
      return !is_at_or_below(tenant_root(kind == net::AccountKind::tenant ? name : tenant_of_account(name)), tree);
    });
    for (auto& [name, account] : records.accounts(kind)) {
      account.created_ns = 0;
      if (account.provider) account.provider = ProviderLink{.subject = account.provider->subject};
    }
  }
  std::erase_if(records.buckets, [tree](const auto& each) {
    return !is_at_or_below(each.first, tree) && !is_at_or_below(tree, each.first);
  });
  for (auto& [path, bucket] : records.buckets) {
    bucket.directory = Id();
    bucket.public_key.clear();
  }
  return records;
}

std::vector<net::SavedAccess> encode_saved_access(const AccessRecords& records) {
  CHECK(records.keys.empty());
  std::vector<net::SavedAccess> saved;
  dht::Batch all = records.changes_since(AccessRecords());
  for (dht::Write& write : all.writes) {
    const auto stored = TenantRecordName::parse(write.key.name);
    if (stored || write.key == AccessRecords::key_of_counter())
      saved.push_back({std::string(stored ? stored->name : as_text(write.key.name)), std::move(*write.value)});
  }
  std::ranges::sort(saved, {}, &net::SavedAccess::name);
  return saved;
}

Result<AccessRecords> decode_saved_access(const std::vector<net::SavedAccess>& saved) {
  AccessRecords records;
  for (const net::SavedAccess& each : saved) {
    ASSIGN_OR_RETURN(ByteVector value, in_present_format(each));
    RETURN_IF_ERROR(records.add_named(each.name, value));
  }
  if (!records.keys.empty()) return Error(Code::damaged, "a backup cannot contain access keys");
  return records;
}

}  // namespace vnetfs::node
