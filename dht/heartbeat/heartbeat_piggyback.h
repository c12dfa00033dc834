// Data of the Raft groups that heartbeats carry. Heartbeats run between nodes, not groups; with this, idle groups send
// no messages of their own.
#pragma once

#include <vector>

#include "net/messages/members.h"

namespace vnetfs::dht {

// A newer term of a group. Sent with every acknowledgement to a node that may still consider itself leader in an older
// term, until that node has stepped down.
using net::GroupTerm;
using net::LeadershipReport;

class HeartbeatPiggyback {
 public:
  virtual ~HeartbeatPiggyback() = default;
  // What to add to a heartbeat to this partner, and what a heartbeat contained.
  virtual LeadershipReport leaderships_for(const NodeId& partner) = 0;
  virtual void on_leaderships(const NodeId& from, const LeadershipReport& report) = 0;
  // What to add to an acknowledgement to this node, called when the acknowledgement is built. If the list does not fit,
  // the acknowledgement does not extend any lease.
  virtual std::vector<GroupTerm> newer_terms_for(const NodeId& leader) = 0;
  // What an acknowledgement contained; called before the acknowledgement extends any lease.
  virtual void on_newer_terms(const NodeId& from, const std::vector<GroupTerm>& groups) = 0;
};

}  // namespace vnetfs::dht
