// How many more failures a chunk survives, from where its available copies and shards are.
#pragma once

#include <span>

#include "node/model/schema/chunk_record.h"
#include "node/server/scan/placement.h"

namespace vnetfs::node {

// This many disks, or else machines, or else zones may fail, whichever they are. All are -1 if the chunk cannot be
// read.
struct Spare {
  int disks = -1, machines = -1, zones = -1;
  bool readable() const { return disks >= 0; }
  bool operator==(const Spare&) const = default;
};

// A chunk can be read from one copy, or from k shards with different indexes. The nodes `without` do not count.
Spare spare(const ChunkRecord& record, const Placement& placement, std::span<const NodeId> without = {});

inline chunker::ShardSet index_bit(const Holder& holder) { return chunker::ShardSet(1) << shard_index(holder.shard); }

}  // namespace vnetfs::node
