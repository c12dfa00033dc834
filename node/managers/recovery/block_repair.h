// Repairs a chunk that has no intact copy and too few intact shards, from the intact blocks of the damaged ones.
#pragma once

#include "node/managers/recovery/shard_finder.h"
#include "node/model/protocol/chunk_holders.h"
#include "node/server/references/chunk_records.h"

namespace vnetfs::node {

class BlockRepair {
 public:
  using OnRepaired = std::function<void(const ChunkId&)>;

  // The references must outlive it.
  BlockRepair(Env& env, ChunkRecords& records, Placement& placement, ChunkHolders& holders, ShardFinder finder,
              OnRepaired on_repaired)
      : env_(env),
        records_(records),
        placement_(placement),
        holders_(holders),
        finder_(finder),
        on_repaired_(std::move(on_repaired)) {}

  // Records one verified copy, from which the replication manager makes the others. Does nothing if the chunk is
  // readable or unreferenced, or too little of it is left. After an error, another attempt may succeed.
  Task<Status> repair(ChunkId chunk);

 private:
  Task<Status> store_on(NodeId node, ChunkId chunk, Buffer stored);

  Env& env_;
  ChunkRecords& records_;
  Placement& placement_;
  ChunkHolders& holders_;
  ShardFinder finder_;
  const OnRepaired on_repaired_;
};

}  // namespace vnetfs::node
