#include "node/server/namespace/quota_checks.h"

#include <algorithm>
#include <map>

#include "node/server/namespace/change_rules.h"
#include "node/server/namespace/settings_index.h"
#include "node/server/namespace/tree_transaction.h"

namespace vnetfs::node {

namespace {

// A full quota must not prevent the deletion of an object or version, although that may add a marker and directories.
bool is_deletion(const NamespacePlan& plan) {
  auto belongs = [&plan](const PlannedChange& change) {
    return change.takes_name() || change.action == Action::keep || change.action == Action::promote ||
           plan.new_directory(change.file().id);
  };
  return std::ranges::all_of(plan.changes(), belongs) &&
         std::ranges::count(plan.changes(), Action::remove, &PlannedChange::action) > 0;
}

// Whether the change only moves a file among the versions, as for one that had the escaped path of a key.
bool keeps_removed_file(const NamespacePlan& plan, const PlannedChange& change) {
  return change.action == Action::keep && std::ranges::any_of(plan.changes(), [&change](const PlannedChange& other) {
           return other.action == Action::remove && other.file().id == change.file().id;
         });
}

// The directories for a version count where the version does, which follows them in the plan.
Id charged_directory(const NamespacePlan& plan, const PlannedChange& change) {
  if (change.action == Action::attributes && change.of_directory()) return change.file().id;
  const PlannedChange* charged = &change;
  while (charged != &plan.changes().back() && plan.new_directory(charged->file().id)) ++charged;
  if (charged->action != Action::keep) charged = &change;
  return charged->charged_to.value_or(charged->at.directory);
}

// What a plan does to the usage of one directory.
struct UsageBalance {
  TreeUsage added, freed;
  std::optional<Growth::Move> move;
  bool has_new_name = false;

