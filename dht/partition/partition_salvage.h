// Builds the state of a recovered partition from what remains of a damaged replica, and notes what is lost (loss.h).
#pragma once

#include "dht/partition/loss.h"
#include "dht/partition/partition_machine.h"
#include "dht/tables/reconstruction.h"

namespace vnetfs::dht {

class PartitionSalvage {
 public:
  // The parts of a new state machine, which must outlive this.
  PartitionSalvage(ReplicaFiles& files, Partition& state, Compactor& compactor, CommandDecoder decoder)
      : env_(files.store().env), files_(files), state_(state), compactor_(compactor), decoder_(decoder) {}

  // See StateMachine::salvage().
  Task<Status> run(const groups::ReplicaRemains& remains, groups::OtherReplicas& others);

 private:
  Task<Status> load(const groups::ReplicaRemains& remains);
  Task<Status> copy_records(groups::OtherReplicas& others);
  Task<Status> note_outdated(Hole hole);
  Task<Status> derive_again(Version version);
  Task<Status> finish(Id home, Version version);
  void note(Loss loss);

  Env& env_;
  ReplicaFiles& files_;
  Partition& state_;
  Compactor& compactor_;
  const CommandDecoder decoder_;
  Version index_ = 0;  // of the last entry that the state includes
  bool has_head_ = true;
  std::vector<Hole> holes_;
  std::vector<std::pair<Key, Version>> lost_values_;
  std::vector<Loss> losses_;
};

}  // namespace vnetfs::dht
