#include "dht/records_client/epoch_coordinator.h"

#include <algorithm>
#include <limits>

#include "base/hash.h"
#include "base/join_or_cancel.h"

namespace vnetfs::dht {

namespace {

constexpr std::size_t kPartitionsAtOnce = 1024;
constexpr int kKeepTries = 3;
constexpr Duration kRegistryTimeout = seconds(5), kForgetTimeout = seconds(2), kRegistryPollPeriod = milliseconds(50);
// The coordinator of an epoch that is neither confirmed nor given up after this time has failed. A client that waits
// for the next epoch meanwhile is still within its default timeout.
constexpr Duration kKeeperFailed = EpochCoordinator::kConfirmedWithin;

constexpr std::string_view kPendingName = "pending", kHoldName = "hold", kSealName = "sealed";
// Small, since the other holds of a shared epoch are skipped.
constexpr std::uint32_t kHoldsInPage = 32;

const Id& registry() {
  static const Id partition_key = sha256(as_bytes("vortex moments"));
  return partition_key;
}

// The holds of an epoch have names from this one to first_hold(epoch - 1), so that later epochs come first.
ByteVector first_hold(SnapshotEpoch epoch) {
  ByteVector name = to_vector(as_bytes(kHoldName));
  for (int shift = 56; shift >= 0; shift -= 8) name.push_back(static_cast<std::uint8_t>(~epoch >> shift));
  return name;
}
ByteVector holds_begin() { return first_hold(std::numeric_limits<SnapshotEpoch>::max()); }
ByteVector holds_end() { return first_hold(0); }

Key hold_key(SnapshotEpoch epoch, const Key& owner) {
  Key key{.partition_key = registry(), .name = first_hold(epoch)};
  const Id hash = sha256(encode(owner));
  key.name.insert(key.name.end(), hash.bytes.begin(), hash.bytes.end());
  return key;
}

void write_hold(Batch& batch, const EpochHold& hold) {
  batch.writes.push_back(Write{hold_key(hold.epoch, hold.owner), encode(hold)});
}

Task<Result<Page>> scan_holds(Records& records, ByteVector from, ByteVector end, std::size_t count, Duration timeout) {
  ScanLimits limits;
  limits.records = static_cast<std::uint32_t>(std::min<std::size_t>(count, limits.records));
  return records.scan(registry(), std::move(from), std::move(end), limits, timeout);
}

Task<Result<bool>> is_held(Records& records, SnapshotEpoch epoch, Duration timeout) {
  CO_ASSIGN_OR_RETURN(Page page, co_await scan_holds(records, first_hold(epoch), first_hold(epoch - 1), 1, timeout));
  co_return !page.records.empty();
}

Condition is_pending(SnapshotEpoch epoch) { return {.key = EpochCoordinator::pending_key(), .version = epoch}; }

// From then on, no other batch can confirm the epoch.
void conclude(Batch& batch, SnapshotEpoch epoch) {
  batch.conditions.push_back(is_pending(epoch));
  batch.writes.push_back(Write{EpochCoordinator::pending_key(), ByteVector()});
}

}  // namespace

Key EpochCoordinator::pending_key() {
  return Key{.partition_key = registry(), .name = to_vector(as_bytes(kPendingName))};
}

void EpochCoordinator::confirm(Batch& batch, const EpochHold& hold) {
  conclude(batch, hold.epoch);
  write_hold(batch, hold);
}

void EpochCoordinator::share(Batch& batch, const EpochHold& existing, Key owner) {
  batch.conditions.push_back({.key = hold_key(existing.epoch, existing.owner), .must = Must::exist});
  write_hold(batch, EpochHold{existing.epoch, std::move(owner), existing.taken});
}

Task<Result<EpochSeal>> EpochCoordinator::read_seal(Duration timeout) {
  EpochSeal found{.unchanged = {.key = {registry(), to_vector(as_bytes(kSealName))}}};
  CO_ASSIGN_OR_RETURN(const std::optional<Record> record, co_await records_.get(found.unchanged.key, timeout));
  if (!record) co_return found;
  found.unchanged.version = record->version;
  CO_ASSIGN_OR_RETURN(found.until, decode<SnapshotEpoch>(record->value));
  co_return found;
}

Task<Status> EpochCoordinator::seal(EpochSeal before, EpochHold hold, Duration timeout) {
  CHECK_MSG(hold.epoch > before.until, "a sealed epoch must stay sealed");
  Batch batch;
  batch.conditions.push_back(before.unchanged);
  batch.writes.push_back(Write{before.unchanged.key, encode(hold.epoch)});
  CO_RETURN_IF_ERROR(co_await records_.commit(std::move(batch), timeout));
  co_return Status();
}

Task<Status> EpochCoordinator::purge(PartitionNumber partition, std::vector<Key> keys, SnapshotEpoch until,
                                     Duration timeout) {
  Command command{.kind = CommandKind::purge, .epoch = until, .keys = std::move(keys)};
  CO_RETURN_IF_ERROR(co_await operations_.run(partition, std::move(command), env_.now() + timeout));
  co_return Status();
}

void EpochCoordinator::restore(Batch& batch, const EpochHold& hold) { write_hold(batch, hold); }

void EpochCoordinator::release(Batch& batch, SnapshotEpoch epoch, const Key& owner) {
  batch.writes.push_back(Write{.key = hold_key(epoch, owner)});
}

Condition EpochCoordinator::is_latest(SnapshotEpoch epoch) {
  return {.key = {registry(), holds_begin()}, .must = Must::range_empty, .end = first_hold(epoch)};
}

Task<Result<std::vector<EpochHold>>> EpochCoordinator::holds(std::size_t count, Duration timeout) {
  std::vector<EpochHold> found;
  for (ByteVector from = holds_begin(); !from.empty() && found.size() < count;) {
    CO_ASSIGN_OR_RETURN(Page page, co_await scan_holds(records_, from, holds_end(), count - found.size(), timeout));
    for (const Record& record : page.records) {
      CO_ASSIGN_OR_RETURN(EpochHold hold, decode<EpochHold>(record.value));
      found.push_back(std::move(hold));
    }
    from = std::move(page.next);
  }
  co_return found;
}

Task<Result<SnapshotEpoch>> EpochCoordinator::begin(const std::vector<Condition>& conditions, Instant deadline) {
  ByteVector mine(Id::kSize);
  env_.random().fill(mine);
  while (true) {
    CO_RETURN_IF_ERROR(co_await read_pending(deadline - env_.now()));
    if (pending_ == 0) {
      CO_ASSIGN_OR_RETURN(std::set<SnapshotEpoch> there, co_await needed(deadline - env_.now()));
      if (there.size() >= kEpochsMax)
        co_return Error(Code::failed,
                        "there are snapshots of " + std::to_string(kEpochsMax) +
                            " points in time already, which is the most that a cluster keeps; delete some");
      if (!there.empty()) used_until_ = std::max(used_until_, *there.rbegin());
      Batch batch{.conditions = conditions};
      batch.conditions.push_back(is_pending(0));
      batch.writes.push_back({.key = pending_key(), .value = mine});
      auto begun = co_await records_.commit(std::move(batch), deadline - env_.now());
      if (begun.ok() && begun->done) co_return co_await skip_used_ids(begun->versions.front(), mine, deadline);
      if (begun.ok() && begun->failed < conditions.size()) co_return Code::precondition_failed;
      if (!begun.ok() && !begun.is(Code::outcome_unknown)) co_return begun.error();
      CO_ASSIGN_OR_RETURN(std::optional<Record> found, co_await records_.get(pending_key(), deadline - env_.now()));
      if (found && found->value == mine) co_return co_await skip_used_ids(found->version, mine, deadline);
    }
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kRegistryPollPeriod));
    if (env_.now() >= deadline) co_return Error(Code::busy, "other snapshots are being created; try again later");
  }
}

