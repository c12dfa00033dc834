#include "node/managers/maintenance/garbage_collector.h"

#include <algorithm>

#include "base/hash.h"
#include "base/join_or_cancel.h"
#include "node/managers/maintenance/snapshot_chunks.h"
#include "node/model/schema/read_hold.h"
#include "node/model/schema/snapshot.h"
#include "node/model/schema/snapshot_reference.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kStepsAtOnce = 32;
constexpr Duration kStepTimeout = seconds(20);
// Time for each kind of work in one partition, before other partitions get their turn. The next scan finds the rest.
constexpr Duration kTimeSlice = seconds(10);
// Work that takes longer than a slice continues beside all other work, if it is among so many. Otherwise it is
// cancelled and begins anew later.
constexpr std::size_t kLongWorkMax = 16;
// Work that took longer than `kLong` and failed is retried after this multiple of its time, at most after `kWaitMax`,
// so that it does not delay other work.
constexpr Duration kLong = seconds(1);
constexpr int kWaitShare = 3;
constexpr Duration kWaitMax = std::chrono::minutes(1);
constexpr std::size_t kWaitingMax = 64 * 1024;
constexpr std::size_t kOperationsPerBatch = 256;
// Steps for one chunk: record the drops, erase the copies of each holder, remove the record.
constexpr std::size_t kDropStepsMax = 2 * kHoldersMax + 2;
// The work id for reading the list of snapshots.
constexpr std::uint64_t kRefreshSnapshots = 0;

std::uint64_t work_id(const dht::Key& key) { return xxh3(key.partition_key.bytes) ^ xxh3(key.name); }
Task<void> keep_status(Task<Status> task, Status& status) { status = co_await std::move(task); }

std::uint64_t work_id(const Id& partition_key, const Id& id) { return xxh3(partition_key.bytes) + 31 * xxh3(id.bytes); }

Task<Result<bool>> has_snapshot_at(dht::Records& records, Id directory, dht::SnapshotEpoch epoch) {
  const dht::ScanLimits limits;
  for (ByteVector from = begin_of(RecordKind::snapshot); !from.empty();) {
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await records.scan(directory, std::move(from), end_of(RecordKind::snapshot),
                                                              limits, kStepTimeout));
    for (const dht::Record& record : page.records) {
      CO_ASSIGN_OR_RETURN(const SnapshotRecord snapshot, decode_record<SnapshotRecord>(record.value));
      if (snapshot.epoch == epoch) co_return true;
    }
    from = std::move(page.next);
  }
  co_return false;
}

Result<bool> give_full_grace(std::optional<ChunkRecord>& record) {
  return record && std::exchange(record->overwritten_in, std::nullopt).has_value();
}

// Reports a manifest node of which no copy is left as missing. Otherwise its removed file would keep all its space, and
// a lost chunk, forever. The references below that node stay.
class SkipLostNodes final : public chunker::NodeSource {
 public:
  SkipLostNodes(chunker::NodeSource& nodes, ChunkRecords& chunks) : nodes_(nodes), chunks_(chunks) {}
  Task<Result<ByteVector>> load(ChunkId node) override {
    auto bytes = co_await nodes_.load(node);
    if (bytes.ok() || bytes.is(Code::cancelled) || bytes.is(Code::not_found)) co_return bytes;
    CO_ASSIGN_OR_RETURN(const auto record, co_await chunks_.get(node, kStepTimeout));
    if (!record || !record->held()) co_return Code::not_found;
    co_return bytes;
  }

 private:
  chunker::NodeSource& nodes_;
  ChunkRecords& chunks_;
};

Task<Status> release_despite_losses(ChunkRecords& chunks, chunker::NodeSource& nodes, dht::Key release) {
  SkipLostNodes remaining(nodes, chunks);
  co_return co_await chunks.process_release(std::move(release), remaining, kStepTimeout);
}

}  // namespace

GarbageCollector::GarbageCollector(Env& env, dht::Records& records, ChunkRecords& chunks, chunker::NodeSource& nodes,
                                   Placement& placement, ChunkRecords::Erase erase)
    : env_(env),
      records_(records),
      chunks_(chunks),
      nodes_(nodes),
      placement_(placement),
      erase_(std::move(erase)),
      long_work_(env.loop(), kLongWorkMax),
      group_(env.loop()) {}

bool GarbageCollector::may_try(WorkId id) {
  if (running_.contains(id)) return false;
  auto waiting = not_before_.find(id);
  if (waiting == not_before_.end()) return true;
  if (env_.now() < waiting->second) return false;
  not_before_.erase(waiting);
  return true;
}

