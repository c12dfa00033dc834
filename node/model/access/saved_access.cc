#include "node/model/access/saved_access.h"

#include <algorithm>

#include "node/model/access/tenant_names.h"

namespace vnetfs::node {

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
  for (dht::Write& write : all.writes) saved.push_back({std::string(as_text(write.key.name)), std::move(*write.value)});
  std::ranges::sort(saved, {}, &net::SavedAccess::name);
  return saved;
}

Result<AccessRecords> decode_saved_access(const std::vector<net::SavedAccess>& saved) {
  AccessRecords records;
  for (const net::SavedAccess& each : saved)
    RETURN_IF_ERROR(records.add({.key = AccessRecords::key_of_id(each.name), .value = each.value}));
  if (!records.keys.empty()) return Error(Code::damaged, "a backup cannot contain access keys");
  return records;
}

}  // namespace vnetfs::node
