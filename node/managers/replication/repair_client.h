// RepairPort for other nodes, over the network, and for this node.
#pragma once

#include "net/peers.h"
#include "node/managers/replication/copier.h"
#include "node/managers/replication/repair_manager.h"
#include "node/server/service/member_holders.h"

namespace vnetfs::node {

class RepairClient final : public RepairPort {
 public:
  // The arguments must outlive it.
  RepairClient(NodeId self, Copier& own, net::Peers& peers, ClusterView& view, MemberHolders& holders,
               const ReceiptSealer& sealer)
      : self_(self), own_(own), peers_(peers), view_(view), holders_(holders), sealer_(sealer) {}

  Task<Result<net::CopyResult>> make(NodeId target, net::CopyChunkRequest request) override;
  Task<Result<net::EncodedChunk>> encode(NodeId holder, net::EncodeChunkRequest request) override;
  Task<Result<Receipt>> sync(Receipt staged) override;
  Task<Result<bool>> prove(NodeId node, ChunkId chunk, CopyNumber at_least, net::Fingerprint known) override;
  Task<Status> erase(NodeId node, ChunkId chunk, CopyNumber up_to) override;

 private:
  bool is_for(const Receipt& receipt, const NodeId& node, const Id& value) const;

  const NodeId self_;
  Copier& own_;
  net::Peers& peers_;
  ClusterView& view_;
  MemberHolders& holders_;
  const ReceiptSealer& sealer_;
};

}  // namespace vnetfs::node