// What fails is found again by the next scan.
Task<void> GarbageCollector::try_one(Task<Status> task, WorkId id, Slot slot) {
  const Instant begun = env_.now();
  TaskGroup work(env_.loop());
  Status done;
  std::optional<Permit> long_work;
  auto slice_over = [this, &work, &long_work, &slot] {
    long_work = long_work_.try_acquire(1);
    if (!long_work) work.cancel();
    slot.permit.release();
  };
  const TimerId timer = env_.clock().call_at(begun + kTimeSlice, slice_over);
  running_.insert(id);
  work.spawn(keep_status(std::move(task), done));
  co_await join_or_cancel(work);
  running_.erase(id);
  env_.clock().cancel(timer);
  if (!done.ok() && !done.is(Code::cancelled)) failure_ = done;
  const Duration took = env_.now() - begun;
  if (done.ok() || group_.cancelled() || took < kLong) co_return;
  if (not_before_.size() >= kWaitingMax)
    std::erase_if(not_before_, [this](const auto& waiting) { return waiting.second <= env_.now(); });
  if (not_before_.size() < kWaitingMax) not_before_[id] = env_.now() + std::min<Duration>(took * kWaitShare, kWaitMax);
}

// Processes many items concurrently. Waits for them, except for long work.
template <class T, class Make, class Name>
Task<Status> GarbageCollector::run_all(std::vector<T> items, Make make, Name name) {
  auto window = std::make_shared<Semaphore>(env_.loop(), kStepsAtOnce);
  const Instant until = env_.now() + kTimeSlice;
  for (T& item : items) {
    const WorkId id = name(item);
    if (!may_try(id)) continue;
    Slot slot{.window = window};
    CO_ASSIGN_OR_RETURN(slot.permit, co_await window->acquire(1));
    if (env_.now() >= until) break;
    group_.spawn(try_one(make(std::move(item)), id, std::move(slot)));
  }
  CO_RETURN_IF_ERROR(co_await window->acquire(kStepsAtOnce));
  co_return Status();
}

Task<Status> GarbageCollector::collect(Garbage garbage) {
  if (clean_up_) {
    auto of_property = [](const SessionProperty& property) { return work_id(property.key); };
    CO_RETURN_IF_ERROR(co_await run_all(std::move(garbage.session_properties), clean_up_, of_property));
  }
  if (suspended && suspended()) co_return Status();
  if (snapshots_)
    for (const OutdatedIndex& outdated : garbage.indexes) snapshots_->index(outdated);
  if (garbage.depends_on_snapshots && may_try(kRefreshSnapshots))
    group_.spawn(try_one(snapshots_->refresh(), kRefreshSnapshots, Slot()));
  // In the order of dependencies: uploads decide about references, and removed references leave unreferenced chunks.
  auto upload = [this](StaleUpload stale) {
    return chunks_.resolve_upload(stale.name, stale.version, stale.overdue, nodes_, kStepTimeout);
  };
  auto of_upload = [](const StaleUpload& stale) { return work_id(stale.name.partition_key, stale.name.id); };
  CO_RETURN_IF_ERROR(co_await run_all(std::move(garbage.uploads), upload, of_upload));
  auto release = [this](dht::Key key) { return release_despite_losses(chunks_, nodes_, std::move(key)); };
  auto of_release = [](const dht::Key& key) { return work_id(key); };
  CO_RETURN_IF_ERROR(co_await run_all(std::move(garbage.releases), release, of_release));

  using Pending = std::pair<UploadKey, std::vector<ChunkId>>;
  std::map<Id, Pending> by_upload;
  for (PendingReference& pending : garbage.references) {
    auto& entry = by_upload[pending.upload.id];
    entry.first = pending.upload;
    entry.second.push_back(pending.chunk);
  }
  std::vector<Pending> uploads;
  for (auto& [id, entry] : by_upload) uploads.push_back(std::move(entry));
  auto pending = [this](Pending of) { return resolve_references(of.first, std::move(of.second)); };
  auto of_pending = [](const Pending& of) { return work_id(of.second.front(), of.first.id); };
  CO_RETURN_IF_ERROR(co_await run_all(std::move(uploads), pending, of_pending));

  auto of_chunk = [](const ChunkId& chunk) { return xxh3(chunk.bytes); };
  auto unreferenced = [this](UnreferencedChunk chunk) { return mark_chunk(std::move(chunk)); };
  auto of_unreferenced = [](const UnreferencedChunk& chunk) { return xxh3(chunk.chunk.bytes); };
  CO_RETURN_IF_ERROR(co_await run_all(std::move(garbage.unreferenced), unreferenced, of_unreferenced));
  auto overreplicated = [this](ChunkId chunk) { return chunks_.lower_replicas(chunk, kStepTimeout, true); };
  CO_RETURN_IF_ERROR(co_await run_all(std::move(garbage.overreplicated), overreplicated, of_chunk));
  auto reclaimable = [this](ReclaimableChunk chunk) { return end_chunk(std::move(chunk)); };
  auto of_reclaimable = [](const ReclaimableChunk& chunk) { return xxh3(chunk.chunk.bytes); };
  CO_RETURN_IF_ERROR(co_await run_all(std::move(garbage.reclaimable), reclaimable, of_reclaimable));
  co_return co_await forget_operations(std::move(garbage.operations));
}

