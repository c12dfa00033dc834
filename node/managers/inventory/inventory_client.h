// InventoryPort for leaders on this node and on others, and the leader's message handlers.
#pragma once

#include "net/messages/repair.h"
#include "net/peers.h"
#include "node/client/remote/remote_holders.h"
#include "node/managers/inventory/inventory.h"
#include "node/managers/replication/repair_manager.h"

namespace vnetfs::node {

// The leader's part: handles CompareInventory and ReconcileCopies.
class InventoryServer {
 public:
  // The arguments must outlive it.
  InventoryServer(Env& env, const LedRecords& led, ChunkRecords& chunks, Placement& placement, RepairPort& port,
                  PartitionLeaders& leaders);
  void serve(net::Dispatcher& dispatcher);
  // Called when a node has lost a copy.
  std::function<void(const NodeId&, const ChunkId&)> on_gone;
  // Called for a chunk that may have only damaged copies or shards. May be empty.
  std::function<void(const ChunkId&)> on_unreadable;
  // While this returns true, orphaned copies are not dropped. May be empty.
  std::function<bool()> keeps_orphans;
  // Asks the members for the shards of a chunk that cannot be read. May be empty.
  std::function<Task<Result<std::vector<Receipt>>>(ChunkId)> find_stripe;

  Task<Result<net::CompareInventoryResponse>> compare(NodeId holder, net::CompareInventoryRequest request);
  Task<Result<net::ReconcileCopiesResponse>> process(NodeId holder, net::ReconcileCopiesRequest request);

 private:
  struct ReportedCopy {
    ChunkId chunk;
    CopyNumber number;
    ValueForm shard = 0;
    bool gone = false;  // otherwise orphaned
  };
  // Appends the copies to `open`, starting at a random one.
  Status take(std::vector<ReportedCopy>& open, const std::vector<net::CopyId>& names, bool gone);
  Task<Status> process_one(NodeId holder, ReportedCopy reported);
  Task<Result<ReportedCopy>> identify(ReportedCopy copy);
  Task<Status> process_orphan(NodeId holder, ReportedCopy copy);
  Task<Status> restore_stripe(ChunkId chunk);
  Task<Status> record_orphan(NodeId holder, ReportedCopy copy, std::uint32_t size);
  // The record with only the copies and shards that are available.
  ChunkRecord available_part(ChunkRecord record);
  // Whether the record names all copies that the chunk should have, or all shards.
  bool is_complete(const ChunkRecord& record);

  Env& env_;
  const LedRecords& led_;
  ChunkRecords& chunks_;
  Placement& placement_;
  RepairPort& port_;
  PartitionLeaders& leaders_;
};

class InventoryClient final : public InventoryPort {
 public:
  // The arguments must outlive it.
  InventoryClient(NodeId self, InventoryServer& own, net::Peers& peers, ClusterView& view, PartitionLeaders& leaders)
      : self_(self), own_(own), peers_(peers), view_(view), leaders_(leaders) {}

  std::uint32_t partitions() override { return leaders_.partitions(); }
  std::optional<NodeId> leader(dht::PartitionNumber partition) override { return leaders_.leader(partition); }
  Task<Status> find_leader(dht::PartitionNumber partition) override { return leaders_.find_leader(partition); }
  Task<Result<net::CompareInventoryResponse>> compare(NodeId leader, net::CompareInventoryRequest piece) override;
  Task<Status> report_copies(NodeId leader, std::vector<net::CopyId> gone, std::vector<net::CopyId> strays) override;

 private:
  const NodeId self_;
  InventoryServer& own_;
  net::Peers& peers_;
  ClusterView& view_;
  PartitionLeaders& leaders_;
};

}  // namespace vnetfs::node
