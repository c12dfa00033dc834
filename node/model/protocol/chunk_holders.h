// Access to the nodes that hold chunks. Implemented over the network, and by tests.
#pragma once

#include <functional>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/task.h"
#include "base/time.h"
#include "net/call.h"
#include "net/link_meter.h"
#include "net/messages/location.h"
#include "node/model/protocol/chunk_messages.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/model/protocol/stripe_cache.h"
#include "node/model/protocol/token_cache.h"
#include "node/model/schema/receipt.h"

namespace vnetfs::node {

struct HeldBytes {
  Buffer bytes;
  std::uint32_t length = 0;  // of the whole copy
  std::uint16_t form = 0;    // of this copy, which may differ from other copies
  CopyNumber number;
};

// The node of this process, which a member or a gateway reaches without a connection.
struct OwnNode {
  NodeId id;  // zero in other programs, which have none of the functions
  // The caller has computed the id from the bytes; it is not verified again.
  std::function<Task<Result<net::EncodedChunk>>(net::EncodeChunkRequest, Buffer, Duration timeout)> encode;
  // Returns the voucher with which holders accept that id from a limited key.
  std::function<Id(const ChunkId&)> vouch;
  // These let a gateway use its own node. `unreachable` if the request must be sent over a connection.
  std::function<Task<Result<net::PutChunkResponse>>(net::PutChunkRequest, Buffer, Duration timeout)> put;
  std::function<Task<Result<net::Reply<net::ReadChunk>>>(net::ReadChunkRequest, Duration timeout)> read;
};

class ChunkHolders {
 public:
  virtual ~ChunkHolders() = default;
  // The chunk's owners by the ring, preferred ones first. Fewer than `count` when there are fewer nodes.
  virtual std::vector<NodeId> owners(const ChunkId& chunk, std::size_t count) = 0;
  // Where to store a chunk of this class, without read-only nodes. Nodes to which the class overflows may follow.
  virtual std::vector<NodeId> targets(const std::string&, const ChunkId& chunk, std::size_t count) {
    return owners(chunk, count);
  }
  // Whether the node is dead as far as the caller knows; it may have returned.
  virtual bool dead(const NodeId&) { return false; }
  // By the cluster, rather than by the caller's own failed requests.
  virtual bool declared_dead(const NodeId& node) { return dead(node); }
  // Whether the node is in the ring.
  virtual bool takes_data(const NodeId&) { return true; }
  // An unknown node is a machine of its own.
  virtual net::FailureDomains domains(const NodeId& node) { return net::domains_of(node, {}); }
  // The name of the node in messages to the user.
  virtual std::string name(const NodeId& node) { return node.short_hex(); }
  // Whether there are several.
  virtual bool has_zones() { return false; }
  // If the caller has a limited bandwidth, it waits for that before each transfer, so that holders do not seem slow.
  // Fails only with `cancelled`.
  virtual Task<Status> await_bandwidth(std::size_t bytes);
  virtual bool paced() { return false; }
  // Null if there is no network.
  virtual const net::LinkMeter* link() { return nullptr; }
  // When chunks last moved from or to this node. The timeouts below count from then.
  virtual Instant last_progress(const NodeId&) { return Instant(); }
  // Whether all nodes are far away.
  virtual bool distant() { return false; }
  // Whether a second hop costs less than sending a chunk across the link again.
  bool slow(net::Direction direction);
  // On a slow link with a long round trip, TCP takes many seconds to hand the share of one connection to another. So
  // transfers keep to one connection there.
  bool single_stream(net::Direction direction) { return distant() && slow(direction); }
  // The node to which a chunk is sent that it passes on to its owners: the first owner, or that of the single stream.
  NodeId entry_for(const NodeId& first_owner);
  // Lets the single stream move to another node.
  void entry_failed(const NodeId& node);
  // Puts the node of the single stream first, if it is among these sources.
  void prefer_stream(std::span<NodeId> sources);
  // Begins to make the connection for chunks, so that this overlaps with other round trips.
  virtual Task<void> connect_early(NodeId node);
  // The bytes that a transfer should have in flight, at most `max`.
  std::size_t window(net::Direction direction, std::size_t max);
  // When a request has waited for the node for `delay`. The time that it waits for the link does not count, since
  // another node would not help then.
  Instant late_at(const NodeId& node, Instant begun, Duration delay);

