// Compares the chunks on this node's disk with the chunk records, in pieces: sends the list of its chunks to the
// leaders of the records, checks the differences that they find, and reports missing and orphaned copies.
#pragma once

#include <functional>
#include <map>
#include <set>

#include "base/event.h"
#include "base/task_group.h"
#include "dht/partition/key_space.h"
#include "net/messages/repair.h"
#include "node/server/disks/chunk_store.h"
#include "node/server/jobs/job_scheduler.h"
#include "node/server/references/chunk_records.h"
#include "node/server/scan/led_records.h"

namespace vnetfs::node {

// Returns an id that is the same for a chunk and its shards, and not above any of their ids.
Id stem_of(Id value);

using IsComplete = std::function<bool(const ChunkRecord&)>;

// The leader's part: compares what `holder` has with the records of the partitions led here. `partitions` is the number
// of partitions of the cluster. `is_complete` tells whether a chunk has all its copies or shards.
Task<Result<net::CompareInventoryResponse>> compare_inventory(Env& env, const LedRecords& records,
                                                              std::uint32_t partitions, NodeId holder,
                                                              net::CompareInventoryRequest piece,
                                                              IsComplete is_complete = nullptr);

class PartitionLeaders {
 public:
  virtual ~PartitionLeaders() = default;
  virtual std::uint32_t partitions() = 0;
  // The partition's leader, if known.
  virtual std::optional<NodeId> leader(dht::PartitionNumber partition) = 0;
  // Asks other nodes for the leader.
  virtual Task<Status> find_leader(dht::PartitionNumber partition) = 0;
};

// Access to the leaders of the records. Implemented over the network, and by tests.
class InventoryPort : public PartitionLeaders {
 public:
  virtual Task<Result<net::CompareInventoryResponse>> compare(NodeId leader, net::CompareInventoryRequest piece) = 0;
  // Reports copies that the node does not have, and copies that have not been recorded for a long time.
  virtual Task<Status> report_copies(NodeId leader, std::vector<net::CopyId> gone, std::vector<net::CopyId> strays) = 0;
};

struct InventoryOptions {
  // Time between the starts of two inventories; longer when an inventory takes long.
  Duration period = std::chrono::minutes(10);
  // Time from the node's start to the first inventory.
  Duration first = seconds(20);
  // A copy without a record is reported as orphaned after this time. Until then its store may be in progress.
  Duration orphan_grace = std::chrono::hours(1);
  // Returns a shorter grace period while space is scarce. May be empty. Stores that fail for lack of space leave
  // orphaned copies, so then inventories are also more frequent.
  std::function<Duration(Duration)> shorten;
  // Chunks in one piece.
  std::size_t piece_chunks = 8192;

  InventoryOptions() {}
};

struct InventoryStats {
  std::uint64_t passes = 0, chunks = 0, gone = 0, strays = 0;
};

class Inventory {
 public:
  // The arguments must outlive it.
  Inventory(Env& env, ChunkStore& store, InventoryPort& port, InventoryOptions options = InventoryOptions());
  // Stop the scheduler before this object.
  void start(JobScheduler& jobs);
  Task<void> stop();

  // A copy of this chunk is about to be recorded: if it is not, it counts as orphaned from now on.
  void expected(const ChunkId& chunk) {
    orphans_.erase(chunk);
    abandoned_.erase(chunk);
  }
  // The store of this copy has ended long ago: if it has no record, reports it soon, without a grace period.
  void abandoned(const ChunkId& chunk);
  // Gives the orphans that were found at the node's start the shortest grace period.
  void abandon_earlier_copies();
  // The copy or shard with this value id was lost or quarantined, or is intact again: reports it soon.
  void changed(const ChunkId& chunk);
  // The records may have lost copies of this node: has an inventory begin as soon as after a start.
  void schedule();
  // Call it when the results of InventoryOptions::shorten may have become shorter.
  void reschedule();
  // Has an inventory begin now.
  void request();
  // A requested inventory has not ended, or there was no attempt yet to report a change.
  bool busy() const { return requested_ || changes_tried_ < changes_noted_; }
  // Runs one inventory now. Fails only with `cancelled`.
  Task<Status> pass();
  // Returns when an inventory since the node's start has found all recorded copies on the disk, and has inventories
  // run until then. Before that, the records may name copies that were lost while the node was down.
  Task<Status> confirm_copies();
  const InventoryStats& stats() const { return stats_; }

 private:
  struct OrphanedCopy {
    CopyNumber copy;
    Instant since;
    std::uint64_t pass = 0;
    bool earlier = false;  // it may have been stored before the start
  };
  Task<JobRun> run_once();
  Instant next_pass() const;

  // The grace period and the period now in effect. They are shorter than configured while space is scarce.
  Duration orphan_grace() const;
  Duration period() const;
  Task<void> report_changed();
  // Sends the chunks with ids in [from, to] to the leaders of their records.
  Task<Status> report_range(Id from, Id to, std::vector<ChunkId> held);
  // Like report_range(), but only for the partitions in `open`. Partitions that a leader has compared are removed from
  // it.
  Task<Status> report_partitions(Id from, Id to, const std::vector<ChunkId>& held,
                                 std::set<dht::PartitionNumber>& open);
  Task<Status> recheck(NodeId leader, net::CompareInventoryResponse difference);
  Task<std::optional<net::CopyId>> orphan_past_grace(ChunkId chunk);

  Env& env_;
  ChunkStore& store_;
  InventoryPort& port_;
  const InventoryOptions options_;
  InventoryStats stats_;
  std::map<ChunkId, OrphanedCopy> orphans_;
  std::set<dht::PartitionNumber> uncompared_;  // not, or not completely, compared in this inventory
  std::set<ChunkId> changed_;
  std::set<ChunkId> abandoned_;  // until they are reported like changed ones
  Event more_changed_;
  std::uint64_t changes_noted_ = 0, changes_tried_ = 0;
  std::uint64_t listed_ = 0;  // by the last inventory, if it was complete and found nothing missing
  bool degraded_ = false;     // this inventory has met a chunk that lacks copies or shards
  bool confirmed_ = false;
  bool abandons_earlier_ = false;
  bool requested_ = false;  // the next inventory is to begin at once
  Instant scheduled_ = Instant::max();
  Instant begun_, ended_;  // the times of the last inventory
  Status failure_;         // why the last inventory was incomplete
  JobHandle job_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
