// The commit of a change of the namespace. A rule that holds for all changes belongs into commit_batch().
#include <algorithm>

#include "dht/partition/key_space.h"
#include "node/model/ledger/outbox.h"
#include "node/model/schema/object_names.h"
#include "node/model/schema/session.h"
#include "node/server/namespace/change_rules.h"
#include "node/server/namespace/protection_rules.h"
#include "node/server/namespace/quota_checks.h"
#include "node/server/namespace/settings_changes.h"
#include "node/server/namespace/tier_rules.h"

namespace vnetfs::node {

namespace {

bool is_directory_lease(const dht::Key& key) {
  return name_in(key, RecordKind::write_lease) || name_in(key, RecordKind::exclusive_lease);
}

bool is_visible(const NamespacePlan& plan) {
  return std::ranges::any_of(plan.changes(),
                             [](const PlannedChange& change) { return change.action != Action::internal; });
}

// The change that has precedence may be waiting for a fold, or for the end of a lease. One that may have been executed
// has to find that out.
bool may_give_way(const TreeTransaction& tx, const NamespacePlan& plan, const Change& change) {
  if (tx.precedence == nullptr || tx.precedence->is_claimed()) return false;
  return is_visible(plan) && !change.lease && !change.is_retry && !tx.unknown;
}

// Such a directory comes or goes with the change of a file. The holder of a lease would not learn of that.
bool changes_hidden_directory(const NamespacePlan& plan) {
  return std::ranges::any_of(plan.writes(), [](const dht::Write& write) {
    const auto name = name_in(write.key, RecordKind::entry);
    return name && (as_text(*name) == kVersionsDirectory || as_text(*name) == kEscapedDirectory);
  });
}

// Adds the caller's leases on the directories whose names the plan changes. That saves a commit which would find them.
Task<void> find_own_leases(dht::Records& records, const NamespacePlan& plan, std::map<Id, Id>& holds,
                           Duration timeout) {
  for (const ChangeTarget* target : plan.targets()) {
    const FoundDirectory& directory = target->directory;
    if (!directory.hold || holds.contains(directory.id)) continue;
    if (std::ranges::count(plan.writes(), key_of(directory.id, RecordKind::modified), &dht::Write::key) == 0) continue;
    const auto found = co_await read_lease(records, key_of(directory.id, RecordKind::write_lease), timeout);
    if (found.ok() && *found && (*found)->lease.hold == directory.hold) holds[directory.id] = *directory.hold;
  }
}

// False if the batch may be a transaction.
bool in_one_partition(const dht::Batch& batch, const TreeOptions& options) {
  if (batch.writes.empty()) return true;
  const Id& first = batch.writes.front().key.partition_key;
  auto here = [&](const auto& item) {
    // The trash for a name is in the partition of its entry.
    if (item.key.partition_key == first || name_in(item.key, RecordKind::trash)) return true;
    const std::uint32_t count = options.trash.partitions ? options.trash.partitions() : 0;
    return count != 0 && dht::partition_of(item.key.partition_key, count) == dht::partition_of(first, count);
  };
  return std::ranges::all_of(batch.writes, here) && std::ranges::all_of(batch.conditions, here);
}

// A transaction blocks other writers of its records until it ends. If it wrote the directories' modification times, all
// changes in a directory would wait for each other. So for batches over several partitions these times are written
// first, separately, on condition that the part exists; if it does not, the batch will fail, too.
Task<Status> write_modified_before(dht::Records& records, dht::Batch& batch, Instant deadline, Env& env) {
  auto is_part_time = [](const dht::Write& write) { return write.value && name_in(write.key, RecordKind::modified); };
  auto first = std::stable_partition(batch.writes.begin(), batch.writes.end(), std::not_fn(is_part_time));
  std::vector<dht::Write> part_times(std::make_move_iterator(first), std::make_move_iterator(batch.writes.end()));
  batch.writes.erase(first, batch.writes.end());
  for (dht::Write& part_time : part_times) {
    BatchPlan alone;
    alone.require_exists(key_of(part_time.key.partition_key, RecordKind::part));
    alone.write(std::move(part_time.key), std::move(*part_time.value));
    auto written = co_await records.commit(alone.take(), std::max<Duration>(deadline - env.now(), Duration(1)));
    if (!written.ok() && !written.is(Code::outcome_unknown)) co_return written.error();
  }
  co_return Status();
}

// A condition that fails is reported instead of the refusal: the change may be another one than planned, such as a
// replacement instead of a new file.
Task<Result<dht::Commit>> refuse_if_current(dht::Records& records, dht::Batch batch, Error refusal, Duration timeout) {
  batch.writes.clear();
  batch.adds_data = false;
  auto tested = co_await records.commit(std::move(batch), timeout);
  if (tested.is(Code::outcome_unknown)) co_return Code::timed_out;
  if (tested.ok() && tested->done) co_return refusal;
  co_return tested;
}

// A file that borrows references must stay as it is, and where the end of its shared upload will look for it.
Status check_borrowers(const NamespacePlan& plan) {
  for (const PlannedChange& change : plan.changes()) {
    if (!change.after || !change.after->borrowed || change.takes_name()) continue;
    const bool keeps_content = change.action == Action::attributes || change.action == Action::internal;
    const bool is_new = change.action == Action::create || change.action == Action::replace;
    if (!keeps_content && !(is_new && is_shared({change.at.directory, change.after->uploads.front()})))
      return Error(Code::in_use, "the file is a part of a multipart upload in progress; copy it instead");
  }
  return Status();
}

// The events and their conditions are in a partition that the batch changes anyway.
Status add_ledger_part(Tree& tree, bool omits_events, RecordedEvents recorded, dht::Batch& batch) {
  if (!tree.options().trash.partitions || (!omits_events && recorded.events.empty())) return Status();
  if (tree.partition_keys().bins().empty()) return Error(Code::busy, "the node is starting");
  const Id& bin = tree.partition_keys().bin_near(batch.writes.front().key.partition_key);
  if (omits_events) batch.conditions.push_back({.key = key_of(bin, RecordKind::auditing)});
  if (recorded.may_wait) batch.conditions.push_back({.key = key_of(bin, RecordKind::backlog_full)});
  if (!recorded.events.empty()) add_events(tree.env(), batch, bin, std::move(recorded.events));
  return Status();
}

}  // namespace

void TreeTransaction::require_own_leases(dht::Batch& batch) const {
  for (dht::Condition& condition : batch.conditions) {
    const auto own = own_leases_.find(condition.key.partition_key);
    if (own != own_leases_.end() && is_directory_lease(condition.key))
      condition = {.key = lock_hold_key(own->first, own->second), .must = dht::Must::exist};
  }
}

Task<Result<dht::Commit>> TreeTransaction::commit_batch(NamespacePlan& plan, CommitOutcome& outcome) {
  bool drafts = true;
  if (changes_locked_files(plan)) {
    CO_ASSIGN_OR_RETURN(drafts, co_await check_locks(*this, plan));
  }
  // Resolving a path checks a part of this too, so that a caller learns nothing about names that it may not change.
  CO_RETURN_IF_ERROR(check_rights(plan, drafts));
  CO_RETURN_IF_ERROR(check_versions(plan));
  CO_RETURN_IF_ERROR(check_tiers(tree_, plan));
  CO_RETURN_IF_ERROR(check_borrowers(plan));
  const bool omits_events = add_change_events(plan, audits);
  RecordedEvents recorded;
  if (!plan.events.empty()) {
    CO_ASSIGN_OR_RETURN(recorded, co_await select_events(*this, plan));
  }
  outcome.extends_audit = recorded.extends_audit;
  Status permitted = check_right_to_manage(plan);
  plan_settings_index(tree_.partition_keys(), plan);
  if (tree_.options().settings != nullptr) plan_directory_counters(plan);
  dht::Batch batch = plan.take();
  // Without conditions, it would overwrite what other members have committed since its records were read.
  CHECK(!batch.conditions.empty());
  require_own_leases(batch);
  const bool is_transaction = !in_one_partition(batch, tree_.options());
  bool may_have_quotas = !tree_.options().trash.partitions;
  if (permitted.ok() && is_visible(plan) && tree_.options().trash.partitions) {
    CO_RETURN_IF_ERROR(first_bin(tree_));
    CHECK_MSG(!batch.writes.empty(), "a change is described, but nothing is written");
    outcome.rules_bin = tree_.partition_keys().bin_near(batch.writes.front().key.partition_key);
    outcome.rules_condition = batch.conditions.size();
    const auto rules = tree_.rules().require(outcome.rules_bin, batch);
    may_have_quotas = rules && rules->quotas;
    if (rules) permitted = co_await tree_.rules().apply(*rules, outcome.rules_bin, plan, batch, left());
  }
  if (!permitted.ok()) co_return co_await refuse_if_current(records_, std::move(batch), permitted.error(), left());
  if (is_transaction) CO_RETURN_IF_ERROR(co_await write_modified_before(records_, batch, deadline(), tree_.env()));
  CO_RETURN_IF_ERROR(add_ledger_part(tree_, omits_events, std::move(recorded), batch));
  if (!batch.writes.empty()) outcome.first_written = batch.writes.front().key.partition_key;
  QuotaGuard* quotas = may_have_quotas ? tree_.options().quotas : nullptr;
  std::unique_ptr<QuotaGuard::Reservation> reservation;
  if (quotas != nullptr) {
    // Some time remains for the commit.
    auto reserved = co_await quotas->reserve(tree_.ancestors(), growth_of(plan), left() * 3 / 4);
    if (reserved.is(Code::cancelled)) co_return reserved.error();
    if (!reserved.ok() || *reserved != nullptr) outcome.under_quota = true;
    if (!reserved.ok()) co_return co_await refuse_if_current(records_, std::move(batch), reserved.error(), left());
    reservation = std::move(*reserved);
  }
  Result<TenantSpace::Reservation> space = TenantSpace::Reservation();
  if (const TenantTag tenant = plan.callers_tenant()) {
    const FootprintGrowth growth = footprint_growth(plan, batch);
    space = co_await tree_.tenant_space->reserve(tenant, growth.bytes, growth.use);
  }
  if (space.is(Code::cancelled)) co_return space.error();
  if (!space.ok()) co_return co_await refuse_if_current(records_, std::move(batch), space.error(), left());
  auto committed = co_await records_.commit(std::move(batch), left());
  outcome.gave_way = precedence != nullptr && committed.is(Code::in_use);
  if (outcome.gave_way) precedence->note_gave_way();
  co_return committed;
}

Task<Result<CommitOutcome>> TreeTransaction::commit(NamespacePlan& plan, const Change& change) {
  CommitOutcome outcome;
  // After a split, the new part may not know about an operation that was recorded in the old one: look there first.
  if (asked_ && plan.operation_part().depth > asked_->depth) co_return outcome;
  const Instant begun = tree_.env().now();
  co_await find_own_leases(records_, plan, own_leases_, left());
  const bool keeps_leases = !changes_hidden_directory(plan);
  if (!keeps_leases) own_leases_.clear();
  if (may_give_way(*this, plan, change)) plan.gives_way();
  auto committed = co_await commit_batch(plan, outcome);
  if (outcome.gave_way) co_return outcome;
  if (!committed.ok()) {
    if (!committed.is(Code::outcome_unknown)) {
      if (unknown) co_return Code::outcome_unknown;
      co_return committed.error();
    }
    unknown = true;
    if (!change.operation) co_return committed.error();
    co_return outcome;
  }
  if (committed->done) {
    outcome.kind = CommitOutcome::Kind::committed;
    note_committed_headers(tree_.ancestors(), plan, begun);
    if (const auto& note = tree_.options().committed; note && !committed->versions.empty())
      note(outcome.first_written, committed->versions.front());
    if (tree_.contents.released) std::ranges::for_each(plan.releases(), tree_.contents.released);
    if (tree_.contents.committed) std::ranges::for_each(plan.version_uploads, tree_.contents.committed);
    // Wait until no node takes the directory for one that is not audited.
    if (outcome.extends_audit) (void)(co_await sleep_for(tree_.env(), 2 * AuditCache::kUnauditedFor)).ok();
    co_return outcome;
  }
  outcome.failed = committed->failed;
  outcome.found = std::move(committed->found);
  if (outcome.failed == outcome.rules_condition)
    CO_RETURN_IF_ERROR(tree_.rules().learn(outcome.rules_bin, outcome.found));
  if (outcome.found && name_in(outcome.found->key, RecordKind::auditing)) audits = tree_.audit().announced = true;
  if (outcome.found && name_in(outcome.found->key, RecordKind::backlog_full) && !unknown)
    co_return Error(Code::busy, "too many events are waiting for the ledger; see 'vortex doctor'");
  // The missing record may be the hold of a lease.
  if (!outcome.found) own_leases_.clear();
  if (outcome.found && is_directory_lease(outcome.found->key)) {
    CO_ASSIGN_OR_RETURN(const WriteLease lease, decode_record<WriteLease>(outcome.found->value));
    const Id& leased = outcome.found->key.partition_key;
    for (const ChangeTarget* target : plan.targets())
      if (keeps_leases && target->directory.id == leased && note_if_own(target->directory, lease)) co_return outcome;
    Status ended = co_await await_lease(leased, lease);
    if (!ended.ok() && unknown) co_return Code::outcome_unknown;
    CO_RETURN_IF_ERROR(std::move(ended));
  }
  if (plan.lock_lost(outcome.failed))
    co_return Error(Code::expired, "the lock or lease on the file was lost, because the client was not responding");
  if (plan.has_snapshots(outcome.failed))
    co_return Error(Code::precondition_failed,
                    "the directory has snapshots; delete them first ('vortex snapshot list' shows them)");
  outcome.not_empty = plan.has_entries(outcome.failed);
  outcome.step_known = plan.step_known(outcome.failed);
  if (plan.operation_known(outcome.failed) && outcome.found) {
    CO_ASSIGN_OR_RETURN(outcome.operation, decode_record<OperationRecord>(outcome.found->value));
    outcome.kind = CommitOutcome::Kind::already_executed;
  } else if (const EntryLocation* missing = plan.part_missing(outcome.failed)) {
    // A header with another version: the directory was renamed. The next attempt finds out where it is.
    parts_.forget_parent(missing->partition_key);
    if (outcome.found) co_return outcome;
    Status there = co_await parts_.refresh(missing->directory, missing->part, left());
    directory_gone = there.is(Code::not_found);
    if (directory_gone && missing->by_path) co_return Error(Code::stale, "the directory was removed meanwhile");
    CO_RETURN_IF_ERROR(std::move(there));
  }
  co_return outcome;
}

}  // namespace vnetfs::node
