// Serves the node's chunk store to clients and other nodes.
#pragma once

#include <functional>

#include "base/env.h"
#include "net/dispatcher.h"
#include "node/model/access/chunk_tokens.h"
#include "node/model/protocol/kill_points.h"
#include "node/model/schema/receipt.h"
#include "node/server/disks/chunk_store.h"
#include "node/server/throttle/copy_throttle.h"

namespace vnetfs::node {

// What decides about the access of clients.
struct ChunkAccess {
  // Verifies their tokens, and issues those for what manifest nodes name. If not set, only members and administrators
  // read chunks.
  const ChunkTokenSealer* tokens = nullptr;
  // Whether files that were stored with this access key need the chunk. If not set, none do.
  std::function<Task<Result<bool>>(ChunkId, std::string access_key, Duration timeout)> used_by;

  ChunkAccess() {}
};

// Reads and writes the node's copies, and issues receipts for them. Clients read with tokens. A client that may not
// read everything does not learn which chunks exist: it sends the bytes of a chunk, unless its own access key has
// stored it.
class ChunkService {
 public:
  // The arguments must outlive all handlers.
  ChunkService(Env& env, NodeId self, ChunkStore& store, const ReceiptSealer& sealer,
               ChunkAccess access = ChunkAccess())
      : env_(env), self_(self), store_(store), sealer_(sealer), access_(std::move(access)), throttle_(env) {}

  // `matches`: the bytes have been verified against the chunk id.
  Task<Result<Receipt>> put(ChunkId chunk, Buffer stored, std::uint16_t form, bool& existed, bool matches = false);
  Task<Result<Receipt>> touch(ChunkId chunk);
  // Like put(), but verifies the bytes against the chunk id, and the receipt does not tell whether the chunk existed.
  Task<Result<Receipt>> put_checked(ChunkId chunk, Buffer stored, std::uint16_t form);
  Task<Result<std::vector<Receipt>>> sync(std::vector<Receipt> staged);

  // Reads a chunk for replication to another node, throttled while clients are active. `busy` when too many such reads
  // are waiting.
  Task<Result<Chunk>> get_to_copy(ChunkId chunk);

  // While it returns true, new chunks of clients are refused with `busy` and go to other nodes.
  std::function<bool()> drains;

  // Called for each durable receipt: the copy is about to be recorded.
  std::function<void(const ChunkId&)> on_durable;

  const ChunkAccess& access() const { return access_; }
  CopyThrottle& throttle() { return throttle_; }
  const ChunkStore& store() const { return store_; }
  Env& env() { return env_; }

  // PutChunk, TouchChunk, SyncChunks, EraseChunk and ReadChunk.
  void serve(net::Dispatcher& dispatcher);

 private:
  Receipt receipt(const ChunkId& chunk, const PutResult& result) const;

  Env& env_;
  const NodeId self_;
  ChunkStore& store_;
  const ReceiptSealer& sealer_;
  const ChunkAccess access_;
  CopyThrottle throttle_;
};

}  // namespace vnetfs::node
