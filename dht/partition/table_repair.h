// Repairs the damaged tables of a running replica, from their intact blocks and from other replicas.
#pragma once

#include <map>

#include "dht/partition/partition.h"
#include "dht/tables/compactor.h"
#include "dht/tables/reconstruction.h"

namespace vnetfs::dht {

// Whether these are the records that the partition has, and has had at each snapshot epoch, according to its totals.
Task<Result<bool>> matches_totals(Env& env, RecordView view, const Partition& state);

class TableRepair {
 public:
  // The references must outlive it.
  TableRepair(ReplicaFiles& files, const Partition& state, Compactor& compactor)
      : env_(files.store().env), files_(files), state_(state), compactor_(compactor) {}

  // See StateMachine::repair(). One at a time.
  Task<Status> run(groups::OtherReplicas& others);
  // See StateMachine::answer_repair().
  Task<Result<ByteVector>> answer(ByteVector question) const;

 private:
  Task<Status> examine();
  ReadableRecords readable(RecordView view) const;
  Task<Result<Merged>> reconstruct_verified(RecordView tables, groups::OtherReplicas& others);

  Env& env_;
  ReplicaFiles& files_;
  const Partition& state_;
  Compactor& compactor_;
  std::map<std::uint32_t, TableRemains> remains_;  // of the tables that the last examination has found damaged
};

}  // namespace vnetfs::dht
