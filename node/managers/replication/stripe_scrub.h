// Finds shards that are wrong although their checksums match, as after an error of memory. Only the whole chunk tells.
#pragma once

#include <functional>

#include "node/managers/replication/chunk_queue.h"
#include "node/server/references/chunk_records.h"
#include "node/server/scan/placement.h"
#include "node/server/service/member_holders.h"

namespace vnetfs::node {

class StripeScrub {
 public:
  using OnDamage = std::function<void(std::string text)>;

  // The references must outlive it.
  StripeScrub(Env& env, const NodeId& self, ChunkRecords& records, Placement& placement, MemberHolders& holders,
              ChunkQueue& unfinished, OnDamage on_damage)
      : env_(env),
        self_(self),
        records_(records),
        placement_(placement),
        holders_(holders),
        unfinished_(unfinished),
        on_damage_(std::move(on_damage)) {}

  // If this value of the node is the first available shard of its stripe, compares all available shards with the chunk.
  // Erases the wrong ones, so that repair replaces them, and returns their number. A stripe that does not yield its
  // chunk counts as one, and stays as it is. Unless all shards were compared, the chunk is added to `unfinished`.
  Task<Result<std::size_t>> check(Id value, ValueForm form);
  // Compares the shards of a chunk like check(), but works on any node. Fails unless all shards were compared, and
  // reads none while a holder is not available.
  Task<Status> check_all(ChunkId chunk);

 private:
  Task<Result<HeldBytes>> read(ChunkId chunk, Holder holder);
  // Nothing if the chunk is not coded, or is unreferenced.
  Task<Result<std::optional<Stripe>>> stripe_of(ChunkId chunk);
  bool is_unavailable(const Holder& holder) const;
  // Clears `complete` if a shard cannot be read.
  Task<Result<std::size_t>> compare(ChunkId chunk, Stripe available, bool& complete);

  Env& env_;
  const NodeId self_;
  ChunkRecords& records_;
  Placement& placement_;
  MemberHolders& holders_;
  ChunkQueue& unfinished_;
  const OnDamage on_damage_;
};

}  // namespace vnetfs::node
