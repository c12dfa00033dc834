#include "node/server/namespace/tree.h"

#include <algorithm>
#include <functional>
#include <iterator>

#include "dht/partition/key_space.h"
#include "node/server/namespace/quota_checks.h"
#include "node/server/namespace/run_with_retries.h"

namespace vnetfs::node {

namespace {

constexpr unsigned kAttemptsWithoutDelay = 3;
constexpr Duration kBackoffMax = milliseconds(50);
constexpr Duration kMaintenanceTimeout = seconds(60);
constexpr Duration kAttributesTimeout = seconds(1);
constexpr std::size_t kMaintainedMax = 64;

// False if the batch may be a transaction.
bool in_one_partition(const dht::Batch& batch, const TreeOptions& options) {
  if (batch.writes.empty()) return true;
  const Id& first = batch.writes.front().key.partition_key;
  auto here = [&](const auto& item) {
    // The trash for a name is in the partition of its entry.
    if (item.key.partition_key == first || name_in(item.key, RecordKind::trash)) return true;
    const std::uint32_t count = options.partitions_near ? options.partitions_near(first) : 0;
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

}  // namespace

NewContent NewContent::of(ByteVector bytes) {
  NewContent content;
  content.size = bytes.size();
  content.etag = chunker::etag_of_inline(bytes);
  content.small = std::move(bytes);
  return content;
}

Tree::Tree(Env& env, dht::Records& records, TreeOptions options)
    : env_(env),
      records_(records),
      options_(options),
      parts_(env, records, options.parts),
      trash_(env, records, options.trash),
      group_(env.loop()) {}

Task<void> Tree::stop() { co_await group_.stop(); }

FileTime Tree::wall_now() const { return env_.clock().wall_now().time_since_epoch().count(); }

// Based on the time, so that versions of a name grow even if the file is removed and created again, with 12 random bits
// to distinguish files that are created at the same time.
std::uint64_t Tree::first_version() {
  auto micros = static_cast<std::uint64_t>(std::max<FileTime>(wall_now(), 0) / 1000);
  return micros << 12 | (env_.random().next() & 0xfff);
}

std::uint64_t next_version(std::uint64_t version, FileTime now) {
  auto micros = static_cast<std::uint64_t>(std::max<FileTime>(now, 0) / 1000);
  return std::max(version + 1, micros << 12);
}

RetryState Tree::begin(Duration timeout) const {
  RetryState retry;
  retry.deadline = env_.now() + timeout;
  return retry;
}

Duration Tree::time_left(const RetryState& retry) const { return std::max(retry.deadline - env_.now(), Duration(1)); }

Task<Status> Tree::back_off(RetryState& retry) {
  ++retry.attempts;
  if (env_.now() >= retry.deadline) {
    if (retry.unknown) co_return Code::outcome_unknown;
    co_return Error(Code::busy, "too many concurrent changes of the same names");
  }
  if (retry.attempts < kAttemptsWithoutDelay) co_return Status();
  Duration limit = std::min<Duration>(kBackoffMax, milliseconds(1) * (1 << std::min(retry.attempts, 6u)));
  auto wait = Duration(1 + env_.random().below(static_cast<std::uint64_t>(limit.count())));
  co_return co_await sleep_for(env_, wait);
}

Task<Result<CommitOutcome>> Tree::commit(NamespacePlan plan, const Change& change, RetryState& retry) {
  CommitOutcome outcome;
  // After a split, the new part may not know about an operation that was recorded in the old one: look there first.
  if (retry.asked && plan.operation_part().depth > retry.asked->depth) {
    outcome.failed = SIZE_MAX;
    co_return outcome;
  }
  dht::Batch batch = plan.take();
  Status before;
  if (!in_one_partition(batch, options_))
    before = co_await write_modified_before(records_, batch, retry.deadline, env_);
  Result<dht::Commit> committed =
      before.ok() ? Result<dht::Commit>(dht::Commit()) : Result<dht::Commit>(before.error());
  if (before.ok() && plan.growth && quotas() != nullptr) {
    committed = co_await commit_within_quotas(*this, *quotas(), *plan.growth, std::move(batch), retry.deadline);
  } else if (before.ok()) {
    committed = co_await records_.commit(std::move(batch), time_left(retry));
  }
  if (!committed.ok()) {
    if (!committed.is(Code::outcome_unknown)) {
      if (retry.unknown) co_return Code::outcome_unknown;
      co_return committed.error();
    }
    retry.unknown = true;
    if (!change.operation) co_return committed.error();
    outcome.failed = SIZE_MAX;
    co_return outcome;
  }
  if (committed->done) {
    outcome.kind = CommitOutcome::Kind::committed;
    if (on_release_)
      for (const dht::Key& release : plan.releases()) on_release_(release);
    co_return outcome;
  }
  outcome.failed = committed->failed;
  outcome.found = std::move(committed->found);
  if (outcome.found && name_in(outcome.found->key, kWriteLeaseKind)) {
    CO_ASSIGN_OR_RETURN(const WriteLease lease, decode_record<WriteLease>(outcome.found->value));
    Status ended = co_await await_lease(outcome.found->key.partition_key, lease, retry);
    if (!ended.ok() && retry.unknown) co_return Code::outcome_unknown;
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
    Status there = co_await parts_.refresh(missing->directory, missing->part, time_left(retry));
    retry.removed = there.is(Code::not_found);
    if (retry.removed && missing->part_version != 0)
      co_return Error(Code::stale, "the directory was removed meanwhile");
    CO_RETURN_IF_ERROR(std::move(there));
  }
  co_return outcome;
}

// Looks for the operation's record in the name's part and in the parts from which it was split.
Task<Result<std::optional<OperationRecord>>> Tree::executed(Id directory, std::string name, const Change& change,
                                                            RetryState& retry) {
  std::optional<OperationRecord> operation;
  EntryLocation location = parts_.locate(directory, name);
  for (Part part = location.part;; part = part.parent()) {
    dht::Key key = key_of(partition_key_of(directory, part), RecordKind::operation, *change.operation);
    auto record = co_await records_.get(key, time_left(retry));
    // A failed read does not prove that the operation was not executed.
    if (!record.ok() && retry.unknown) co_return Code::outcome_unknown;
    if (!record.ok()) co_return record.error();
    if (*record) {
      CO_ASSIGN_OR_RETURN(operation, decode_record<OperationRecord>((*record)->value));
      break;
    }
    if (part.depth == 0) break;
  }
  retry.asked = location.part;
  co_return operation;
}

void take_result(Inode& inode, const OperationRecord& operation) {
  inode.id = operation.id;
  inode.version = operation.version;
  inode.size = operation.size;
  inode.etag = operation.etag;
}

Task<Inode> earlier_result(Tree& tree, Id directory, std::string name, OperationRecord operation, Duration timeout) {
  Inode inode;
  take_result(inode, operation);
  // A name was removed or moved.
  if (operation.version == 0) co_return inode;
  timeout = std::min(timeout / 3, kAttributesTimeout);
  Result<Inode> now = Code::not_found;
  if (name.empty()) {
    now = co_await tree.directory(directory, timeout);
  } else {
    now = co_await tree.lookup(directory, name, timeout);
  }
  const bool named = now.ok() && now->id == inode.id;
  if (!named && (now.ok() || now.is(Code::not_found)))
    now = co_await tree.lookup(directory, std::move(name), timeout, std::nullopt, operation.id);
  if (now.ok() && now->id == inode.id && now->version == inode.version) co_return std::move(*now);
  // The caller may have no access to where the file is now.
  if (!named) co_return inode;
  // A change of attributes records no content.
  if (inode.etag == chunker::Etag()) inode.size = now->size;
  inode.type = now->type;
  inode.links = now->links;
  inode.attributes = std::move(now->attributes);
  inode.target = std::move(now->target);
  inode.device = now->device;
  inode.policy = now->policy;
  co_return inode;
}

Task<Result<std::optional<Inode>>> Tree::result_of(Id directory, std::string name, Change change) {
  std::optional<Inode> result;
  if (!change.operation) co_return result;
  RetryState retry = begin(change.timeout);
  CO_ASSIGN_OR_RETURN(std::optional<OperationRecord> operation, co_await executed(directory, name, change, retry));
  if (operation) result = co_await earlier_result(*this, directory, std::move(name), *operation, time_left(retry));
  co_return result;
}

Task<Result<bool>> Tree::was_executed(Id directory, std::string name, Change change) {
  if (!change.operation) co_return false;
  RetryState retry = begin(change.timeout);
  CO_ASSIGN_OR_RETURN(std::optional<OperationRecord> operation,
                      co_await executed(directory, std::move(name), change, retry));
  co_return operation.has_value();
}

Task<Status> Tree::create_root(Attributes attributes, FilePolicy policy, Duration timeout) {
  CO_RETURN_IF_ERROR(validate(policy));
  DirectoryHeader header;
  header.id = header.parent = kRootDirectory;
  header.version = first_version();
  header.attributes = std::move(attributes);
  header.policy = policy;
  PartHeader part;
  part.directory = kRootDirectory;
  BatchPlan plan;
  dht::Key key = key_of(kRootDirectory, RecordKind::header);
  plan.require_absent(key);
  plan.write(std::move(key), encode_record(header));
  plan.write(key_of(kRootDirectory, RecordKind::part), encode_record(part));
  auto made = co_await records_.commit(plan.take(), timeout);
  if (!made.ok()) co_return made.error();
  co_return Status();
}

Task<Status> Tree::forget_operations(Id partition_key, std::size_t max) {
  ByteVector from = begin_of(RecordKind::operation);
  for (std::size_t seen = 0; seen < max && !from.empty();) {
    dht::ScanLimits limits;
    limits.records = 100;
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await records_.scan(partition_key, from, end_of(RecordKind::operation),
                                                               limits, kMaintenanceTimeout));
    BatchPlan plan;
    for (const dht::Record& record : page.records) {
      plan.require_version(record.key, record.version);
      plan.erase(record.key);
    }
    if (!page.records.empty()) {
      auto erased = co_await records_.commit(plan.take(), kMaintenanceTimeout);
      if (!erased.ok()) co_return erased.error();
    }
    seen += page.records.size();
    from = std::move(page.next);
  }
  co_return Status();
}

void Tree::entry_made(const EntryLocation& location) {
  const bool check_size =
      location.old_partition_key.has_value() || env_.random().below(options_.parts.count_one_in) == 0;
  if (!check_size || maintained_.size() >= kMaintainedMax || group_.cancelled()) return;
  const Id part = location.old_partition_key.value_or(location.partition_key);
  if (maintained_.insert(part).second) group_.spawn(maintain(part, location.directory, location.name));
}

// Background maintenance of a directory part. After an error it is attempted again with later entries.
Task<void> Tree::maintain(Id part, Id directory, std::string name) {
  Status done = co_await parts_.maintain(directory, name, kMaintenanceTimeout);
  if (done.is(Code::in_use)) {
    RetryState retry = begin(kMaintenanceTimeout);
    auto loaded = co_await load_header(directory, retry);
    if (loaded.ok()) done = co_await await_lease(directory, loaded->root.lease, retry);
    if (done.ok()) (void)(co_await parts_.maintain(directory, name, kMaintenanceTimeout)).ok();
  }
  maintained_.erase(part);
}

}  // namespace vnetfs::node
