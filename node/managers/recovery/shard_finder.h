// Finds the shards of a chunk whose record does not name them any more.
#pragma once

#include "dht/cluster/membership.h"
#include "node/model/protocol/chunk_messages.h"
#include "node/server/scan/placement.h"
#include "node/server/service/chunk_service.h"

namespace vnetfs::node {

// Those of the receipts whose layout has the most different shards beyond k. Earlier conversions may have left others.
std::vector<Receipt> best_stripe(std::vector<Receipt> shards);

class ShardFinder {
 public:
  // The arguments must outlive it.
  ShardFinder(Env& env, dht::Membership& membership, Placement& placement, ChunkService& own)
      : env_(env), membership_(membership), placement_(placement), own_(own) {}
  // Handles FindShards.
  void serve(net::Dispatcher& dispatcher);

  // The best stripe on the available members; it may be incomplete or empty. The failure of a member is an error only
  // if fewer than k shards were found.
  Task<Result<std::vector<Receipt>>> find_stripe(ChunkId chunk);

 private:
  Task<Result<net::FoundShards>> shards_on(NodeId node, ChunkId chunk);
  Task<Status> ask(NodeId node, ChunkId chunk, std::vector<Receipt>& shards, Status& trouble);

  Env& env_;
  dht::Membership& membership_;
  Placement& placement_;
  ChunkService& own_;
};

}  // namespace vnetfs::node