Task<Result<SnapshotEpoch>> EpochCoordinator::skip_used_ids(Version version, ByteVector value, Instant deadline) {
  while (version <= used_until_) {
    Batch batch{.conditions = {is_pending(version)}, .writes = {{pending_key(), value}}};
    CO_ASSIGN_OR_RETURN(const Commit written, co_await records_.commit(std::move(batch), kRegistryTimeout));
    if (!written.done || env_.now() >= deadline)
      co_return Error(Code::busy, "the ids of snapshots are still catching up after --accept-old-data; try again");
    version = written.versions.front();
  }
  co_return version;
}

// Returns false if a batch has confirmed the epoch.
Task<Result<bool>> EpochCoordinator::end(SnapshotEpoch epoch, Duration timeout) {
  Batch batch;
  conclude(batch, epoch);
  CO_ASSIGN_OR_RETURN(auto ended, co_await records_.commit(std::move(batch), timeout));
  if (ended.done) co_return true;
  CO_ASSIGN_OR_RETURN(const bool confirmed, co_await is_held(records_, epoch, timeout));
  co_return !confirmed;
}

Task<Result<SnapshotEpoch>> EpochCoordinator::read_pending(Duration timeout) {
  CO_ASSIGN_OR_RETURN(const std::optional<Record> record, co_await records_.get(pending_key(), timeout));
  const SnapshotEpoch pending = record ? record->version : 0;
  const bool concluded = record && record->value.empty();
  if (pending != pending_) {
    pending_ = pending;
    pending_since_ = env_.now();
  }
  const Duration stays = concluded ? kEpochsApart : kKeeperFailed;
  if (pending != 0 && env_.now() - pending_since_ >= stays) {
    Batch batch;
    batch.conditions.push_back(is_pending(pending));
    batch.writes.emplace_back().key = pending_key();
    CO_ASSIGN_OR_RETURN(const Commit removed, co_await records_.commit(std::move(batch), timeout));
    if (removed.done && pending_ == pending) pending_ = 0;
  }
  co_return concluded ? 0 : pending;
}

