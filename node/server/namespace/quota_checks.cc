#include "node/server/namespace/quota_checks.h"

namespace vnetfs::node {

std::optional<Growth> growth_by_rename(const Slot& from, const Slot& to, bool exchange) {
  if (from.location.directory == to.location.directory) return std::nullopt;
  Growth growth = Growth::of(to.location.directory, 0, 0);
  Growth::Move& move = growth.move.emplace(Growth::Move());
  move.from = from.location.directory;
  move.moved = NamedUsage::of(from.entry);
  if (to.exists()) move.replaced = NamedUsage::of(to.entry);
  // A directory that is replaced is empty, and a file with an inode record of its own may keep other names.
  if (!exchange) move.replaced.to_count.reset();
  move.exchange = exchange;
  return growth;
}

Growth growth_by_link(const Slot& from, const Slot& to, const Inode& inode) {
  Growth growth = Growth::of(to.location.directory, 0, 1);
  Growth::Move& move = growth.move.emplace(Growth::Move());
  move.from = from.location.directory;
  move.moved.known.bytes = inode.size;
  return growth;
}

std::optional<Growth> growth_by_content(const Slot& slot, const Inode& before, const Inode& after) {
  if (after.size <= before.size) return std::nullopt;
  // No count finds a file that was removed while it is open, so all of it must fit.
  const std::uint64_t counted = before.links == 0 ? 0 : before.size;
  return Growth::of(slot.location.directory, after.size - counted, 0);
}

Task<Status> check_quota_stays(Tree& tree, const Caller& caller, const Resolved& at, Duration timeout) {
  QuotaGuard* quotas = tree.quotas();
  Path above = at.path;
  above.names.pop_back();
  if (caller.belongs_to_tenant() && above.to_string() == kTenantsDirectory)
    co_return caller.denied("remove or move", at.path);
  if (quotas == nullptr || caller.may(Permission::write, above)) co_return Status();
  CO_ASSIGN_OR_RETURN(std::optional<Entry> entry, co_await tree.entry(at.directory.id, at.name, timeout));
  if (!entry || entry->kind != EntryKind::directory) co_return Status();
  CO_ASSIGN_OR_RETURN(const bool limited, co_await quotas->has_quota(entry->id, timeout));
  if (!limited) co_return Status();
  co_return Error(Code::permission_denied, Reason::missing_right,
                  "permission denied: key \"" + caller.name + "\" cannot remove or move " + at.path.to_string() +
                      ", which has a quota");
}

}  // namespace vnetfs::node