Task<Status> GarbageCollector::resolve_references(UploadKey upload, std::vector<ChunkId> chunks) {
  if (const std::optional<dht::SnapshotEpoch> epoch = epoch_of_upload(upload)) {
    CO_ASSIGN_OR_RETURN(const bool needed, co_await has_snapshot_at(records_, upload.partition_key, *epoch));
    if (needed) co_return Status();
  }
  // References of an open upload stay.
  auto open = co_await chunks_.open_upload_record(upload, kStepTimeout);
  if (open.ok()) co_return Status();
  if (!open.is(Code::expired)) co_return open.error();
  for (const ChunkId& chunk : chunks)
    CO_RETURN_IF_ERROR(co_await chunks_.resolve_reference(chunk, upload.id, kStepTimeout));
  co_return Status();
}

// Copies on nodes that have left the cluster need not be erased. A dead node may return: try again later.
Task<Status> GarbageCollector::erase(NodeId node, ChunkId chunk, CopyNumber up_to) {
  HolderState health = placement_.health(node);
  if (health >= HolderState::left) co_return Status();
  if (health != HolderState::available)
    co_return Error(Code::unreachable, "node " + placement_.name(node) + " is not available");
  co_return co_await erase_(node, chunk, up_to);
}

std::shared_ptr<const SealedSnapshots> GarbageCollector::sealed_snapshots() const {
  return snapshots_ ? snapshots_->sealed() : nullptr;
}

Task<Result<std::optional<dht::SnapshotEpoch>>> GarbageCollector::unneeded_until(
    ChunkId chunk, std::vector<RetainedReference> retained) {
  if (retained.empty()) co_return dht::SnapshotEpoch(0);
  co_return co_await snapshots_->unneeded_until(chunk, std::move(retained));
}

Task<Status> GarbageCollector::mark_chunk(UnreferencedChunk unreferenced) {
  CO_ASSIGN_OR_RETURN(const auto until, co_await unneeded_until(unreferenced.chunk, std::move(unreferenced.retained)));
  if (!until) co_return Status();
  co_return co_await chunks_.mark_unreferenced(unreferenced.chunk, kStepTimeout, *until);
}

Task<Status> GarbageCollector::end_chunk(ReclaimableChunk reclaimable) {
  CO_ASSIGN_OR_RETURN(const auto until, co_await unneeded_until(reclaimable.chunk, std::move(reclaimable.retained)));
  if (!until) reclaimable.unreferenced_since = 0;
  if (until && reclaimable.unless_held) {
    CO_ASSIGN_OR_RETURN(const auto hold, co_await records_.get(read_hold_key(*reclaimable.unless_held), kStepTimeout));
    if (hold) co_return co_await chunks_.change(reclaimable.chunk, give_full_grace, kStepTimeout);
  }
  ChunkRecords::Erase erase_copy = [this](NodeId node, ChunkId of, CopyNumber up_to) { return erase(node, of, up_to); };
  for (std::size_t step = 0; step < kDropStepsMax; ++step) {
    CO_ASSIGN_OR_RETURN(DropProgress progress,
                        co_await chunks_.drop_step(reclaimable.chunk, reclaimable.unreferenced_since, erase_copy,
                                                   kStepTimeout, reclaimable.early, until.value_or(0)));
    if (progress != DropProgress::more) break;
  }
  co_return Status();
}

Task<Status> GarbageCollector::forget_operations(std::vector<VersionedKey> operations) {
  // A scan finds those of one partition together, so hardly a batch is a transaction.
  for (std::size_t at = 0; at < operations.size();) {
    BatchPlan plan;
    for (const std::size_t end = std::min(at + kOperationsPerBatch, operations.size()); at < end; ++at) {
      plan.require_version(operations[at].key, operations[at].version);
      plan.erase(operations[at].key);
    }
    (void)(co_await records_.commit(plan.take(), kStepTimeout)).ok();
  }
  co_return Status();
}

}  // namespace vnetfs::node