Task<Result<std::set<SnapshotEpoch>>> EpochCoordinator::needed(Duration timeout) {
  std::set<SnapshotEpoch> epochs;
  // First, since an epoch gets its first hold when it ceases to be pending.
  CO_ASSIGN_OR_RETURN(const SnapshotEpoch pending, co_await read_pending(timeout));
  if (pending != 0) epochs.insert(pending);
  // Each page begins with all holds of an epoch. Between two pages, one hold may be released and another one added.
  for (ByteVector from = holds_begin(); from < holds_end();) {
    CO_ASSIGN_OR_RETURN(Page page, co_await scan_holds(records_, from, holds_end(), kHoldsInPage, timeout));
    for (const Record& record : page.records) {
      CO_ASSIGN_OR_RETURN(const EpochHold hold, decode<EpochHold>(record.value));
      epochs.insert(hold.epoch);
      from = first_hold(hold.epoch - 1);
    }
    if (page.next.empty()) break;
  }
  co_return epochs;
}

Task<void> EpochCoordinator::work(Round& round, TaskGroup& group, Step step, SnapshotEpoch epoch, Instant deadline) {
  while (round.status.ok() && round.next < client_.partitions()) {
    const PartitionNumber partition = round.next++;
    Status done = co_await (this->*step)(partition, epoch, deadline);
    if (done.ok() || !round.status.ok()) continue;
    round.status = std::move(done);
    group.cancel();
  }
}

Task<Status> EpochCoordinator::in_all_partitions(Step step, SnapshotEpoch epoch, Instant deadline) {
  Round round;
  TaskGroup group(env_.loop());
  const std::size_t workers = std::min<std::size_t>(client_.partitions(), kPartitionsAtOnce);
  for (std::size_t i = 0; i < workers && round.status.ok(); ++i) group.spawn(work(round, group, step, epoch, deadline));
  co_await join_or_cancel(group);
  co_return std::move(round.status);
}

// Finds the leader of the partition, so that a partition without one does not cost the clients a pause.
Task<Status> EpochCoordinator::reach(PartitionNumber partition, SnapshotEpoch, Instant deadline) {
  TransactionId none{.home = partition};
  Backoff backoff = operations_.backoff(deadline);
  while (true) {
    auto reached = co_await client_.state_of(none, deadline);
    if (reached.ok()) co_return Status();
    if (!may_retry(reached.error().code())) co_return reached.error();
    CO_RETURN_IF_ERROR(co_await backoff.wait());
    if (env_.now() >= deadline)
      co_return Error(Code::unreachable, "partition " + std::to_string(partition) + " has no leader");
  }
}

