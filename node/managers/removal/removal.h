// Drains and evicts nodes, and cancels draining, unless data would be lost. README.md specifies the conditions.
#pragma once

#include "dht/cluster/decision_store.h"
#include "net/messages/admin.h"
#include "node/managers/removal/removal_check.h"

namespace vnetfs::node {

class NodeRemoval {
 public:
  // The arguments must outlive it.
  NodeRemoval(Env& env, dht::Membership& membership, dht::Records& records, RemovalCheck& own)
      : env_(env), membership_(membership), decisions_(env, records), own_(own) {}
  // Handles SetMembershipState, which requires administration rights.
  void serve(net::Dispatcher& dispatcher);

  // Fails with `busy` if the change is not possible yet: try again. Fails with `precondition_failed` if data would be
  // lost. Both errors say what depends on the node. `force` evicts it anyway, or drains it although fewer nodes remain
  // than copies are required.
  Task<Result<dht::Member>> set_membership_state(NodeId node, dht::MembershipState state, bool force, Duration timeout);

 private:
  // The combined responses of all members.
  struct Answers {
    net::CheckRemovalResponse sum;
    std::size_t uncovered = 0;  // partitions that no response covers
    std::string silent;         // why a member did not respond; empty if all did
    std::string missing() const;
  };
  Task<Answers> ask_all(net::CheckRemovalRequest request, Instant deadline);
  Task<void> ask(net::Target member, net::CheckRemovalRequest request, Duration answer_timeout, Answers& all);
  // Why a dead member may still record copies. Empty if it does not.
  std::string may_be_paused(const dht::Member& dead) const;

  Task<Status> may_set(dht::Member node, dht::MembershipState state, const dht::ClusterDecisions& all, bool force,
                       Instant deadline);
  Task<Status> may_drain(dht::Member node, const dht::ClusterDecisions& all, bool force, Instant deadline);
  Task<Status> may_evict(dht::Member node, const dht::ClusterDecisions& all, Instant deadline);
  // The number of other nodes that store data and respond.
  std::size_t remaining(const NodeId& without, const dht::ClusterDecisions& all) const;

  Env& env_;
  dht::Membership& membership_;
  dht::DecisionStore decisions_;
  RemovalCheck& own_;
};

}  // namespace vnetfs::node
