// Decides a leader's next change to the members of its group. A pure function.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "dht/raft/configuration.h"
#include "net/messages/location.h"

namespace vnetfs::dht::groups {

// Can the node hold replicas?
enum class NodeAvailability : std::uint8_t {
  available,    // alive and active
  unavailable,  // not alive, but may return; its replicas stay until other nodes are wanted in its place
  draining,     // alive; its replicas are to be moved away
  gone,         // left or evicted
};

struct GroupFacts {
  raft::Configuration configuration;  // committed, not joint
  raft::Replica self;                 // the leader
  std::vector<NodeId> wanted;         // the nodes that should hold the group, best first
  std::vector<raft::Replica> lost;    // members that have lost their data
  std::function<NodeAvailability(const NodeId&)> state;
  std::function<net::FailureDomains(const NodeId&)> domains = [](const NodeId& node) {
    return net::domains_of(node, {});
  };
  // Can the node write, as far as known, and so be elected?
  std::function<bool(const NodeId&)> may_lead;
  // Is the member's log almost up to date?
  std::function<bool(const raft::Replica&)> caught_up;
};

struct Step {
  enum class Kind : std::uint8_t { nothing, add_learner, change, transfer };
  Kind kind = Kind::nothing;
  NodeId node;                 // add_learner, transfer
  raft::Configuration target;  // change
};

// Returns the next step towards this state: exactly the wanted nodes are members; the largest odd number of them are
// voters, the others are learners.
//
// A learner gets a vote only when its log is almost up to date. A voter loses its vote only when another member can
// take its place, unless there are more voters than wanted or it has lost its data. A leader transfers its leadership
// before it loses its vote, if another voter can lead. No step on the way gives one machine a majority.
Step next_step(const GroupFacts& facts);

}  // namespace vnetfs::dht::groups
