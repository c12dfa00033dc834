// As leader: changes the members of groups.
#pragma once

#include "dht/groups/group_context.h"
#include "dht/raft/configuration.h"
#include "net/peers.h"

namespace vnetfs::dht::groups {

// Both functions return when the final configuration is committed, or `outcome_unknown` if that is uncertain. A group
// changes one step at a time: during another change they return `busy`.
class MemberChanges {
 public:
  MemberChanges(GroupContext& context, RaftTransport& transport) : context_(context), transport_(transport) {}

  // Has the node create an empty replica, and adds it.
  Task<Status> add_learner(GroupId id, NodeId node, Instant deadline);
  // Removes members and changes their roles. New members are added with add_learner() first.
  Task<Status> change(GroupId id, raft::Configuration target, Instant deadline);

 private:
  Task<Status> commit(GroupId id, raft::Configuration target, Instant deadline);

  GroupContext& context_;
  RaftTransport& transport_;
};

}  // namespace vnetfs::dht::groups
