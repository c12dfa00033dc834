#include "node/server/quotas/known_leaders.h"

namespace vnetfs::node {

std::optional<NodeId> KnownLeaders::leader_of(const Id& partition_key) const {
  if (table_.partitions() == 0) return std::nullopt;
  const net::PartitionLocation* location = table_.find(dht::partition_of(partition_key, table_.partitions()));
  if (location == nullptr) return std::nullopt;
  return location->leader;
}

std::optional<NodeId> KnownLeaders::other_leader(dht::PartitionNumber partition) const {
  const net::PartitionLocation* location = table_.find(partition);
  return location != nullptr && location->leader != membership_.id() ? location->leader : std::nullopt;
}

Task<Result<net::CountUsageResponse>> KnownLeaders::ask(NodeId leader, net::CountUsageRequest request,
                                                        Duration timeout) {
  const auto member = membership_.directory().find(leader);
  if (!member || member->health == dht::Health::dead) co_return Code::unreachable;
  const net::Target target(leader, member->address);
  const net::CallOptions options(timeout);
  auto reply = co_await membership_.peers().call<net::CountUsage>(target, std::move(request), options);
  if (!reply.ok()) co_return reply.error();
  co_return std::move(reply->response);
}

}  // namespace vnetfs::node
