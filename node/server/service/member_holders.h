// Access to chunk holders from a member: its own chunk store directly, other nodes over the network.
#pragma once

#include "node/client/remote/remote_holders.h"
#include "node/server/service/chunk_encoder.h"
#include "node/server/service/chunk_service.h"

namespace vnetfs::node {

class MemberHolders final : public ChunkHolders {
 public:
  // The arguments must outlive it.
  MemberHolders(NodeId self, ChunkStore& store, ChunkService& service, RemoteHolders& others);
  ChunkEncoder& encoder() { return encoder_; }

  std::vector<NodeId> owners(const ChunkId& chunk, std::size_t count) override { return others_.owners(chunk, count); }
  std::vector<NodeId> targets(const std::string& storage_class, const ChunkId& chunk, std::size_t count) override {
    return others_.targets(storage_class, chunk, count);
  }
  bool dead(const NodeId& node) override { return others_.dead(node); }
  net::FailureDomains domains(const NodeId& node) override { return others_.domains(node); }
  std::string name(const NodeId& node) override { return others_.name(node); }
  bool takes_data(const NodeId& node) override { return others_.takes_data(node); }
  bool has_zones() override { return others_.has_zones(); }
  const net::LinkMeter* link() override { return others_.link(); }
  bool distant() override { return others_.distant(); }
  Instant last_progress(const NodeId& node) override { return others_.last_progress(node); }
  Task<Result<Receipt>> put(NodeId node, ChunkId chunk, std::uint16_t form, Buffer stored, Duration timeout) override;
  Task<Result<Receipt>> put_and_sync(NodeId node, ChunkId chunk, std::uint16_t form, Buffer stored,
                                     Duration timeout) override;
  Task<Result<Receipt>> touch(NodeId node, ChunkId chunk, Duration timeout) override;
  Task<Result<Receipt>> touch_shard(NodeId node, ChunkId chunk, chunker::CodePolicy code, Duration timeout) override;
  Task<Result<net::EncodedChunk>> encode(NodeId node, net::EncodeChunkRequest request, Buffer stored,
                                         Duration timeout) override;
  Task<Result<std::vector<Receipt>>> sync(NodeId node, std::vector<Receipt> staged, Duration timeout) override;
  Task<Result<HeldBytes>> get(NodeId node, ChunkId chunk, std::uint64_t offset, std::uint64_t length,
                              Duration timeout) override;
  Task<Result<HeldBytes>> get_tiered(NodeId node, ChunkId chunk, std::uint64_t offset, std::uint64_t length,
                                     Duration timeout) override;
  Task<Result<HeldBytes>> get_to_copy(NodeId node, ChunkId chunk, Duration timeout) override;
  Task<Status> erase(NodeId node, ChunkId chunk, CopyNumber up_to, Duration timeout);

 private:
  const NodeId self_;
  ChunkStore& store_;
  ChunkService& service_;
  RemoteHolders& others_;
  ChunkEncoder encoder_;
};

}  // namespace vnetfs::node
