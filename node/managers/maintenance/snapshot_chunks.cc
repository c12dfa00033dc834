#include "node/managers/maintenance/snapshot_chunks.h"

#include <algorithm>
#include <cstdlib>

#include "base/log.h"
#include "node/managers/maintenance/snapshot_indexer.h"

namespace vnetfs::node {

namespace {

constexpr Duration kSnapshotChunksTimeout = seconds(20);
// Schedules need some time to share an epoch. Deleted files wait for that, so it is a small part of the grace period.
constexpr Duration kSealedAfterMin = seconds(10);
constexpr int kSealsPerGrace = 12;
// The time between two readings of the holds grows with their number.
constexpr Duration kHoldsReadEvery = seconds(2), kHoldsPausePerHold = milliseconds(2);
constexpr std::size_t kIndexersAtOnce = 2, kIndexersWaitingMax = 1024;
constexpr Duration kIndexerBackoffMax = std::chrono::minutes(10);
// A directory that no scan names again within this time has another leader, or needs no index any more.
constexpr Duration kIndexerRetriedWithin = std::chrono::minutes(2);

}  // namespace

SnapshotChunks::SnapshotChunks(Env& env, dht::Records& records, ChunkRecords& chunks, Snapshots& snapshots,
                               dht::EpochCoordinator& epochs, Duration reclaim_grace)
    : env_(env),
      records_(records),
      chunks_(chunks),
      snapshots_(snapshots),
      epochs_(epochs),
      sealed_after_(std::clamp<Duration>(reclaim_grace / kSealsPerGrace, kSealedAfterMin, kEpochSharedWithin)),
      indexers_(env.loop(), kIndexersAtOnce),
      tasks_(env.loop()) {}

Task<Status> SnapshotChunks::refresh() {
  const std::optional<std::uint64_t> recoveries = snapshots_.recoveries();
  if (!recoveries || env_.now() < next_refresh_) co_return Status();
  // Before the holds, which are complete only for the epochs that were sealed by then.
  CO_ASSIGN_OR_RETURN(const dht::EpochSeal seal, co_await epochs_.read_seal(kSnapshotChunksTimeout));
  CO_ASSIGN_OR_RETURN(std::vector<dht::EpochHold> holds, co_await epochs_.holds(SIZE_MAX, kSnapshotChunksTimeout));
  // A wrong clock only delays this, or costs a schedule another epoch.
  const auto old = std::ranges::find_if(holds, [this](const dht::EpochHold& hold) {
    return std::abs(chunks_.wall_now() - hold.taken) >= sealed_after_.count();
  });
  const bool seals = old != holds.end() && old->epoch > seal.until;
  if (seals) CO_RETURN_IF_ERROR(co_await epochs_.seal(seal, *old, kSnapshotChunksTimeout));
  if (!seals) next_refresh_ = env_.now() + kHoldsReadEvery + kHoldsPausePerHold * std::ssize(holds);
  CO_ASSIGN_OR_RETURN(SealedSnapshots read, co_await read_snapshots(seal.until, std::move(holds), *recoveries));
  sealed_ = std::make_shared<SealedSnapshots>(std::move(read));
  co_return Status();
}

Task<Result<SealedSnapshots>> SnapshotChunks::read_snapshots(dht::SnapshotEpoch sealed,
                                                             std::vector<dht::EpochHold> holds,
                                                             std::uint64_t recoveries) {
  std::map<SealedSnapshots::Snapshot, bool> indexed;
  std::map<Id, std::vector<Snapshots::Named>> listed;
  for (const dht::EpochHold& hold : holds) {
    if (hold.epoch > sealed) continue;
    const Id& directory = hold.owner.partition_key;
    const SealedSnapshots::Snapshot snapshot(directory, hold.epoch);
    // All its names must be indexed, since each of them may be the last one to stay.
    bool& all_names = indexed.try_emplace(snapshot, true).first->second;
    if (sealed_->recoveries() == recoveries && sealed_->is_indexed(snapshot)) continue;
    if (!listed.contains(directory)) {
      CO_ASSIGN_OR_RETURN(listed[directory], co_await snapshots_.list(directory, kSnapshotChunksTimeout));
    }
    all_names &= std::ranges::any_of(listed[directory], [&](const Snapshots::Named& named) {
      return named.snapshot.epoch == hold.epoch && snapshot_key(directory, named.name) == hold.owner &&
             named.snapshot.contents && named.snapshot.contents->indexed == recoveries;
    });
  }
  co_return SealedSnapshots(sealed, std::move(indexed), recoveries);
}

void SnapshotChunks::start(JobScheduler& jobs) {
  job_ = jobs.start({.name = "snapshot-index", .run_once = [this] { return report_indexers(); }});
}

// The success of one directory must not hide the failure of another.
Task<JobRun> SnapshotChunks::report_indexers() {
  std::erase_if(failed_,
                [this](const auto& each) { return each.second <= env_.now() && !indexing_.contains(each.first); });
  const Status latest = std::exchange(unreported_, Status());
  if (failed_.empty()) co_return kWhenWoken;
  const Instant next = env_.now() + kIndexerRetriedWithin;
  if (latest.ok()) co_return JobRun::skipped(next);
  co_return JobRun(next, latest);
}

void SnapshotChunks::index(OutdatedIndex outdated) {
  if (indexing_.size() < kIndexersWaitingMax && indexing_.insert(outdated.directory).second)
    tasks_.spawn(run_indexer(outdated));
}

Task<void> SnapshotChunks::run_indexer(OutdatedIndex outdated) {
  Result<Permit> turn = co_await indexers_.acquire(1);
  if (!turn.ok()) co_return;
  const Instant begun = env_.now();
  SnapshotIndexer indexer(env_, records_, snapshots_, outdated.directory);
  const Status done = co_await indexer.run(outdated.with_temporary);
  turn->release();
  if (done.ok()) failed_.erase(outdated.directory);
  job_.wake();
  if (!done.ok() && !done.is(Code::cancelled) && !done.is(Code::stale)) {
    env_.log().info("snapshot", "cannot index the snapshots of a directory; trying again later",
                    Field("directory", outdated.directory), Field("why", done.error()));
    const Duration backoff = std::min<Duration>(env_.now() - begun, kIndexerBackoffMax);
    failed_[outdated.directory] = env_.now() + backoff + kIndexerRetriedWithin;
    unreported_ = Error(done.error()).with_context("directory " + outdated.directory.short_hex());
    (void)(co_await sleep_for(env_, backoff)).ok();
  }
  indexing_.erase(outdated.directory);
}

Task<Result<std::vector<IndexedUpload>>> SnapshotChunks::trees_with(UploadPrefix upload) {
  std::vector<IndexedUpload> trees;
  for (IndexReader reader(records_, upload); !reader.done();) {
    CO_ASSIGN_OR_RETURN(const std::vector<IndexedUpload> page, co_await reader.next(kSnapshotChunksTimeout));
    trees.insert(trees.end(), page.begin(), page.end());
  }
  co_return trees;
}

Task<Result<std::optional<dht::SnapshotEpoch>>> SnapshotChunks::unneeded_until(
    ChunkId chunk, std::vector<RetainedReference> references) {
  const std::shared_ptr<const SealedSnapshots> sealed = sealed_;
  if (!sealed->can_decide(references)) co_return std::nullopt;
  dht::SnapshotEpoch until = 0;
  for (const RetainedReference& reference : references) {
    CO_ASSIGN_OR_RETURN(const std::vector<IndexedUpload> trees, co_await trees_with(reference.upload));
    for (const IndexedUpload& upload : trees) {
      const auto snapshot = sealed->latest_with(upload, reference.epochs);
      if (!snapshot) continue;
      const std::uint64_t hash = SealedSnapshots::hash_of(*snapshot);
      CO_RETURN_IF_ERROR(co_await chunks_.note_held_by(chunk, hash, kSnapshotChunksTimeout));
      co_return std::nullopt;
    }
    until = std::max(until, reference.epochs.last);
  }
  if (!trusts_index(*sealed)) co_return std::nullopt;
  co_return until;
}

}  // namespace vnetfs::node
