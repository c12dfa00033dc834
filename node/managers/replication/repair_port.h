// Creates, verifies and erases copies and shards on any node. Implemented over the network, and by tests.
#pragma once

#include "base/task.h"
#include "node/model/protocol/chunk_messages.h"

namespace vnetfs::node {

// The operations that repair needs on objects in tiers.
class TierPort {
 public:
  virtual ~TierPort() = default;
  // Gives the record a verified object in the tier of its class, and returns that.
  virtual Task<Result<TierObject>> upload(ChunkId chunk) = 0;
  // Reads the recorded object completely, and notes in the record whether it is intact.
  virtual Task<Result<bool>> verify(ChunkId chunk, TierObject object) = 0;
  // Searches all tiers for a chunk whose record is lost.
  virtual Task<Result<std::optional<TierObject>>> find(ChunkId chunk) = 0;
};

class RepairPort {
 public:
  virtual ~RepairPort() = default;
  // Has the target make a durable copy or shard.
  virtual Task<Result<net::CopyResult>> make(NodeId target, net::CopyChunkRequest request) = 0;
  // Has a holder encode its copy. Returns a receipt and a fingerprint for each target.
  virtual Task<Result<net::EncodedChunk>> encode(NodeId holder, net::EncodeChunkRequest request) = 0;
  virtual Task<Result<Receipt>> sync(Receipt staged) = 0;
  // Makes the node read the value completely. Returns whether it is intact and not older than `at_least`. `known`, if
  // set, is the fingerprint of another copy, or the one that a shard must have.
  virtual Task<Result<bool>> prove(NodeId node, Id value, CopyNumber at_least, net::Fingerprint known) = 0;
  virtual Task<Status> erase(NodeId node, Id value, CopyNumber up_to) = 0;

  // Null where there are no tiers.
  TierPort* tiers = nullptr;

  // Without sources, the target only verifies and renews the value that it has, which may be a shard.
  Task<Result<net::CopyResult>> copy(NodeId target, Id value, std::uint32_t size, std::vector<NodeId> sources,
                                     bool urgent) {
    return make(target, {value, size, std::move(sources), urgent});
  }
};

}  // namespace vnetfs::node
