// Brings a partition up to date from log entries and checkpoints, of which parts may be missing.
#pragma once

#include <optional>
#include <vector>

#include "tools/salvage/checkpoint_remains.h"
#include "tools/salvage/replica_logs.h"

namespace vnetfs::salvage {

// While nothing is missing, the state is the one that a replica would have. Otherwise commands are executed unless what
// is known speaks against them.
class PartitionReplay {
 public:
  // Begins with the empty state before the first entry.
  PartitionReplay(dht::PartitionNumber number, ScratchSpace& scratch) : state_(number), records_(scratch) {}

  // Takes the checkpoint of the state after this index, and keeps what it knows of the checkpoint's lost ranges.
  void take(CheckpointRemains checkpoint, Index index);
  // Takes the next entry that is known, with its command if it has one. Entries up to index() are ignored.
  void take(Index index, std::optional<dht::Command> command);
  // Entries or records are missing, and it is not known which.
  void doubt();

  Index index() const { return index_; }
  bool complete() const { return head_known_ && unknown_.empty(); }
  // Everything but the records.
  const dht::Partition& state() const { return state_; }
  const ScratchRecords& records() const { return records_; }

 private:
  static constexpr unsigned kWindowStepsMax = 1024;

  // Whether the condition fails only because the write that it refers to is missing.
  bool refers_to_missing(const dht::Condition& condition) const;
  // The records on which the effect of the command depends.
  dht::RecordMap records_for(const dht::Command& command) const;
  dht::Outcome apply(Index index, dht::Command command);

  dht::Partition state_;
  ScratchRecords records_;
  Index index_ = 0;
  std::vector<KeyRange> unknown_;
  bool head_known_ = true;
};

}  // namespace vnetfs::salvage
