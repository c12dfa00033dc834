// The garbage collector: completes or removes what unfinished operations leave behind (uploads of clients that are
// gone, pending references, releases, unreferenced chunks, old operation records). Every step is a conditional write,
// so several nodes may do the same work.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>

#include "base/semaphore.h"
#include "base/task_group.h"
#include "node/server/references/chunk_records.h"
#include "node/server/scan/partition_scan.h"

namespace vnetfs::node {

class SnapshotChunks;

class GarbageCollector {
 public:
  // The arguments must outlive it. `nodes` reads manifest nodes.
  GarbageCollector(Env& env, dht::Records& records, ChunkRecords& chunks, chunker::NodeSource& nodes,
                   Placement& placement, ChunkRecords::Erase erase);

  // Releases open files and locks of client sessions that have ended.
  using CleanUp = std::function<Task<Status>(SessionProperty)>;
  void on_session_property(CleanUp clean_up) { clean_up_ = std::move(clean_up); }
  // While this returns true, nothing else is collected. May be empty.
  std::function<bool()> suspended;
  // Without it, every reference that an epoch has keeps its chunk. It must outlive this object.
  void use_snapshot_index(SnapshotChunks& snapshots) { snapshots_ = &snapshots; }
  // For PartitionScanOptions::snapshots.
  std::shared_ptr<const SealedSnapshots> sealed_snapshots() const;

  // Processes what it can now; the next scan finds the rest. Work that takes long, such as releasing the chunks of a
  // very large file, continues after the call. Fails only with `cancelled`.
  Task<Status> collect(Garbage garbage);
  // Returns the error of a step that has failed since the last call, if any.
  Status take_failure() { return std::exchange(failure_, Status()); }
  // Ends all work. Call it before destruction.
  Task<void> stop() { return group_.stop(); }

 private:
  using WorkId = std::uint64_t;  // hash that identifies a piece of work
  template <class T, class Make, class Name>
  Task<Status> run_all(std::vector<T> items, Make make, Name name);
  // One of the concurrent tasks of a slice, which may outlive the slice.
  struct Slot {
    std::shared_ptr<Semaphore> window;
    Permit permit;
  };
  Task<void> try_one(Task<Status> task, WorkId id, Slot slot);
  bool may_try(WorkId id);
  Task<Status> resolve_references(UploadKey upload, std::vector<ChunkId> chunks);
  Task<Result<std::optional<dht::SnapshotEpoch>>> unneeded_until(ChunkId chunk,
                                                                 std::vector<RetainedReference> retained);
  Task<Status> mark_chunk(UnreferencedChunk unreferenced);
  Task<Status> end_chunk(ReclaimableChunk reclaimable);
  Task<Status> forget_operations(std::vector<VersionedKey> operations);
  Task<Status> erase(NodeId node, ChunkId chunk, CopyNumber up_to);

  Env& env_;
  dht::Records& records_;
  ChunkRecords& chunks_;
  chunker::NodeSource& nodes_;
  Placement& placement_;
  const ChunkRecords::Erase erase_;
  CleanUp clean_up_;
  SnapshotChunks* snapshots_ = nullptr;
  std::map<WorkId, Instant> not_before_;  // backoff for work that took long and failed
  std::set<WorkId> running_;
  Semaphore long_work_;
  Status failure_;
  TaskGroup group_;
};

}  // namespace vnetfs::node
