// One attempt to give one chunk the copies or shards that it should have. All progress is in the chunk record, so any
// leader can continue after any step.
#pragma once

#include <functional>
#include <set>

#include "node/managers/replication/repair_port.h"
#include "node/server/references/chunk_records.h"
#include "node/server/scan/assess_replication.h"

namespace vnetfs::node {

struct RepairOutcome {
  bool anything = false;
  bool to_the_end = false;  // the chunk is still referenced, and nothing is left to do
  std::uint64_t moved = 0;
};

// What all attempts of a node share.
struct RepairContext {
  Env& env;
  ChunkRecords& records;
  Placement& placement;
  RepairPort& port;
  const Duration record_timeout;
  std::function<void(const std::vector<NodeId>&)> on_no_space;  // one of these nodes is full
  bool only_repairs = false;                                    // nothing is encoded or dropped
  bool encodes_urgently = false;
  std::uint64_t next_source = 0;  // distributes reads over the sources
};

class ChunkRepair {
 public:
  ChunkRepair(RepairContext& context, const ChunkId& chunk) : context_(context), chunk_(chunk) {}
  Task<Result<RepairOutcome>> run();

 private:
  // A copy or shard that was made or read completely.
  struct Verified {
    Holder holder;
    Instant at{};
    bool only_moved = false;  // a shard that is only known to equal its source
  };

  const ChunkRecord& record() const { return *known_.record; }
  // Reads and assesses the record. False if the chunk is no longer referenced.
  Task<Result<bool>> refresh();
  std::optional<RepairTarget> next_target(bool after_failure) const;
  net::CopyChunkRequest request_for(const RepairTarget& target);
  Task<Status> add(RepairTarget target);
  Task<Status> encode();
  // Makes the receipt durable, and has the shard read back. `result` is `damaged` if it is not what the encoder made.
  Task<void> confirm_shard(Receipt& receipt, net::Fingerprint made, Status& result);
  Task<Status> erase_leftovers();
  Task<Status> erase_unrecorded(Holder shard);
  bool recently_verified(const Holder& holder) const;
  // Removes a holder from the record and fails with `damaged`, unless its copy or shard is intact.
  Task<Status> verify(Holder holder);
  Task<Status> take_tier_step();
  // False if the record must be assessed again first.
  Task<Result<bool>> verify_kept();
  Task<Result<bool>> drop_surplus();
  Task<Status> erase_dropped();
  Task<Status> erase(NodeId node, Id value, CopyNumber up_to);

  RepairContext& context_;
  const ChunkId chunk_;
  ChunkRecords::Versioned known_;
  ReplicationAssessment need_;  // of `known_`
  RepairOutcome outcome_;
  std::set<RepairTarget> asked_;
  std::vector<Verified> verified_;
  net::Fingerprint copy_fingerprint_;
  // By index, as encoded from the verified chunk; empty if not known. They and the verified shards belong to `layout_`.
  std::vector<net::Fingerprint> shard_fingerprints_;
  std::optional<chunker::StripeLayout> layout_;
  std::optional<TierObject> uploaded_;  // and read back
  bool stripe_is_broken_ = false;       // the shards do not yield the chunk, so its copies replace them
};

}  // namespace vnetfs::node
