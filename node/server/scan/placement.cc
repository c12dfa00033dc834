#include "node/server/scan/placement.h"

#include <algorithm>

namespace vnetfs::node {

std::vector<NodeId> MemberPlacement::owners(const ChunkId& chunk, std::size_t count) {
  return view_.ring().owners(chunk, std::min(count, dht::kOwnersMax));
}

std::vector<NodeId> MemberPlacement::owners_in(const std::string& disk_class, const ChunkId& chunk, std::size_t count) {
  return ring().owners_in(disk_class, chunk, std::min(count, dht::kOwnersMax));
}

TierState MemberPlacement::tier(const std::string& name) const {
  const auto known = tiers_.find(name);
  return known == tiers_.end() ? TierState::unknown : known->second;
}

bool MemberPlacement::full(const NodeId& node) const {
  const auto known = std::ranges::lower_bound(ring().nodes(), node, {}, &dht::RingNode::id);
  return full_.full(node) || (known != ring().nodes().end() && known->id == node && known->location.read_only);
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

MemberPlacement::Census MemberPlacement::census() const {
  refresh();
  auto lives = [this](std::size_t index) { return !dead_since_[index]; };
  auto died_recently = [this, now = clock_.now()](std::size_t index) {
    // A planned absence is no sign of a network fault.
    if (directory_.in_maintenance(directory_.id_at(index))) return false;
    Instant since = *dead_since_[index];
    if (const auto told = reported_dead_since_ ? reported_dead_since_(directory_.id_at(index)) : std::nullopt)
      since = std::min(since, *told);
    return now - since < kRecentDeath;
  };
  Census census;
  for (const auto& [machine, nodes] : machines_) {
    const bool alive = std::ranges::any_of(nodes, lives), silent = !alive && std::ranges::any_of(nodes, died_recently);
    census.machines += alive || silent;
    census.silent += silent;
  }
  return census;
}

// Of all changes that members report about themselves (restarts, suspicions, addresses), only deaths affect placement.
void MemberPlacement::refresh() const {
  bool changed = placed_ != directory_.placement_changes();
  if (!changed && heard_ == directory_.changes()) return;
  heard_ = directory_.changes();
  placed_ = directory_.placement_changes();
  dead_since_.resize(directory_.size());
  machines_.clear();
  for (std::size_t index = 0; index < dead_since_.size(); ++index) {
    if (dht::is_member(directory_.state_at(index)))
      machines_[domains(directory_.id_at(index)).machine].push_back(index);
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
