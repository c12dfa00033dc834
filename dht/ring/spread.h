// How the copies of one chunk, or the replicas of one partition, are spread over failure domains.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <span>
#include <utility>
#include <vector>

#include "net/messages/location.h"

namespace vnetfs::dht {

class Spread {
 public:
  using Domains = net::FailureDomains;
  using Level = std::uint64_t Domains::*;
  static constexpr Level kZone = &Domains::zone, kMachine = &Domains::machine, kDisk = &Domains::disk;

  void add(const Domains& copy) { copies_.push_back(copy); }
  std::size_t size() const { return copies_.size(); }
  // The number of zones, machines or disks with a copy.
  std::size_t distinct(Level level) const;
  // The number of copies in the zone, on the machine or on the disk of a node.
  std::size_t beside(const Domains& node, Level level) const {
    return static_cast<std::size_t>(std::ranges::count(copies_, node.*level, level));
  }
  // The largest number of copies in one domain.
  std::size_t most(Level level) const;
  // The fewest domains that have `copies` copies together; all, if there are fewer copies.
  std::size_t fewest_with(std::size_t copies, Level level) const;
  // The next copy belongs where this is lowest. The ring follows the same rule.
  std::pair<std::size_t, std::size_t> crowding(const Domains& node) const {
    return {beside(node, kMachine), beside(node, kZone)};
  }

 private:
  std::vector<Domains> copies_;
};

// Restores the spread of the first `count` owners after others were removed from a list, and otherwise keeps its order.
// `view.domains()` tells where a node is.
template <class View>
void spread_first(std::span<NodeId> nodes, std::size_t count, View& view) {
  Spread chosen;
  auto crowding = [&](const NodeId& node) { return chosen.crowding(view.domains(node)); };
  for (auto next = nodes.begin(); next != nodes.end() && chosen.size() < count; ++next) {
    const auto best = std::ranges::min_element(next, nodes.end(), {}, crowding);
    std::rotate(next, best, best + 1);
    chosen.add(view.domains(*next));
  }
}

// `node_of` yields the node of an element.
template <class Copies, class View, class NodeOf = std::identity>
Spread spread_of(const Copies& copies, View& view, NodeOf node_of = {}) {
  Spread spread;
  for (const auto& copy : copies) spread.add(view.domains(std::invoke(node_of, copy)));
  return spread;
}

}  // namespace vnetfs::dht
