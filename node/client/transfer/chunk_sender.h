// Sends chunks to their owners and makes them durable there, in batches.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "base/env.h"
#include "base/semaphore.h"
#include "base/task_group.h"
#include "chunker/pack.h"
#include "dht/ring/spread.h"
#include "node/client/transfer/stripe_sender.h"
#include "node/model/protocol/chunk_holders.h"
#include "node/model/protocol/metadata_client.h"
#include "node/model/schema/redundancy.h"

namespace vnetfs::node {

struct SendOptions {
  std::size_t copies = 3;
  chunker::CodePolicy code;  // for large chunks, while all their owners respond
  std::string storage_class;
  Redundancy required{2, 1};
  Duration put_timeout = seconds(20);
  // When an owner takes longer, a substitute is tried as well.
  Duration slow_after = seconds(2);
  Duration sync_timeout = seconds(30);
  // How long to retry while too few owners are reachable, or all are busy.
  Duration retry_for = seconds(10);
  // How many nodes after the owners in the ring's order may be used as substitutes.
  std::size_t substitutes = 4;
  // Chunks of at least this size are only sent after asking whether the node has them. Smaller ones are sent at once,
  // which takes no longer than asking.
  std::size_t probe_from = 64 * kKiB;
  bool sync_each = false;  // holders sync each copy when they get it, instead of once for a batch
  bool relays = false;     // a chunk is sent to one owner, which passes it on, even if the link is fast

  SendOptions() {}
  // These options, with the code and the numbers of copies of an upload.
  SendOptions for_upload(const OpenedUpload& upload) const;
  std::size_t shards() const { return std::size_t(code.data) + code.parity; }
};

// A chunk being sent. Keeps the bytes until it is recorded.
struct PendingChunk {
  ChunkId chunk;
  std::uint16_t form = 0;
  Buffer stored;
  std::vector<Receipt> staged;
  std::vector<Receipt> durable;
  bool coded = false;               // the receipts are those of shards
  bool staged_in_one_zone = false;  // no other zone took a copy

  std::size_t copies() const { return staged.size() + durable.size(); }
};

// A shard counts as a copy.
struct SendStats {
  std::uint64_t bytes_sent = 0, copies_sent = 0, copies_found = 0, substituted = 0;
};

class ChunkSender {
 public:
  ChunkSender(Env& env, ChunkHolders& holders, SendOptions options) : env_(env), holders_(holders), options_(options) {}

  // Stages the chunk as shards, or else on `copies` nodes, or at least as `required`. `too_few_nodes` when that fails
  // until `retry_for` is over. All copies are in one zone only if no candidate in another zone takes one within twice
  // `slow_after`.
  Task<Status> stage(PendingChunk& pending);
  // Makes all copies durable, with one sync per node. Copies that were lost by a restart are staged and synced again.
  // A chunk that has lost a shard gets copies instead.
  Task<Status> make_durable(std::vector<std::unique_ptr<PendingChunk>>& pending_chunks);
  // Gives up all shards, and makes copies of their chunks durable.
  Task<Status> replace_stripes(std::vector<std::unique_ptr<PendingChunk>>& pending_chunks);
  std::size_t window(std::size_t max) { return holders_.window(net::Direction::send, max); }
  const SendStats& stats() const { return stats_; }

 private:
  struct Race;
  // Sends the chunk to one node, which passes it on to the owners.
  Task<Status> stage_through(NodeId entry, PendingChunk& pending, std::vector<NodeId> owners);
  // Does that if the options say so, or the link is slow. Fails only when cancelled.
  Task<Status> relay(PendingChunk& pending);
  Task<Status> stage_copies(PendingChunk& pending);
  // Stages copies of the coded chunks that lack a durable shard. Returns whether there were any.
  Task<Result<bool>> replace_incomplete(std::vector<std::unique_ptr<PendingChunk>>& pending_chunks);
  dht::Spread spread(const PendingChunk& pending);
  bool enough(const PendingChunk& pending);
  // If the number of copies suffices, but not their spread: whether another machine, disk or zone needs one; else null.
  dht::Spread::Level too_narrow(const PendingChunk& pending);
  bool is_elsewhere(const PendingChunk& pending, const NodeId& node, dht::Spread::Level level);
  // Sends the chunk to owners that do not have it, until enough have it. Fails only when cancelled.
  Task<Status> ask_owners(Race& race);
  Task<void> send_to(Race& race, NodeId node);
  Task<Result<Receipt>> send_one(NodeId node, const PendingChunk& pending);
  Task<void> sync_round(std::vector<std::unique_ptr<PendingChunk>>& pending_chunks);
  Task<void> sync_node(NodeId node, std::vector<Receipt> staged, std::vector<Receipt>& durable);

  Env& env_;
  ChunkHolders& holders_;
  const SendOptions options_;
  SendStats stats_;
  Semaphore in_flight_{env_.loop(), SIZE_MAX};  // bytes of the chunks that are being staged
  StripeSender stripes_{env_, holders_, options_, stats_};
};

}  // namespace vnetfs::node
