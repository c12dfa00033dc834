// Finds shards that are wrong although their checksums match, as after an error of memory. Only the whole chunk tells.
#pragma once

#include <functional>

#include "node/server/references/chunk_records.h"
#include "node/server/scan/placement.h"
#include "node/server/service/member_holders.h"

namespace vnetfs::node {

class StripeScrub {
 public:
  using OnDamage = std::function<void(std::string text)>;

  // The references must outlive it.
  StripeScrub(Env& env, const NodeId& self, ChunkRecords& records, Placement& placement, MemberHolders& holders,
              OnDamage on_damage)
      : env_(env),
        self_(self),
        records_(records),
        placement_(placement),
        holders_(holders),
        on_damage_(std::move(on_damage)) {}

  // If this value of the node is the first available shard of its stripe, compares all available shards with the chunk.
  // Erases the wrong ones, so that repair replaces them, and returns their number. A stripe that does not yield its
  // chunk counts as one, and stays as it is.
  Task<Result<std::size_t>> check(Id value, ValueForm form);

 private:
  Task<Result<HeldBytes>> read(ChunkId chunk, Holder holder);
  Task<Result<std::size_t>> compare(ChunkId chunk, Stripe available);

  Env& env_;
  const NodeId self_;
  ChunkRecords& records_;
  Placement& placement_;
  MemberHolders& holders_;
  const OnDamage on_damage_;
};

}  // namespace vnetfs::node
