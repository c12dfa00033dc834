// Writes one intact table from damaged ones, and from what other replicas have in the damaged key ranges.
#pragma once

#include "dht/groups/state_machine.h"
#include "dht/tables/excerpt.h"
#include "dht/tables/record_tree.h"

namespace vnetfs::dht {

struct Reconstruction {
  TablePtr table;              // null if there are no records
  Version complete_after = 0;  // as in RecordView
  // Versions whose values no replica could read. They have become tombstones, so that no older value shows.
  std::vector<std::pair<Key, Version>> lost_values;
};

enum class ValueFiles : std::uint8_t { keep, copy };

// The result is a guess, since the other replicas may be ahead, behind or damaged: compare it by count_records(). The
// others are asked with an encoded Hole, and answer with an Excerpt.
Task<Result<Reconstruction>> reconstruct(ReplicaFiles& files, ReadableRecords records, groups::OtherReplicas& others,
                                         ValueFiles values);

// The totals of the records that are visible at each position.
Task<Result<std::vector<RecordTotals>>> count_records(Env& env, RecordView view, Positions positions);

}  // namespace vnetfs::dht
