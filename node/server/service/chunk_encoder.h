// Divides chunks into shards, and puts these on their nodes. Only members do that: a holder cannot verify a shard
// against the id of its chunk.
#pragma once

#include "base/semaphore.h"
#include "node/model/protocol/chunk_holders.h"
#include "node/server/service/chunk_service.h"

namespace vnetfs::node {

// Encoders cannot deadlock: they wait only for puts, which wait for no other node. Nor do their requests fill the
// connections that these puts need, since a member encodes its new chunks itself, and clients have separate limits.
class ChunkEncoder {
 public:
  // The arguments must outlive it.
  ChunkEncoder(ChunkStore& store, ChunkService& service, ChunkHolders& holders);
  // Handles EncodeChunk.
  void serve(net::Dispatcher& dispatcher);

  // Executes a member's request. `matches`: this process has computed the chunk id from `stored`.
  Task<Result<net::EncodedChunk>> encode(net::EncodeChunkRequest request, Buffer stored, bool matches = false);

 private:
  struct Lane {
    Semaphore requests;  // running or waiting; more are refused
    Semaphore memory;
  };
  Task<Result<net::EncodedChunk>> handle(net::RequestContext context, net::EncodeChunkRequest request);
  Status check_targets(const net::EncodeChunkRequest& request);
  Task<Result<net::EncodedChunk>> touch_stripe(const net::EncodeChunkRequest& request);
  Task<Result<net::EncodedChunk>> encode_own_copy(const net::EncodeChunkRequest& request, Lane& lane);
  Task<Result<std::vector<Buffer>>> make_shards(const net::EncodeChunkRequest& request, Buffer stored, bool matches);
  Task<Result<net::EncodedChunk>> distribute(const net::EncodeChunkRequest& request, std::vector<Buffer> shards);
  // Puts the shard on target `index`. If it is empty, touches the one that is there.
  Task<Status> stage(const net::EncodeChunkRequest& request, std::size_t index, Buffer shard, Receipt& receipt);

  Env& env_;
  ChunkStore& store_;
  ChunkService& service_;
  ChunkHolders& holders_;
  Lane arriving_, urgent_, background_;
  // Held by the only request that waits for the throttle, so that reads by other nodes do not queue behind all.
  Semaphore admission_;
};

}  // namespace vnetfs::node
