#include "node/server/scan/placement.h"

#include <algorithm>

namespace vnetfs::node {

std::vector<NodeId> MemberPlacement::owners(const ChunkId& chunk, std::size_t count) {
  return view_.ring().owners(chunk, std::min(count, dht::kOwnersMax));
}

HolderState MemberPlacement::health(const NodeId& node) const {
  // An unknown node may be a new member that this node has not heard of yet.
  if (!directory_.knows(node)) return HolderState::unavailable;
  const dht::MembershipState state = directory_.membership_state(node);
  if (state == dht::MembershipState::left) return HolderState::left;
  if (state == dht::MembershipState::evicted) return HolderState::gone;
  if (directory_.lost(node)) return HolderState::lost;
  return directory_.health(node) == dht::Health::dead ? HolderState::unavailable : HolderState::available;
}

std::size_t MemberPlacement::zone(const NodeId& node) const {
  if (std::exchange(zones_at_, directory_.placement_changes()) != directory_.placement_changes()) {
    std::map<std::string, std::size_t> numbers;
    directory_.for_each([&](const dht::Member& member) {
      zones_[member.id] = numbers.emplace(member.location.zone, numbers.size()).first->second;
    });
  }
  const auto known = zones_.find(node);
  return known == zones_.end() ? 0 : known->second;
}

MemberPlacement::Dead MemberPlacement::dead() const {
  refresh();
  Dead dead;
  const Instant now = clock_.now();
  for (std::size_t index = 0; index < dead_since_.size(); ++index) {
    if (!dead_since_[index] || !dht::is_member(directory_.state_at(index))) continue;
    Instant since = *dead_since_[index];
    if (const auto told = reported_dead_since_ ? reported_dead_since_(directory_.id_at(index)) : std::nullopt)
      since = std::min(since, *told);
    ++(now - since < kRecentDeath ? dead.recent : dead.long_since);
  }
  return dead;
}

// Of all changes that members report about themselves (restarts, suspicions, addresses), only deaths affect placement.
void MemberPlacement::refresh() const {
  bool changed = placed_ != directory_.placement_changes();
  if (!changed && heard_ == directory_.changes()) return;
  heard_ = directory_.changes();
  placed_ = directory_.placement_changes();
  dead_since_.resize(directory_.size());
  for (std::size_t index = 0; index < dead_since_.size(); ++index) {
    bool dead = directory_.health_at(index) == dht::Health::dead;
    if (dead == dead_since_[index].has_value()) continue;
    changed = true;
    dead_since_[index].reset();
    if (dead) dead_since_[index] = clock_.now();
  }
  if (changed) ++changes_;
}

std::uint64_t MemberPlacement::changes() const {
  refresh();
  return changes_ + full_.changes();
}

}  // namespace vnetfs::node
