// The leaders of partitions according to this node's partition table.
#pragma once

#include "dht/cluster/membership.h"
#include "dht/records_client/partition_table.h"
#include "node/server/quotas/usage_counter.h"

namespace vnetfs::node {

class KnownLeaders final : public CountingLeaders {
 public:
  // The arguments must outlive it.
  KnownLeaders(dht::Membership& membership, const dht::PartitionTable& table)
      : membership_(membership), table_(table) {}

  std::optional<NodeId> leader_of(const Id& partition_key) const override;
  // Nothing if it is this node.
  std::optional<NodeId> other_leader(dht::PartitionNumber partition) const;
  bool is_self(const NodeId& node) const override { return node == membership_.id(); }
  Task<Result<net::CountUsageResponse>> ask(NodeId leader, net::CountUsageRequest request, Duration timeout) override;

 private:
  dht::Membership& membership_;
  const dht::PartitionTable& table_;
};

}  // namespace vnetfs::node
