// Writes buffers and tables as one table, without the versions that can no longer be read.
#pragma once

#include <set>

#include "dht/tables/record_view.h"

namespace vnetfs::dht {

struct MergePlan {
  RecordView input;  // adjacent buffers and tables
  RecordView older;  // all tables behind them
  Positions positions{kPresent};
  // Tombstones with later versions stay even if they hide nothing, for replicas that have missed these deletions.
  Version horizon = 0;
  std::set<std::uint32_t> emptied;  // value files whose values move to another one
};

struct Merged {
  TablePtr table;       // null if nothing is left
  Version dropped = 0;  // the latest tombstone that was left out
  // The tombstones that stayed only because of the horizon: their size, and the latest one.
  std::uint64_t late_bytes = 0;
  Version late_until = 0;
};

// After an error, the files that it has written count as unused.
Task<Result<Merged>> merge(ReplicaFiles& files, MergePlan plan);

// Reads all blocks and values of a table, slowly. Damage is noted in its files.
Task<Status> scrub(Env& env, TablePtr table);

}  // namespace vnetfs::dht
