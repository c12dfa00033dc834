#include "node/managers/tenants/leftovers.h"

#include "base/bounded_tasks.h"
#include "node/managers/mirror/mirror_records.h"
#include "node/managers/notifications/notification_table.h"
#include "node/model/access/tenant_names.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kBinsSearchedAtOnce = 32;

Error would_inherit(const std::string& what, const std::string& command) {
  return Error(Code::precondition_failed,
               "the new tenant would inherit " + what + "; choose another name, or run 'vortex " + command + "' first");
}

Task<Status> check_no_trash(dht::Records& records, Id bin, std::string root, Duration timeout) {
  const TrashRange range = trash_range(root, true);
  for (ByteVector from = range.begin; !from.empty();) {
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await records.scan(bin, from, range.end, dht::ScanLimits(), timeout));
    for (const dht::Record& record : page.records) {
      // What cannot be decoded cannot be restored either.
      const auto trashed = decode_record<TrashRecord>(record.value);
      if (trashed.ok() && is_at_or_below(trashed->path, root))
        co_return would_inherit(
            "the trash of " + root + ", besides any files, snapshots and quota that are still there",
            "trash empty " + root);
    }
    from = std::move(page.next);
  }
  co_return Status();
}

}  // namespace

Task<Status> check_no_leftovers(Tree& tree, std::string tenant, Duration timeout) {
  if (tree.partition_keys().bins().empty()) co_return Error(Code::busy, "the node is starting");
  const std::string root = tenant_root(tenant);
  CO_ASSIGN_OR_RETURN(const auto table,
                      co_await read_stored<NotificationTable>(tree.records(), NotificationTable::key(), timeout));
  for (const net::Webhook& webhook : table.value.webhooks)
    if (webhook.tenant == tenant)
      co_return would_inherit("the webhook " + webhook.name, "webhook remove --force " + webhook.name);
  CO_ASSIGN_OR_RETURN(const auto mirrors, co_await read_outgoing(tree, timeout));
  for (const OutgoingMirror& mirror : mirrors.value.all)
    if (is_at_or_below(mirror.source, root))
      co_return would_inherit("the mirror " + mirror.name, "mirror remove " + mirror.name);
  BoundedTasks searches(tree.env().loop(), kBinsSearchedAtOnce);
  for (const Id& bin : tree.partition_keys().bins())
    co_await searches.start(check_no_trash(tree.records(), bin, root, timeout));
  co_return co_await searches.join();
}

}  // namespace vnetfs::node
