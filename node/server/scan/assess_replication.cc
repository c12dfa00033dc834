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

// The largest failure that another copy can guard against.
dht::Spread::Level largest_domain(Placement& placement) {
  return placement.machines() > 1 ? dht::Spread::kMachine : dht::Spread::kDisk;
}

// Returns the owners, and their substitutes in `substitutes`. A full node is no owner of chunks that it does not have.
std::vector<NodeId> owners_with_space(const ChunkId& chunk, const ChunkRecord& record, std::size_t wanted,
                                      Placement& placement, std::vector<NodeId>& substitutes) {
  std::vector<NodeId> nodes = placement.owners(chunk, wanted + kSubstitutes);
  auto cannot = [&](const NodeId& node) { return placement.full(node) && holder_of(record, node) == nullptr; };
  if (std::ranges::any_of(nodes, cannot)) {
    nodes = placement.owners(chunk, dht::kOwnersMax);
    std::erase_if(nodes, cannot);
    dht::spread_first(nodes, wanted, placement);
    // A second copy on another machine does not replace the one that a full machine should have.
    const std::size_t machines = dht::spread_of(nodes, placement).distinct(dht::Spread::kMachine);
    if (machines < placement.machines()) wanted = std::min(wanted, machines);
  }
  wanted = std::min(wanted, nodes.size());
  substitutes.assign(nodes.begin() + static_cast<std::ptrdiff_t>(wanted), nodes.end());
  nodes.resize(wanted);
  return nodes;
}

}  // namespace

bool protects(const dht::Spread& copies, const net::FailureDomains& node, Placement& placement) {
  const dht::Spread::Level level = largest_domain(placement);
  return copies.distinct(level) < kSafeCopies && copies.beside(node, level) == 0;
}

ReplicationAssessment assess_replication(const ChunkId& chunk, const ChunkRecord& record, Placement& placement) {
  ReplicationAssessment need;
  // Shards of an erasure-coded chunk differ, so they cannot replace each other.
  if (record.code.coded()) return need;
  need.wanted = std::min<std::size_t>(record.replicas, placement.size());
  std::vector<NodeId> substitutes;
  const std::vector<NodeId> owners = owners_with_space(chunk, record, need.wanted, placement, substitutes);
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
  dht::Spread copies = dht::spread_of(need.good, placement);
  need.endangered = copies.distinct(largest_domain(placement)) < std::min(kSafeCopies, need.wanted);

  std::size_t in_place = 0;
  for (const NodeId& owner : owners) {
    if (among(need.good, owner)) {
      ++in_place;
    } else if (placement.health(owner) == HolderState::available) {
      need.add.push_back(owner);
      copies.add(placement.domains(owner));
    }
  }
  for (const NodeId& node : substitutes) {
    if (!need.endangered) break;
    if (placement.health(node) != HolderState::available || !protects(copies, placement.domains(node), placement))
      continue;
    need.add.push_back(node);
    copies.add(placement.domains(node));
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
