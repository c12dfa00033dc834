// What nodes tell each other about the terms and leaders of their groups outside Raft messages.
#pragma once

#include <cstdint>
#include <vector>

#include "dht/groups/leadership_digests.h"
#include "dht/groups/leaderships.h"
#include "dht/groups/replicas.h"
#include "dht/heartbeat/heartbeat_piggyback.h"

namespace vnetfs::dht::groups {

// A leader relies on acknowledged heartbeats, which are between nodes and not groups. So an acknowledgement reports the
// groups that are in a newer term: the leader steps down in these before the acknowledgement counts.
class TermExchange final : public HeartbeatPiggyback {
 public:
  TermExchange(GroupContext& context, const Replicas& replicas, Leaderships& leaderships)
      : context_(context), replicas_(replicas), leaderships_(leaderships), digests_(context, replicas) {}

  LeadershipReport leaderships_for(const NodeId& partner) override;
  void on_leaderships(const NodeId& from, const LeadershipReport& report) override;
  std::vector<GroupTerm> newer_terms_for(const NodeId& leader) override;
  void on_newer_terms(const NodeId& from, const std::vector<GroupTerm>& groups) override;
  // The connection to this node broke, or it has a new boot epoch: the groups that it leads check its heartbeats
  // immediately.
  void recheck(const NodeId& node);
  // The node has reported that it does not have this replica.
  void replica_missing(const NodeId& node, GroupId id, std::uint64_t generation);

 private:
  GroupContext& context_;
  const Replicas& replicas_;
  Leaderships& leaderships_;
  LeadershipDigests digests_;
};

}  // namespace vnetfs::dht::groups
