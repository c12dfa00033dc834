// The nodes that should hold a partition, those nearest to it, and their state, from the member directory.
#pragma once

#include <map>

#include "dht/groups/group_manager.h"
#include "dht/members/member_directory.h"
#include "node/client/remote/members_view.h"

namespace vnetfs::node {

class Neighbours final : public dht::groups::PlacementView {
 public:
  Neighbours(const dht::MemberDirectory& directory, std::uint32_t partitions)
      : directory_(directory), partitions_(partitions), members_(directory) {}

  // The owners of the partition's id in the ring, so replicas follow zones and capacities like the copies of chunks.
  std::vector<NodeId> owners(dht::groups::GroupId group, std::size_t count) const override;
  dht::groups::NodeAvailability state(const NodeId& node) const override;
  // The members that a Kademlia lookup of the partition's id finds, nearest first.
  std::vector<NodeId> nearest(dht::groups::GroupId group, std::size_t count) const;

 private:
  const dht::MemberDirectory& directory_;
  const std::uint32_t partitions_;
  mutable MembersView members_;
  // Cached owners by group and count, valid until the ring changes.
  mutable std::map<std::pair<dht::groups::GroupId, std::size_t>, std::vector<NodeId>> owners_;
  mutable std::uint64_t owners_at_ = 0;
};

}  // namespace vnetfs::node
