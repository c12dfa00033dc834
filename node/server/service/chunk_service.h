// Serves the node's chunk store to clients and other nodes.
#pragma once

#include <functional>

#include "base/env.h"
#include "base/metrics.h"
#include "net/dispatcher.h"
#include "node/model/access/chunk_tokens.h"
#include "node/model/protocol/chunk_messages.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/model/protocol/kill_points.h"
#include "node/model/schema/receipt.h"
#include "node/server/disks/chunk_store.h"
#include "node/server/references/tenant_space.h"
#include "node/server/service/response_memory.h"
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

  // `matches`: the bytes have been verified against the chunk id. For a shard, `exists` if one of this form with other
  // bytes is here.
  Task<Result<Receipt>> put(ChunkId chunk, Buffer stored, std::uint16_t form, bool& existed, bool matches = false);
  Task<Result<Receipt>> touch(Id value);
  // `not_found` if the id is that of a shard.
  Task<Result<Receipt>> touch_copy(ChunkId chunk);
  Task<Result<Receipt>> touch_shard(ChunkId chunk, chunker::CodePolicy code);
  // The value id of a shard of this code that is here.
  std::optional<Id> find_shard(const ChunkId& chunk, chunker::CodePolicy code) const;
  // Whether the sender of the request may learn that the chunk exists.
  Task<bool> may_find(const net::RequestContext& context, ChunkId chunk);
  // Like put(), but the receipt does not tell whether the chunk existed. Verifies the bytes against the chunk id,
  // unless a gateway has `vouched` for them.
  Task<Result<Receipt>> put_checked(ChunkId chunk, Buffer stored, std::uint16_t form, bool vouched = false);
  Task<Result<std::vector<Receipt>>> sync(std::vector<Receipt> staged);
  Task<Result<Receipt>> sync_one(Receipt staged);

  // These two check the rights of the peer, or its token. The context needs no channel.
  Task<Result<net::PutChunkResponse>> receive(net::RequestContext context, net::PutChunkRequest request);
  Task<Result<net::Reply<net::ReadChunk>>> read(net::RequestContext context, net::ReadChunkRequest request);
  // Reads a chunk for replication to another node, throttled while clients are active. `busy` when too many such reads
  // are waiting.
  Task<Result<Chunk>> get_to_copy(ChunkId chunk);

  // See ChunkHolders::get_tiered().
  Task<Result<Chunk>> get_tiered(ChunkId chunk, std::uint64_t offset, std::uint64_t length);
  std::function<Task<Result<Chunk>>(ChunkId, std::uint64_t offset, std::uint64_t length)> read_tier;
  std::function<Instant()> tier_progress;  // when a transfer with a tier last advanced
  // Sends PutRelayedChunk.
  std::function<Task<Result<Receipt>>(NodeId, net::PutChunkRequest, Buffer, Duration timeout)> relay;
  // Charges the bandwidth of a tenant for the copies that this node relays.
  std::function<Task<Status>(const KeyIdentity&, std::size_t bytes)> admit_relayed;
  // While it returns an error, all new copies and shards are refused with that.
  std::function<Status()> takes_chunks = [] { return Status(); };

  // While it returns true, new chunks of clients are refused with `busy` and go to other nodes.
  std::function<bool()> drains;
  TenantSpace* tenant_space = &TenantSpace::unlimited();

  // Called with the value id of each durable receipt: the value is about to be recorded.
  std::function<void(const ChunkId&)> on_durable;

  const ChunkAccess& access() const { return access_; }
  CopyThrottle& throttle() { return throttle_; }
  ChunkStore& store() const { return store_; }
  Env& env() { return env_; }

  // PutChunk, PutRelayedChunk, TouchChunk, SyncChunks, EraseChunk and ReadChunk.
  void serve(net::Dispatcher& dispatcher);

 private:
  Receipt receipt(const Id& value, const PutResult& result, std::optional<chunker::StripeLayout> layout) const;
  Task<Result<Receipt>> put_shard(Id value, Buffer shard, ValueForm form, bool& existed);
  // `forgotten` unless the value that is here now is intact, and is what the receipt describes.
  Task<Status> check_successor(const Receipt& receipt);

  Env& env_;
  const NodeId self_;
  ChunkStore& store_;
  const ReceiptSealer& sealer_;
  const ChunkAccess access_;
  CopyThrottle throttle_;
  Counter& hashed_bytes_ = env_.metrics().counter("vortex_received_hashed_bytes_total",
                                                  "Bytes of new chunks that were verified against their ids");
  ResponseMemory responses_{env_.loop()};
};

}  // namespace vnetfs::node
