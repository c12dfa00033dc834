#include "node/server/metadata/neighbours.h"

#include <algorithm>
#include <utility>

#include "dht/partition/key_space.h"

namespace vnetfs::node {

using dht::groups::NodeAvailability;

NodeAvailability Neighbours::state(const NodeId& node) const {
  dht::MembershipState state = directory_.membership_state(node);
  if (!dht::is_member(state)) return NodeAvailability::gone;
  if (!directory_.works(node) || directory_.lost(node)) return NodeAvailability::unavailable;
  return state == dht::MembershipState::draining ? NodeAvailability::draining : NodeAvailability::available;
}

std::vector<NodeId> Neighbours::owners(dht::groups::GroupId group, std::size_t count) const {
  if (std::exchange(owners_at_, directory_.placement_changes()) != directory_.placement_changes()) owners_.clear();
  auto [known, fresh] = owners_.try_emplace({group, count});
  if (fresh) known->second = members_.ring().metadata_owners(dht::partition_id(group, partitions_), count);
  return known->second;
}

std::vector<NodeId> Neighbours::nearest(dht::groups::GroupId group, std::size_t count) const {
  const Id target = dht::partition_id(group, partitions_);
  std::vector<NodeId> nodes;
  for (std::size_t index = 0; index < directory_.size(); ++index)
    if (dht::is_member(directory_.state_at(index)) && directory_.health_at(index) != dht::Health::dead)
      nodes.push_back(directory_.id_at(index));
  auto nearer = [&target](const NodeId& a, const NodeId& b) { return closer(target, a, b); };
  std::size_t wanted = std::min(count, nodes.size());
  std::partial_sort(nodes.begin(), nodes.begin() + static_cast<std::ptrdiff_t>(wanted), nodes.end(), nearer);
  nodes.resize(wanted);
  return nodes;
}

}  // namespace vnetfs::node
