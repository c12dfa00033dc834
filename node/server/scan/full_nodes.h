// Nodes that have recently refused copies for lack of space. Other nodes receive these copies.
#pragma once

#include <map>
#include <vector>

#include "base/clock.h"
#include "base/id.h"

namespace vnetfs::node {

class FullNodes {
 public:
  // How long a node is considered full before it is asked again.
  static constexpr Duration kConsideredFullFor = std::chrono::minutes(1);

  // `clock` must outlive it.
  explicit FullNodes(const Clock& clock) : clock_(clock) {}
  void note(const NodeId& node) {
    changes_ += full(node) ? 0 : 1;
    until_[node] = clock_.now() + kConsideredFullFor;
  }
  bool full(const NodeId& node) const {
    auto known = until_.find(node);
    return known != until_.end() && clock_.now() < known->second;
  }
  std::vector<NodeId> all() const {
    std::vector<NodeId> all;
    for (const auto& [node, until] : until_)
      if (clock_.now() < until) all.push_back(node);
    return all;
  }
  // Increases when a node becomes full, and when it is no longer considered full.
  std::uint64_t changes() const {
    const Instant now = clock_.now();
    changes_ += std::erase_if(until_, [now](const auto& known) { return known.second <= now; });
    return changes_;
  }

 private:
  const Clock& clock_;
  mutable std::map<NodeId, Instant> until_;
  mutable std::uint64_t changes_ = 0;
};

}  // namespace vnetfs::node
