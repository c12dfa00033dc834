// Coding on arrival: sends a chunk once, to a member that puts its shards on the owners.
#pragma once

#include "base/env.h"
#include "node/model/protocol/chunk_holders.h"

namespace vnetfs::node {

struct SendOptions;
struct SendStats;

class StripeSender {
 public:
  // The arguments must outlive it.
  StripeSender(Env& env, ChunkHolders& holders, const SendOptions& options, SendStats& stats)
      : env_(env), holders_(holders), options_(options), stats_(stats) {}

  // The receipts of all staged shards; none if the chunk must be stored as copies. Fails only when cancelled.
  Task<Result<std::vector<Receipt>>> stage(ChunkId chunk, Buffer stored);
  // After a failure: all uploads of this client store copies for a while, so that they are not delayed in the same way.
  void pause();

 private:
  // Empty if the owners cannot take a stripe that is as safe as required.
  std::vector<NodeId> targets(const ChunkId& chunk);
  Task<Result<net::EncodedChunk>> find_or_send(NodeId encoder, net::EncodeChunkRequest request, Buffer stored);
  Task<Result<net::EncodedChunk>> ask(NodeId node, net::EncodeChunkRequest request, Buffer stored);
  Task<Result<net::EncodedChunk>> unless_stalled(NodeId encoder, Task<Result<net::EncodedChunk>> work);

  Env& env_;
  ChunkHolders& holders_;
  const SendOptions& options_;
  SendStats& stats_;
  Instant progress_;  // when a stripe was last staged
};

}  // namespace vnetfs::node
