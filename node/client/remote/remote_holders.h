// Access to chunk holders over the network.
#pragma once

#include "dht/ring/ring.h"
#include "net/peers.h"
#include "node/model/protocol/chunk_holders.h"
#include "node/model/protocol/chunk_messages.h"
#include "node/model/protocol/chunk_read_messages.h"

namespace vnetfs::node {

// The cluster as this client or member knows it.
class ClusterView {
 public:
  virtual ~ClusterView() = default;
  virtual const dht::Ring& ring() = 0;
  // The node's address; empty when unknown.
  virtual net::Target target(const NodeId& node) = 0;
  // Tries to learn the address of a node that may have joined a moment ago.
  virtual Task<void> discover(NodeId, Instant) { co_return; }
  // Nodes that are considered dead, or are impaired, are tried last.
  virtual bool dead(const NodeId& node) = 0;
  virtual bool declared_dead(const NodeId& node) { return dead(node); }
  virtual net::FailureDomains domains(const NodeId& node) { return net::domains_of(node, {}); }
  // The name of the node in messages to the user.
  virtual std::string name(const NodeId& node) { return node.short_hex(); }
  // The chunk tokens of a client with an access key; null for a member.
  virtual TokenCache* tokens() { return nullptr; }
  // The member to ask before a transfer, if the bandwidth of this client is limited.
  virtual const net::Target* pacer() { return nullptr; }
  // The node considers the token for this chunk expired.
  virtual void refused_token(const ChunkId&, const net::Target&) {}
};

class RemoteHolders final : public ChunkHolders {
 public:
  RemoteHolders(Env& env, net::Peers& peers, ClusterView& view) : env_(env), peers_(peers), view_(view) {}

  std::vector<NodeId> owners(const ChunkId& chunk, std::size_t count) override;
  std::vector<NodeId> targets(const std::string& storage_class, const ChunkId& chunk, std::size_t count) override;
  bool dead(const NodeId& node) override { return view_.dead(node); }
  bool declared_dead(const NodeId& node) override { return view_.declared_dead(node); }
  net::FailureDomains domains(const NodeId& node) override { return view_.domains(node); }
  std::string name(const NodeId& node) override { return view_.name(node); }
  bool takes_data(const NodeId& node) override;
  bool has_zones() override { return view_.ring().zones() > 1; }
  bool paced() override { return view_.pacer() != nullptr; }
  const net::LinkMeter* link() override { return &peers_.link_meter(); }
  bool distant() override { return peers_.all_distant(); }
  Task<void> connect_early(NodeId node) override;
  Instant last_progress(const NodeId& node) override { return peers_.last_progress(node); }
  Task<Status> await_bandwidth(std::size_t bytes) override;
  Task<Result<Receipt>> put(NodeId node, ChunkId chunk, std::uint16_t form, Buffer stored, Duration timeout) override;
  Task<Result<std::vector<Receipt>>> put_and_relay(NodeId node, net::PutChunkRequest request, Buffer stored,
                                                   Duration timeout) override;
  Task<Result<Receipt>> put_and_sync(NodeId node, ChunkId chunk, std::uint16_t form, Buffer stored,
                                     Duration timeout) override;
  Task<Result<Receipt>> touch(NodeId node, ChunkId chunk, Duration timeout) override;
  Task<Result<Receipt>> touch_shard(NodeId node, ChunkId chunk, chunker::CodePolicy code, Duration timeout) override;
  Task<Result<net::EncodedChunk>> encode(NodeId node, net::EncodeChunkRequest request, Buffer stored,
                                         Duration timeout) override;
  Task<Result<std::vector<Receipt>>> sync(NodeId node, std::vector<Receipt> staged, Duration timeout) override;
  Task<Result<HeldBytes>> get(NodeId node, ChunkId chunk, std::uint64_t offset, std::uint64_t length,
                              Duration timeout) override;
  Task<Result<HeldBytes>> get_shard(NodeId node, ChunkId chunk, ValueForm shard, std::uint64_t offset,
                                    std::uint64_t length, Duration timeout) override;
  Task<Result<HeldBytes>> get_tiered(NodeId node, ChunkId chunk, std::uint64_t offset, std::uint64_t length,
                                     Duration timeout) override;
  TokenCache* tokens() override { return view_.tokens(); }
  Task<Result<HeldBytes>> get_part(NodeId node, ByteVector layout, std::uint64_t offset, std::uint64_t length,
                                   Duration timeout) override;
  Task<Result<HeldBytes>> get_to_copy(NodeId node, ChunkId chunk, Duration timeout) override;
  // Only members may do these.
  Task<Result<Receipt>> put_relayed(NodeId node, net::PutChunkRequest request, Buffer stored, Duration timeout);
  Task<Status> erase(NodeId node, ChunkId chunk, CopyNumber up_to, Duration timeout);

 private:
  Task<Result<Receipt>> put(NodeId node, net::PutChunkRequest request, Buffer stored, Duration timeout);
  Task<Result<HeldBytes>> get(NodeId node, net::ReadChunkRequest request, Duration timeout);
  // Repeats the call while the node cannot check our access key, as during an election, or is too busy to sync.
  template <class Method>
  Task<Result<net::Reply<Method>>> call(NodeId node, typename Method::Request request, net::CallOptions options);

  Env& env_;
  net::Peers& peers_;
  ClusterView& view_;
};

}  // namespace vnetfs::node
