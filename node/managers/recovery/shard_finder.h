// Finds the shards of a chunk, and its damaged copies, when its record does not name them any more.
#pragma once

#include "dht/cluster/membership.h"
#include "node/model/protocol/chunk_messages.h"
#include "node/model/schema/combine_blocks.h"
#include "node/server/scan/placement.h"
#include "node/server/service/chunk_service.h"

namespace vnetfs::node {

// Returns the receipts whose layout has the most different shards beyond k. Earlier conversions may have left others.
std::vector<Receipt> best_stripe(std::vector<Receipt> shards);

class ShardFinder {
 public:
  // The arguments must outlive it.
  ShardFinder(Env& env, dht::Membership& membership, Placement& placement, ChunkService& own)
      : env_(env), membership_(membership), placement_(placement), own_(own) {}
  // Handles FindShards and ReadRemains.
  void serve(net::Dispatcher& dispatcher);

  // The best stripe on the available members; it may be incomplete or empty. The failure of a member is an error only
  // if fewer than k shards were found.
  Task<Result<std::vector<Receipt>>> find_stripe(ChunkId chunk);

  struct FoundRemains {
    std::vector<Remains> values;
    bool all_asked = true;  // no member is down
    Status trouble;         // of a member that was asked
  };
  // Reads all that the members have of the chunk, however damaged.
  Task<Result<FoundRemains>> find_remains(ChunkId chunk);

 private:
  Task<Result<net::FoundShards>> shards_on(NodeId node, ChunkId chunk);
  Task<Status> ask(NodeId node, ChunkId chunk, std::vector<Receipt>& shards, Status& trouble);
  Task<Result<Remains>> remains_on(dht::Member member, ChunkId chunk, std::uint32_t skip);
  Task<Status> collect_remains(dht::Member member, ChunkId chunk, FoundRemains& found);

  Env& env_;
  dht::Membership& membership_;
  Placement& placement_;
  ChunkService& own_;
};

}  // namespace vnetfs::node
