// Compares a chunk record with the placement that the chunk should have. A pure function.
#pragma once

#include <vector>

#include "node/model/schema/chunk_record.h"
#include "node/server/scan/placement.h"

namespace vnetfs::node {

struct ReplicationAssessment {
  std::size_t wanted = 0;      // number of copies: as required, or one per disk if there are fewer disks
  std::vector<NodeId> good;    // available holders
  std::vector<NodeId> add;     // nodes that should get a copy now, best first
  std::vector<NodeId> drop;    // holders of surplus copies; only if all wanted copies exist
  std::vector<NodeId> forget;  // nodes in the record that have left the cluster
  bool endangered = false;     // on one machine only; in a cluster of one machine, on one disk
  bool lost = false;           // no remaining node holds a copy
  bool under() const { return good.size() < wanted; }
  bool misplaced = false;  // enough copies, but not on the owners
  bool idle() const { return add.empty() && drop.empty() && forget.empty(); }
};

// Whether a copy on the node would make an endangered chunk safer.
bool protects(const dht::Spread& copies, const net::FailureDomains& node, Placement& placement);

// The chunk must be referenced.
ReplicationAssessment assess_replication(const ChunkId& chunk, const ChunkRecord& record, Placement& placement);

}  // namespace vnetfs::node
