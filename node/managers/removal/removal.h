// Decides on the changes that can endanger data: draining, evicting and maintenance of nodes, and the number of
// metadata replicas. README.md specifies the conditions.
#pragma once

#include "dht/cluster/decision_store.h"
#include "net/messages/admin.h"
#include "node/managers/removal/removal_check.h"
#include "node/managers/removal/resources.h"
#include "node/model/ledger/ledger_event.h"

namespace vnetfs::node {

class NodeRemoval {
 public:
  using Nodes = std::vector<dht::Member>;

  // The arguments must outlive it.
  NodeRemoval(Env& env, dht::Membership& membership, dht::Records& records, RemovalCheck& own)
      : env_(env), membership_(membership), records_(records), decisions_(env, records), own_(own) {}
  // Handles SetMembershipState, SetMaintenance and ChangeSettings, which require administration rights.
  void serve(net::Dispatcher& dispatcher);

  // Both fail with `busy` if the change is not possible yet: try again. They fail with `precondition_failed` if it
  // would endanger data, unless it is forced. These errors say why, and nothing is changed.
  Task<Result<net::ChangedMembers>> change(std::vector<NodeId> ids, dht::StateChange wanted, bool force,
                                           LedgerEvent event, Instant deadline);
  Task<Result<net::ChangeSettingsResponse>> change_settings(net::ChangeSettingsRequest request, LedgerEvent event,
                                                            Instant deadline);

  std::function<void(std::string kind, std::string text)> on_event;
  std::function<bool(const NodeId&)> is_full = [](const NodeId&) { return false; };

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
  // Tells the members of a decision, sooner than gossip would.
  Task<void> announce(Nodes nodes, Instant deadline);
  // Why a dead member may still record copies. Empty if it does not.
  std::string may_be_paused(const dht::Member& dead) const;

  Task<Result<dht::ClusterDecisions>> read_decisions(Instant deadline);
  Nodes members_of(const dht::ClusterDecisions& all) const;
  bool responds(const dht::Member& node) const;
  net::CheckRemovalRequest request_about(Nodes nodes, const dht::ClusterDecisions& all) const;
  // The resources of the other nodes that store data and respond.
  Resources remaining(const Nodes& without, const dht::ClusterDecisions& all) const;

  Task<Status> may_change(Nodes nodes, dht::StateChange wanted, const dht::ClusterDecisions& all, bool force,
                          Instant deadline);
  Task<Status> may_drain(Nodes nodes, const dht::ClusterDecisions& all, bool force, Instant deadline);
  Task<Status> may_evict(Nodes nodes, const dht::ClusterDecisions& all, Instant deadline);
  Task<Status> may_switch_off(Nodes nodes, const dht::ClusterDecisions& all, Instant deadline);
  Task<Status> may_replicate(std::uint32_t replicas, const dht::ClusterDecisions& all, Instant deadline);
  // Names one of the other members that are down or in maintenance. Empty if there is none.
  std::string other_absence(const Nodes& nodes, const dht::ClusterDecisions& all) const;

  Env& env_;
  dht::Membership& membership_;
  dht::Records& records_;
  dht::DecisionStore decisions_;
  RemovalCheck& own_;
};

}  // namespace vnetfs::node
