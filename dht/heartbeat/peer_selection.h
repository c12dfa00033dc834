// Chooses the nodes to exchange heartbeats with: the partners, and either all members, or the neighbours on the ring
// and a few random members.
#pragma once

#include <set>
#include <vector>

#include "base/random.h"
#include "dht/members/member_directory.h"

namespace vnetfs::dht {

class PeerSelection {
 public:
  // The references must outlive this object.
  PeerSelection(const MemberDirectory& directory, Random& random, const NodeId& self, Topology topology)
      : directory_(directory), random_(random), self_(self), topology_(topology) {}

  void start(Instant now);
  Topology topology() const { return topology_; }
  void set_topology(Topology topology) { topology_ = topology; }
  // Nodes with which this node shares Raft groups: they are selected in every topology, as long as they live.
  void set_partners(std::vector<NodeId> partners);
  bool is_partner(const NodeId& id) const { return partners_.contains(id); }

  // The selection may be outdated.
  void invalidate() { outdated_ = true; }
  bool outdated() const { return outdated_; }
  // The next selection is due: it is outdated, or a random member is to be replaced.
  bool due(Instant now) const;

  struct Selected {
    std::set<NodeId> watched;  // members whose silence this node reports
    std::set<NodeId> nearest;  // those of them that are the next neighbours on the ring
    std::set<NodeId> random;   // for the spread of gossip
    std::set<NodeId> drawn;    // the random members that were not selected before
  };
  Selected select(Instant now);
  // Could a change of this member change the selection?
  bool may_select(const NodeId& id) const;

  // This node has compared its directory with the member's, which becomes a random one for a while. False if that
  // changes nothing.
  bool add_random(const NodeId& id);
  // This node has all members in its directory.
  void directory_complete() { newcomer_until_ = Instant(); }

 private:
  void add_neighbours(Selected& selected);
  std::set<NodeId> choose_random(Instant now);
  bool lives(const NodeId& id) const;

  const MemberDirectory& directory_;
  Random& random_;
  const NodeId self_;
  Topology topology_;
  std::set<NodeId> partners_, randoms_;
  // Distance on the ring to the farthest neighbour after and before this node.
  std::uint64_t reach_after_ = ~std::uint64_t(0), reach_before_ = ~std::uint64_t(0);
  Instant randoms_until_;
  // Until then a new member in a ring uses only random members, as it does not know its neighbours yet.
  Instant newcomer_until_;
  bool outdated_ = true;
};

}  // namespace vnetfs::dht
