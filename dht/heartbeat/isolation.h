// Whether a node may be cut off from the others: then its reports of their deaths are not to be believed.
#pragma once

#include <map>
#include <vector>

#include "dht/heartbeat/member_monitor.h"
#include "dht/members/member_directory.h"

namespace vnetfs::dht {

// Isolation of this node, and of members that were dead until recently.
class Isolation {
 public:
  Isolation(MemberDirectory& directory, const NodeId& self) : directory_(directory), self_(self) {}

  // This node reached another one. Members that were marked as unreachable are checked again, with probes.
  // A node on the same machine proves nothing about the network.
  void contacted(const NodeId& other, Instant now);
  // The monitored member is silent. Is this node isolated, rather than the member dead? It is if it reaches no
  // other node.
  bool suspected(const MemberMonitor& silent) const;
  // Marks the member as dead for this node only, until it reaches any node.
  void mark_unreachable(const NodeId& id);

  // The member was dead and is alive again.
  void member_returned(const NodeId& id, Instant now) { returned_[id] = now; }
  // It may have been isolated, possibly with others, and may take all other members for dead.
  bool was_isolated(const NodeId& id, Instant now) const;
  void forget_old(Instant now);

 private:
  MemberDirectory& directory_;
  const NodeId self_;
  std::vector<NodeId> unreachable_;
  Instant reached_at_;  // when this node last reached another machine
  std::map<NodeId, Instant> returned_;
};

}  // namespace vnetfs::dht
