// The nodes that should hold a partition, those nearest to it, and their state, from the member directory.
#pragma once

#include <algorithm>
#include <map>
#include <vector>

#include "dht/cluster/membership.h"
#include "dht/groups/group_manager.h"
#include "dht/members/member_directory.h"
#include "dht/records_client/remote_partition_client.h"
#include "node/client/remote/members_view.h"

namespace vnetfs::node {

class Neighbours final : public dht::groups::PlacementView {
 public:
  // Follows the changes of both arguments, which must outlive it.
  Neighbours(const dht::MemberDirectory& directory, const net::ClusterSettings& settings)
      : directory_(directory), settings_(settings), partitions_(settings.partitions), members_(directory) {}

  // The owners of the partition's id in the ring, so replicas follow zones and capacities like the copies of chunks.
  std::vector<NodeId> owners(dht::groups::GroupId group, std::size_t count) const override;
  net::FailureDomains domains(const NodeId& node) const override { return directory_.domains(node); }
  dht::groups::NodeAvailability state(const NodeId& node) const override;
  std::size_t replicas() const override { return settings_.metadata_replicas; }
  bool in_maintenance(const NodeId& node) const override { return directory_.in_maintenance(node); }
  std::uint64_t changes() const override { return directory_.view_changes(); }
  // The members that a Kademlia lookup of the partition's id finds, nearest first.
  std::vector<NodeId> nearest(dht::groups::GroupId group, std::size_t count) const;

 private:
  const dht::MemberDirectory& directory_;
  const net::ClusterSettings& settings_;
  const std::uint32_t partitions_;
  mutable MembersView members_;
  // Cached owners by group and count, valid until the ring changes.
  mutable std::map<std::pair<dht::groups::GroupId, std::size_t>, std::vector<NodeId>> owners_;
  mutable std::uint64_t owners_at_ = 0;
};

// Finds the members that may know where a partition is, in every topology.
class NearestNodes final : public dht::NodeLookup {
 public:
  NearestNodes(Env& env, dht::Membership& membership)
      : env_(env), membership_(membership), members_(membership.directory()) {}

  // The nearest nodes, found by a Kademlia lookup, receive announcements, but know none from before their start. So the
  // owners of the id come first: they hold the partition, unless it is being moved.
  Task<Result<std::vector<net::Target>>> closest(Id id, std::size_t count, Instant deadline) override {
    dht::FindOptions options{.count = count, .timeout = deadline - env_.now()};
    auto found = co_await membership_.kademlia().find(id, options);
    if (found.is(Code::cancelled)) co_return Code::cancelled;
    std::vector<net::Target> targets;
    auto add = [&](net::Target target) {
      if (target.id != membership_.id() && std::ranges::count(targets, target.id, &net::Target::id) == 0)
        targets.push_back(std::move(target));
    };
    for (const NodeId& owner : members_.ring().metadata_owners(id, membership_.settings().metadata_replicas))
      if (!members_.dead(owner)) add(members_.target(owner));
    if (found.ok())
      for (const dht::Contact& contact : found->nearest) add(net::Target(contact.id, contact.address));
    co_return targets;
  }

 private:
  Env& env_;
  dht::Membership& membership_;
  MembersView members_;
};

}  // namespace vnetfs::node
