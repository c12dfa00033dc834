// The content of a small file is a record, so snapshot epochs keep it when the file is deleted. This job purges it from
// them, unless a snapshot has its directory (docs/design/snapshots.md).
#pragma once

#include <map>
#include <optional>

#include "node/managers/maintenance/snapshot_chunks.h"

namespace vnetfs::node {

class SmallFileCollector {
 public:
  // The references must outlive it.
  SmallFileCollector(Env& env, const LedRecords& led, SnapshotChunks& snapshots, dht::EpochCoordinator& epochs)
      : env_(env), led_(led), snapshots_(snapshots), epochs_(epochs) {}
  void start(JobScheduler& jobs);
  // Examines the partitions that this node leads.
  Task<JobRun> run_once();

 private:
  class Pass;
  // What the passes over a partition have done.
  struct Progress {
    dht::Version examined = 0;               // all deletions up to this version
    std::optional<dht::Version> first_kept;  // the earliest of them whose content had to stay
    // When one of these changes, such content is examined again.
    std::uint64_t snapshots = 0;  // SealedSnapshots::digest()
    dht::Positions positions;
  };

  Task<Status> collect(dht::PartitionNumber partition);
  bool keeps_any() const;

  Env& env_;
  const LedRecords& led_;
  SnapshotChunks& snapshots_;
  dht::EpochCoordinator& epochs_;
  std::map<dht::PartitionNumber, Progress> progress_;  // of the partitions that this node leads, and that have epochs
  JobHandle job_;
};

}  // namespace vnetfs::node