Task<Status> EpochCoordinator::pause(PartitionNumber partition, SnapshotEpoch epoch, Instant deadline) {
  const Command command{.kind = CommandKind::pause, .epoch = epoch};
  while (true) {
    CO_ASSIGN_OR_RETURN(Outcome outcome, co_await operations_.run(partition, command, deadline));
    if (outcome.kind == OutcomeKind::done) co_return Status();
    if (outcome.kind == OutcomeKind::without_effect) used_until_ = std::max(used_until_, outcome.version);
    if (outcome.kind != OutcomeKind::blocked)
      co_return Error(Code::busy, "partition " + std::to_string(partition) + " has ended the pause");
    for (const TransactionId& transaction : outcome.transactions)
      CO_RETURN_IF_ERROR(co_await operations_.force_outcome(partition, transaction, deadline));
  }
}

Task<Status> EpochCoordinator::keep_in(PartitionNumber partition, SnapshotEpoch epoch, Instant deadline) {
  const Command command{.kind = CommandKind::keep, .epoch = epoch};
  CO_ASSIGN_OR_RETURN(Outcome outcome, co_await operations_.run(partition, command, deadline));
  if (outcome.kind == OutcomeKind::done) co_return Status();
  co_return Error(Code::busy, "partition " + std::to_string(partition) + " has ended the pause");
}

// Errors are ignored: the leader of the partition finds out that the epoch is not needed.
Task<Status> EpochCoordinator::forget_in(PartitionNumber partition, SnapshotEpoch epoch, Instant deadline) {
  const Command command{.kind = CommandKind::forget, .epoch = epoch};
  auto forgotten = co_await operations_.run(partition, command, deadline);
  if (forgotten.is(Code::cancelled)) co_return Code::cancelled;
  co_return Status();
}

Task<Result<SnapshotEpoch>> EpochCoordinator::keep(std::vector<Condition> conditions, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  if (client_.partitions() == 0) CO_RETURN_IF_ERROR(co_await client_.find_partitions(deadline));
  Status kept;
  for (int tries = 0; tries < kKeepTries && env_.now() < deadline; ++tries) {
    CO_RETURN_IF_ERROR(co_await in_all_partitions(&EpochCoordinator::reach, 0, deadline));
    CO_ASSIGN_OR_RETURN(SnapshotEpoch epoch, co_await begin(conditions, deadline));
    const Instant paused_until = env_.now() + kPauseMax;
    // When all partitions are paused, nothing changes anywhere until the first one has kept the epoch. Each of them
    // keeps it only if its own pause has not been interrupted.
    kept = co_await in_all_partitions(&EpochCoordinator::pause, epoch, paused_until);
    if (kept.ok()) kept = co_await in_all_partitions(&EpochCoordinator::keep_in, epoch, paused_until);
    if (kept.ok()) co_return epoch;
    if (kept.is(Code::cancelled)) co_return Code::cancelled;
    // No batch can confirm it yet, so changes may go on immediately.
    co_await forget(epoch, kForgetTimeout);
    (void)(co_await end(epoch, kRegistryTimeout)).ok();
    if (!may_retry(kept.error().code())) co_return kept.error();
  }
  if (kept.ok()) co_return Code::timed_out;
  // Also if the outcome of a command is unknown, it is certain that the epoch will not be used.
  co_return Error(Code::busy, "cannot pause all changes for a snapshot: " + kept.error().to_string());
}

Task<Result<bool>> EpochCoordinator::give_up(SnapshotEpoch epoch) {
  CO_ASSIGN_OR_RETURN(bool ended, co_await end(epoch, kRegistryTimeout));
  if (ended) co_await forget(epoch, kForgetTimeout);
  co_return ended;
}

Task<void> EpochCoordinator::forget_if_released(SnapshotEpoch epoch, Duration timeout) {
  auto held = co_await is_held(records_, epoch, timeout);
  if (held.ok() && !*held) co_await forget(epoch, timeout);
}

Task<void> EpochCoordinator::forget(SnapshotEpoch epoch, Duration timeout) {
  (void)(co_await in_all_partitions(&EpochCoordinator::forget_in, epoch, env_.now() + timeout)).ok();
}

}  // namespace vnetfs::dht
