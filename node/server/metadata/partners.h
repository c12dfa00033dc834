// Nodes that share a Raft group with this one. An update costs time for the members of one group only: when a node
// joins or is lost, hundreds of groups change at once.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "base/decrease.h"
#include "base/id.h"
#include "dht/groups/host.h"

namespace vnetfs::node {

class Partners {
 public:
  // Sets the members of a group; none when this node has left it. Returns true when the set of partners changes.
  bool note(dht::groups::GroupId group, std::vector<NodeId> members) {
    bool news = false;
    std::vector<NodeId> known = std::exchange(members_[group], members);
    if (members.empty()) members_.erase(group);
    for (const NodeId& node : members) news |= shared_[node]++ == 0;
    for (const NodeId& node : known) {
      auto shared = shared_.find(node);
      if (decrease(shared->second) > 0) continue;
      shared_.erase(shared);
      news = true;
    }
    return news;
  }
  std::vector<NodeId> all() const {
    std::vector<NodeId> nodes;
    for (const auto& [node, groups] : shared_) nodes.push_back(node);
    return nodes;
  }

 private:
  std::map<dht::groups::GroupId, std::vector<NodeId>> members_;
  std::map<NodeId, std::size_t> shared_;  // number of shared groups
};

}  // namespace vnetfs::node
