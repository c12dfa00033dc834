// The chunks in the tiers of a dead cluster. Any one data directory has their keys; no chunk record is needed.
#pragma once

#include "node/server/tiers/tier_store.h"
#include "tools/salvage/chunk_copies.h"

namespace vnetfs::salvage {

class TieredChunks {
 public:
  // `copies` are local directories with the objects of a tier, which are used instead of its store.
  Task<void> load(Env& env, const Sources& sources, std::vector<std::string> copies, DamageList& damage);

  Task<bool> has(ChunkId chunk);
  // The verified stored form; empty if no tier has it.
  Task<Buffer> read(ChunkId chunk, DamageList& damage);

 private:
  std::vector<std::unique_ptr<node::TierStore>> stores_;
};

}  // namespace vnetfs::salvage
