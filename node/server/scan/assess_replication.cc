#include "node/server/scan/assess_replication.h"

#include <algorithm>
#include <map>

namespace vnetfs::node {

namespace {

// How many nodes after the owners in the ring's order may replace unavailable owners of an endangered chunk.
constexpr std::size_t kSubstitutes = 4;
// An endangered chunk gets this many copies immediately, without waiting for unavailable nodes.
constexpr std::size_t kSafeCopies = 2;

bool among(const std::vector<NodeId>& nodes, const NodeId& node) {
  return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
}

// Reorders the candidates so that the first `count` are in as many zones as possible, and otherwise keeps their order.
void spread_over_zones(std::vector<NodeId>& candidates, std::size_t count, const Placement& placement) {
  std::map<std::size_t, std::size_t> chosen;
  auto chosen_beside = [&](const NodeId& node) { return chosen[placement.zone(node)]; };
  for (auto next = candidates.begin(); next != candidates.end() && count > 0; ++next, --count) {
    const auto best = std::ranges::min_element(next, candidates.end(), {}, chosen_beside);
    std::rotate(next, best, best + 1);
    ++chosen[placement.zone(*next)];
  }
}

}  // namespace

ReplicationAssessment assess_replication(const ChunkId& chunk, const ChunkRecord& record, Placement& placement) {
  ReplicationAssessment need;
  // Shards of an erasure-coded chunk differ, so they cannot replace each other.
  if (record.code.coded()) return need;
  need.wanted = std::min<std::size_t>(record.replicas, placement.size());
  std::vector<NodeId> owners = placement.owners(chunk, need.wanted + kSubstitutes);
  // A full node is no owner of chunks that it does not have yet.
  auto cannot = [&](const NodeId& node) { return placement.full(node) && holder_of(record, node) == nullptr; };
  if (std::erase_if(owners, cannot) > 0) spread_over_zones(owners, need.wanted, placement);
  std::vector<NodeId> substitutes(owners.begin() + static_cast<std::ptrdiff_t>(std::min(need.wanted, owners.size())),
                                  owners.end());
  owners.resize(std::min(need.wanted, owners.size()));
  std::size_t held = 0;
  bool waiting = false;
  std::vector<NodeId> left;
  for (const Holder& holder : record.holders) {
    HolderState health = placement.health(holder.node);
    if (health == HolderState::available) need.good.push_back(holder.node);
    if (health == HolderState::gone) need.forget.push_back(holder.node);
    if (health == HolderState::left) left.push_back(holder.node);
    if (health != HolderState::gone) ++held;
    if (health == HolderState::unavailable) waiting = true;
  }
  auto forget = [&need](const NodeId& node) {
    if (!among(need.forget, node)) need.forget.push_back(node);
  };
  for (const Drop& drop : record.drops)
    if (placement.health(drop.node) >= HolderState::left && !among(left, drop.node)) forget(drop.node);
  // Until there are enough other copies, those of a node that left may be needed.
  if (need.wanted > 0 && !need.under()) std::ranges::for_each(left, forget);
  need.lost = held == 0;
  need.endangered = need.good.size() < std::min(kSafeCopies, need.wanted);

  std::size_t in_place = 0;
  for (const NodeId& owner : owners) {
    if (among(need.good, owner)) {
      ++in_place;
    } else if (placement.health(owner) == HolderState::available) {
      need.add.push_back(owner);
    }
  }
  for (const NodeId& node : substitutes) {
    if (!need.endangered || need.good.size() + need.add.size() >= kSafeCopies) break;
    if (!among(need.good, node) && placement.health(node) == HolderState::available) need.add.push_back(node);
  }
  // Without an available copy there is nothing to copy from.
  if (need.good.empty()) need.add.clear();
  // While an unavailable holder may return, no copies are dropped.
  bool complete = in_place >= need.wanted && need.wanted > 0 && !waiting;
  for (const NodeId& node : need.good) {
    if (among(owners, node)) continue;
    need.misplaced = true;
    if (complete) need.drop.push_back(node);
  }
  CHECK_MSG(need.drop.empty() || need.good.size() - need.drop.size() >= need.wanted,
            "copies that are needed would be dropped");
  need.misplaced = !need.under() && (need.misplaced || !need.add.empty());
  return need;
}

}  // namespace vnetfs::node