  void count(const PlannedChange& change) {
    const Inode& file = change.file();
    const std::uint64_t bytes = quota_bytes_of(file);
    switch (change.action) {
      case Action::create:
      case Action::restore:
        has_new_name = true;
        [[fallthrough]];
      case Action::keep:
      case Action::replace:
        added = added + TreeUsage{bytes, 1};
        break;
      case Action::displace:
        freed = freed + NamedUsage::of(*change.before).known;
        break;
      case Action::write:
      case Action::attributes:
        // No count finds a file that was removed while it is open, so all of it must fit.
        if (const std::uint64_t before = quota_bytes_of(*change.before); bytes > before)
          added.bytes += bytes - (file.links == 0 ? 0 : before);
        break;
      case Action::link:
        ++added.files;
        move = Growth::Move{change.from->directory, {{bytes, 0}}};
        break;
      case Action::rename:
      case Action::exchange:
        if (change.from->directory != change.at.directory)
          move = Growth::Move{change.from->directory, NamedUsage::of(file)};
        break;
      case Action::remove:
      case Action::promote:
      case Action::lease:
      case Action::internal:
        break;
    }
  }
};

bool is_history(const dht::Key& key) {
  return name_in(key, RecordKind::operation) || name_in(key, RecordKind::pending_events);
}

// These were counted before, or are in NamespacePlan::chunk_footprint.
bool is_of_upload(const dht::Key& key) {
  return name_in(key, RecordKind::upload) || name_in(key, RecordKind::chunk) || name_in(key, RecordKind::reference);
}

// The quota limits the sizes of all files, and so a part of it limits what such removals add.
SpaceUse use_of_deletion(const NamespacePlan& plan, std::uint64_t growth) {
  constexpr std::uint64_t kGrowthOneIn = 100;
  std::uint64_t covered = 0;
  for (const PlannedChange& change : plan.changes()) {
    if (change.action == Action::keep) return SpaceUse::removal;
    if (change.action == Action::remove && change.before && !change.of_directory() && change.before->links == 1)
      covered += change.before->size / kGrowthOneIn;
  }
  return growth <= covered ? SpaceUse::large_removal : SpaceUse::removal;
}

// A tenant can always empty its whole trash. The event for a part of it has a path, and may take more than it frees.
std::uint64_t growth_by_cleanup(const NamespacePlan& plan, const dht::Batch& batch) {
  std::uint64_t history = 0, freed = 0;
  for (const dht::Write& write : batch.writes) {
    if (write.value && is_history(write.key)) history += footprint_of(write.key.name, *write.value).bytes;
    if (!write.value && name_in(write.key, RecordKind::trash)) freed += kNameFootprint + 2 * write.key.name.size();
  }
  const bool whole_trash = freed > 0 && plan.targets().front()->path.names.size() <= 2;
  return whole_trash ? 0 : history - std::min(history, freed);
}

}  // namespace

std::vector<Growth> growth_of(const NamespacePlan& plan) {
  if (is_deletion(plan)) return {};
  std::map<Id, UsageBalance> balances;
  for (const PlannedChange& change : plan.changes()) {
    // Both halves of an exchange are one move.
    if (change.action == Action::exchange && balances[change.from->directory].move) {
      Growth::Move& first = *balances[change.from->directory].move;
      first.replaced = NamedUsage::of(change.file());
      first.exchange = true;
    } else if (!keeps_removed_file(plan, change)) {
      balances[charged_directory(plan, change)].count(change);
    }
  }
  std::vector<Growth> all;
  for (const auto& [directory, balance] : balances) {
    Growth growth{directory, balance.added - balance.freed, balance.move};
    if (growth.move && !growth.move->exchange) growth.move->replaced.known = balance.freed - balance.added;
    if (growth.move || balance.has_new_name || !growth.added.empty()) all.push_back(std::move(growth));
  }
  return all;
}

FootprintGrowth footprint_growth(const NamespacePlan& plan, const dht::Batch& batch) {
  if (plan.changes().empty() && !batch.adds_data) return {growth_by_cleanup(plan, batch), SpaceUse::removal};
  std::uint64_t written = plan.chunk_footprint, freed = 0, history = 0;
  std::uint64_t for_trash = 0;  // a mount sends removals together with other changes
  for (const PlannedChange& change : plan.changes()) {
    const Action action = change.action;
    if (change.before && action != Action::lease) freed += footprint_of(*change.before).bytes;
    if (action == Action::restore) freed += footprint_of(change.file()).bytes + kNameFootprint;
    if (action == Action::remove) for_trash += 2 * kNameFootprint;
  }
  for (const dht::Write& write : batch.writes) {
    if (write.value && !is_of_upload(write.key))
      (is_history(write.key) ? history : written) += footprint_of(write.key.name, *write.value).bytes;
    if (!write.value && name_in(write.key, RecordKind::link)) freed += kNameFootprint;
  }
  const std::uint64_t added = written - std::min(written, freed);
  if (is_deletion(plan)) return {added + history, use_of_deletion(plan, added + history)};
  return {added + history, added > for_trash ? SpaceUse::records : SpaceUse::history};
}

Task<Status> check_quota_stays(Tree& tree, const Caller& caller, const Resolved& at, Duration timeout) {
  Path above = at.path;
  above.names.pop_back();
  if (caller.belongs_to_tenant() && above.to_string() == kTenantsDirectory)
    co_return caller.denied("remove or move", at.path);
  if (caller.may(Permission::write, above)) co_return Status();
  CO_ASSIGN_OR_RETURN(std::optional<Entry> entry, co_await tree.entry(at.directory, at.name, timeout));
  if (!entry || entry->kind != EntryKind::directory) co_return Status();
  CO_ASSIGN_OR_RETURN(const DirectorySettings own,
                      co_await tree.ancestors().settings_of(entry->id, Ancestors::Source::cache, timeout));
  if (!own.has_quota()) co_return Status();
  co_return Error(Code::permission_denied, Reason::missing_right,
                  "permission denied: key \"" + caller.name + "\" cannot remove or move " + at.path.to_string() +
                      ", which has a quota");
}

bool sets_only_quota(const AttributeChange& change) {
  if (change.settings.empty() || !std::ranges::all_of(change.settings.names, SettingsChange::is_quota)) return false;
  AttributeChange rest = change;
  rest.settings.names.clear();
  return rest.empty();
}

Status check_right_to_limit(const ChangeTarget& directory) {
  Path above = directory.path;
  if (!above.root()) above.names.pop_back();
  if (directory.caller.may(Permission::admin, above)) return Status();
  return Error(Code::permission_denied, "permission denied: an administration key is required");
}

Task<Result<std::uint64_t>> quota_bytes_in(Tree& tree, Id directory, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const auto quotas,
                      co_await tree.ancestors().quotas_in(directory, Ancestors::Source::last_known, timeout));
  std::uint64_t lowest = kUnlimited;
  for (const AppliedQuota& quota : quotas) lowest = std::min(lowest, quota.limit.bytes);
  co_return lowest;
}

Task<Status> enable_quotas(Tree& tree, Duration timeout) {
  TreeTransaction tx(tree, timeout);
  const dht::Batch nothing;
  while (true) {
    CO_ASSIGN_OR_RETURN(auto rules, co_await read_rules(tree, tx.left()));
    if (std::exchange(rules.value.quotas, true)) co_return co_await publish_rules(tree, tx.left());
    const Status written = co_await write_rules(tree, std::move(rules), nothing, tx.left());
    if (!written.is(Code::busy)) co_return written;
    CO_RETURN_IF_ERROR(co_await tx.back_off());
  }
}

Task<Status> enable_indexed_quotas(Tree& tree, Duration timeout) {
  SettingsIndex index(tree);
  while (true) {
    CO_ASSIGN_OR_RETURN(const auto found, co_await index.next(timeout));
    if (!found) co_return Status();
    if (found->settings.ok() && found->settings->has_quota()) co_return co_await enable_quotas(tree, timeout);
  }
}

}  // namespace vnetfs::node
