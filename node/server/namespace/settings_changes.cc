#include "node/server/namespace/settings_changes.h"

#include <algorithm>
#include <map>

#include "node/model/access/access_records.h"
#include "node/model/ledger/outbox.h"
#include "node/server/namespace/quota_checks.h"
#include "node/server/namespace/settings_index.h"

namespace vnetfs::node {

namespace {

// Fails if the cluster cannot keep these snapshots beside those of the other directories.
Task<Status> check_schedules(Tree& tree, Id directory, DirectorySettings settings, Duration timeout) {
  if (settings.snapshots.empty()) co_return Status();
  std::map<std::uint32_t, std::uint32_t> most_kept;  // by interval
  auto count = [&most_kept](const DirectorySettings& each) {
    for (const SnapshotRule& rule : each.snapshots)
      most_kept[rule.every_s] = std::max(most_kept[rule.every_s], rule.kept);
  };
  count(settings);
  SettingsIndex index(tree);
  while (true) {
    CO_ASSIGN_OR_RETURN(const auto other, co_await index.next(timeout));
    if (!other) break;
    if (other->settings.ok() && other->directory != directory) count(*other->settings);
  }
  std::uint64_t epochs = 0;
  for (const auto& interval : most_kept) epochs += interval.second;
  if (epochs <= kScheduledEpochsMax) co_return Status();
  co_return Error(Code::bad_config, "snapshots: the schedules of all directories would keep " + std::to_string(epochs) +
                                        " points in time, and the limit is " + std::to_string(kScheduledEpochsMax) +
                                        "; keep fewer, or use an interval that other directories use");
}

Status check_right_to_schedule(const Caller& caller) {
  for (Permission right : {Permission::read, Permission::write, Permission::admin})
    if (!caller.may(right, Path()))
      return Error(Code::permission_denied,
                   "scheduling snapshots needs an administration key (rwa:/), because they concern the whole cluster");
  return Status();
}

FilePolicy policy_below(const DirectorySettings& above, DirectorySettings own) {
  own.inherit(above);
  return own.policy();
}

Status check_new_copies(const Caller& caller, const DirectorySettings& above, const DirectorySettings& before,
                        const DirectorySettings& after) {
  const FilePolicy policy = policy_below(above, after);
  // By itself too, since the code that adds copies may be removed above.
  if (after.replicas && after.replicas != before.replicas) RETURN_IF_ERROR(caller.check_replicas(*after.replicas));
  const bool changed = after.replicas != before.replicas || after.code != before.code;
  return changed ? caller.check_replicas(policy.copies()) : Status();
}

DirectorySettings indexed_settings(const std::optional<Inode>& directory) {
  return directory && directory->settings ? directory->settings->only_indexed() : DirectorySettings();
}

// Whether it is a bucket or above one. The target of a change in a mount's batch is the directory of the name.
bool is_watched(const ChangedName& at) {
  const Path& path = at.target->path;
  const bool is_target = at.target->name == at.name && at.target->directory.id == at.directory;
  return at.directory == kRootDirectory || path.names.size() + (is_target ? 0 : 1) <= bucket_depth(path);
}

}  // namespace

Task<Status> plan_settings(TreeTransaction& tx, NamespacePlan& plan, const AttributeChange& change,
                           DirectoryHeader& header) {
  if (change.salt != 0 && std::exchange(header.salt, change.salt) != change.salt) plan.manages("change a policy");
  if (change.settings.empty() && !change.policy) co_return Status();
  Tree& tree = tx.tree();
  const ChangeTarget& at = *plan.targets().front();
  if (change.settings.has("snapshots")) CO_RETURN_IF_ERROR(check_right_to_schedule(at.caller));
  if (std::ranges::any_of(change.settings.names, SettingsChange::is_quota))
    CO_RETURN_IF_ERROR(check_right_to_limit(at));
  DirectorySettings above;
  if (header.id != kRootDirectory) {
    CO_ASSIGN_OR_RETURN(above,
                        co_await tree.ancestors().settings_in(header.parent, Ancestors::Source::cache, tx.left()));
  }
  DirectorySettings& own = header.settings;
  const DirectorySettings before = own;
  CO_RETURN_IF_ERROR(change.settings.apply_to(own));
  if (change.policy) {
    CO_RETURN_IF_ERROR(validate(*change.policy));
    DirectorySettings applied = own;
    applied.inherit(above);
    applied.inherit(DirectorySettings::of(FilePolicy()));
    CO_RETURN_IF_ERROR(
        SettingsChange::between(applied.only_storage(), DirectorySettings::of(*change.policy)).apply_to(own));
  }
  CO_RETURN_IF_ERROR(check_new_copies(at.caller, above, before, own));
  if (change.settings.needs_right_to_manage() || SettingsChange::between(before, own).needs_right_to_manage())
    plan.manages(change.settings.has_only_bucket_settings() ? "change versioning or lifecycle rules"
                                                            : "change a policy");
  // The commit refuses a caller that may not manage the directory.
  if (!at.caller.may(Permission::manage, at.path) || !tree.options().trash.partitions) co_return Status();
  const std::vector<Id>& bins = tree.partition_keys().bins();
  if (bins.empty()) co_return Error(Code::busy, "the node is starting");
  if (own.snapshots != before.snapshots) CO_RETURN_IF_ERROR(co_await check_schedules(tree, header.id, own, tx.left()));
  if (own.has_quota() && !before.has_quota()) {
    CO_RETURN_IF_ERROR(co_await enable_quotas(tree, tx.left()));
    if (tree.store_buffered) co_await tree.store_buffered(tx.deadline());
  }
  if (own.audit && change.settings.has("audit"))
    CO_RETURN_IF_ERROR(co_await announce_auditing(tree.env(), tx.records(), bins, tx.left()));
  co_return Status();
}

void plan_settings_index(PartitionKeys& keys, NamespacePlan& plan) {
  for (const PlannedChange& change : plan.changes()) {
    if (!change.of_directory() || keys.bins().empty()) continue;
    const DirectorySettings indexed = indexed_settings(change.after);
    // Setting them again repairs what a recovery has lost. A removal does not require the header that it has read.
    const bool requested = change.requested != nullptr && !change.requested->settings.empty();
    if (!requested && change.after && indexed == indexed_settings(change.before)) continue;
    if (indexed.empty()) {
      plan.erase(keys.settings_key(change.file().id));
    } else {
      plan.write(keys.settings_key(change.file().id), encode_record(indexed));
    }
  }
}

void plan_directory_counters(NamespacePlan& plan) {
  for (const PlannedChange& change : plan.changes()) {
    // No cache relies on the absence of a directory. Without a version, only the time of its entries is set.
    if (!change.of_directory() || !change.before || change.before->version == 0) continue;
    if (is_watched(change.at) || (change.from && is_watched(*change.from)))
      plan.write(AccessRecords::key_of_directory_counter(change.file().id), ByteVector());
  }
}

void note_committed_headers(Ancestors& ancestors, const NamespacePlan& plan, Instant since) {
  for (const PlannedChange& change : plan.changes()) {
    if (!change.of_directory()) continue;
    const Inode& directory = change.file();
    if (!change.before) {
      ancestors.note({.id = directory.id,
                      .parent = change.at.directory,
                      .name = change.at.name,
                      .settings = directory.settings.value_or(DirectorySettings())},
                     since);
    } else if (!change.after || change.from || change.before->settings != change.after->settings) {
      ancestors.forget(directory.id);
    }
  }
}

Task<Status> await_settings(Env& env) {
  // Allows for clocks that run at different speeds.
  co_return co_await sleep_for(env, (Ancestors::kKnownFor + AuditCache::kUnauditedFor) * 5 / 4);
}

}  // namespace vnetfs::node
