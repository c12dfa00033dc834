// Decides whether a snapshot needs a chunk to which only epochs have references (docs/design/snapshots.md).
#pragma once

#include <map>
#include <memory>

#include "base/semaphore.h"
#include "base/task_group.h"
#include "node/server/jobs/job_scheduler.h"
#include "node/server/namespace/snapshots.h"
#include "node/server/references/chunk_records.h"
#include "node/server/scan/partition_scan.h"

namespace vnetfs::node {

class SnapshotChunks {
 public:
  // The references must outlive it. With a short `reclaim_grace`, epochs are sealed sooner.
  SnapshotChunks(Env& env, dht::Records& records, ChunkRecords& chunks, Snapshots& snapshots,
                 dht::EpochCoordinator& epochs, Duration reclaim_grace);
  // Starts the job that reports the results of the indexers. Stop the scheduler before this object.
  void start(JobScheduler& jobs);
  Task<void> stop() { return tasks_.stop(); }

  // Shared, since a scan goes on with the list with which it has begun. Never null.
  std::shared_ptr<const SealedSnapshots> sealed() const { return sealed_; }
  // Seals the epochs that are old enough, and reads the list again, unless that was just done.
  Task<Status> refresh();
  // Begins to bring the index up to date for a directory, unless that is under way or has just failed.
  void index(OutdatedIndex outdated);
  // The records of the index for an upload: one for each directory whose snapshots may have it.
  Task<Result<std::vector<IndexedUpload>>> trees_with(UploadPrefix upload);
  // False if a recovery since this list may have lost records of the index. Ask after reading them.
  bool trusts_index(const SealedSnapshots& sealed) const { return snapshots_.recoveries() == sealed.recoveries(); }
  // `references`: all that epochs have to the chunk. Returns the epoch up to which no snapshot needs the chunk, or
  // nothing if one may. A snapshot that does is noted in the chunk record.
  Task<Result<std::optional<dht::SnapshotEpoch>>> unneeded_until(ChunkId chunk,
                                                                 std::vector<RetainedReference> references);

 private:
  Task<Result<SealedSnapshots>> read_snapshots(dht::SnapshotEpoch sealed, std::vector<dht::EpochHold> holds,
                                               std::uint64_t recoveries);
  Task<void> run_indexer(OutdatedIndex outdated);
  Task<JobRun> report_indexers();

  Env& env_;
  dht::Records& records_;
  ChunkRecords& chunks_;
  Snapshots& snapshots_;
  dht::EpochCoordinator& epochs_;
  const Duration sealed_after_;
  std::shared_ptr<const SealedSnapshots> sealed_ = std::make_shared<SealedSnapshots>();
  Instant next_refresh_{};
  std::set<Id> indexing_;         // directories with a task
  std::map<Id, Instant> failed_;  // directories whose last indexer has failed, and until when that counts
  Status unreported_;             // the latest such error, until the job has returned it
  JobHandle job_;
  Semaphore indexers_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