  // Receipts for staged copies. touch() fails with `not_found` when the node does not have the bytes; they must be put
  // then.
  virtual Task<Result<Receipt>> put(NodeId node, ChunkId chunk, std::uint16_t form, Buffer stored,
                                    Duration timeout) = 0;
  virtual Task<Result<Receipt>> touch(NodeId node, ChunkId chunk, Duration timeout) = 0;
  // Like put(), but the copy may be durable already, which saves a round trip.
  virtual Task<Result<Receipt>> put_and_sync(NodeId node, ChunkId chunk, std::uint16_t form, Buffer stored,
                                             Duration timeout) {
    return put(node, chunk, form, std::move(stored), timeout);
  }
  // For clients: the receipts of this node, and of any part of `request.relay_to`.
  virtual Task<Result<std::vector<Receipt>>> put_and_relay(NodeId node, net::PutChunkRequest request, Buffer stored,
                                                           Duration timeout);
  // For members: touches whichever shard of this code the node has.
  virtual Task<Result<Receipt>> touch_shard(NodeId node, ChunkId chunk, chunker::CodePolicy code, Duration timeout);
  // Has the node stage all shards of a chunk. If `stored` is empty, it encodes its own copy.
  virtual Task<Result<net::EncodedChunk>> encode(NodeId node, net::EncodeChunkRequest request, Buffer stored,
                                                 Duration timeout);
  // Makes staged copies durable and returns durable receipts. `forgotten` when the node has restarted since it issued
  // one of the receipts.
  virtual Task<Result<std::vector<Receipt>>> sync(NodeId node, std::vector<Receipt> staged, Duration timeout) = 0;
  // Reads a range of the stored form, truncated at its end.
  virtual Task<Result<HeldBytes>> get(NodeId node, ChunkId chunk, std::uint64_t offset, std::uint64_t length,
                                      Duration timeout) = 0;
  // The same for a shard, including its header, with the token of its chunk.
  virtual Task<Result<HeldBytes>> get_shard(NodeId node, ChunkId chunk, ValueForm shard, std::uint64_t offset,
                                            std::uint64_t length, Duration timeout);
  // The same from the chunk's tier, through any member. `not_found` if its record names no object.
  virtual Task<Result<HeldBytes>> get_tiered(NodeId node, ChunkId chunk, std::uint64_t offset, std::uint64_t length,
                                             Duration timeout);
  // The tokens that get() needs; null on members, which need none. Without a valid one, get() fails with `expired` or
  // `permission_denied`.
  virtual TokenCache* tokens() { return nullptr; }
  // For clients with tokens: has a member read a range of one extent of the file with this encoded FileLayout.
  virtual Task<Result<HeldBytes>> get_part(NodeId node, ByteVector layout, std::uint64_t offset, std::uint64_t length,
                                           Duration timeout);
  // Reads the whole copy for replication, with lower priority than the node's clients.
  virtual Task<Result<HeldBytes>> get_to_copy(NodeId node, ChunkId chunk, Duration timeout) = 0;

  StripeCache stripes;
  OwnNode own;
  Instant copies_until;  // after a failure, uploads do not code their chunks before this time

 private:
  NodeId entry_, source_;  // of the single streams; zero: none
};

// Has the holder verify its copy against the chunk id and make it durable.
Task<Result<Receipt>> prove(ChunkHolders& holders, NodeId node, ChunkId chunk, Duration timeout);

}  // namespace vnetfs::node
