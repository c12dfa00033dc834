// Confirms the leaders of all groups that two nodes share with one number in a heartbeat.
#pragma once

#include <cstdint>
#include <map>

#include "dht/groups/replicas.h"

namespace vnetfs::dht::groups {

// A node sends a digest of the groups in which it leads the receiver's replicas. The receiver compares it with a digest
// of those in which it follows the sender. While they differ, each follower asks its leader. Safety does not depend on
// the result.
class LeadershipDigests {
 public:
  LeadershipDigests(GroupContext& context, const Replicas& replicas) : context_(context), replicas_(replicas) {}

  std::uint64_t digest_for(const NodeId& follower);
  void compare(const NodeId& leader, std::uint64_t digest);

 private:
  struct Digests {
    std::uint64_t led = 0;       // the other node's replicas that this node leads
    std::uint64_t followed = 0;  // this node's replicas that follow the other node
  };
  Digests shared_with(const NodeId& node);
  void recompute();

  GroupContext& context_;
  const Replicas& replicas_;
  std::map<NodeId, Digests> digests_;
  std::uint64_t changes_seen_ = 0;
};

}  // namespace vnetfs::dht::groups
