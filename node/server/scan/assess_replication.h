// Compares a chunk record with the copies or shards that the chunk should have. A pure function.
// docs/design/erasure-coding.md explains the rules for shards.
#pragma once

#include <vector>

#include "node/model/schema/chunk_record.h"
#include "node/server/scan/placement.h"
#include "node/server/scan/spare.h"

namespace vnetfs::node {

// A node that should get a shard, or a copy if `shard` is zero.
struct RepairTarget {
  NodeId node;
  ValueForm shard = 0;
  auto operator<=>(const RepairTarget&) const = default;
};

enum class TierStep : std::uint8_t {
  none,
  upload,       // to the tier that is the chunk's class
  drop_copies,  // the object replaces all copies and shards, and must be verified first
  drop_object,  // `keep` replaces it
};

struct ReplicationAssessment {
  std::size_t wanted = 0;           // copies, unless it is coded: as required, or one per disk if there are fewer disks
  std::vector<NodeId> good;         // available holders of copies
  std::vector<Holder> good_shards;  // available shards
  Spare spare;                      // on the nodes

  // What to do now. At most one of the first four is not empty.
  std::vector<NodeId> add;               // nodes that should get a copy, best first
  std::vector<RepairTarget> add_shards;  // to be rebuilt or moved
  std::vector<NodeId> encode;            // the nodes for a new stripe, by index
  std::vector<Holder> drop;              // surplus copies and shards
  std::vector<Holder> keep;              // these replace them, and must be verified first
  std::vector<NodeId> forget;            // nodes in the record that have left the cluster
  TierStep tier_step = TierStep::none;   // only if there is nothing to add or drop

  bool in_tier = false;       // so it needs no node
  bool whole_stripe = false;  // all k + m shards are available, and any m disks may fail
  bool endangered = false;    // does not survive the failure of a machine; in a cluster of one machine, of a disk
  bool lost = false;          // the remaining nodes have no copy, and too few shards
  bool misplaced = false;     // nothing is missing, but not all is on the owners
  bool converting = false;    // on its way between copies, shards and a tier
  bool uncodable = false;     // cannot be converted for lack of suitable disks, or of space for copies

  bool under() const { return good.size() < wanted && !whole_stripe && !in_tier; }
  bool adds() const { return !add.empty() || !add_shards.empty() || !encode.empty(); }
  bool idle() const { return !adds() && drop.empty() && forget.empty() && tier_step == TierStep::none; }
};

// Whether a copy on the node would make an endangered chunk safer.
bool protects(const dht::Spread& copies, const net::FailureDomains& node, Placement& placement);

// The chunk must be referenced.
ReplicationAssessment assess_replication(const ChunkId& chunk, const ChunkRecord& record, Placement& placement);

}  // namespace vnetfs::node
