// Informs replicas that their groups have removed them, so that their nodes delete them.
#pragma once

#include <set>
#include <utility>

#include "base/task_group.h"
#include "dht/groups/damaged_replicas.h"
#include "dht/groups/group_scheduler.h"
#include "net/messages/raft.h"

namespace vnetfs::dht::groups {

// A removed replica may not know of its removal, and the members that it knows may have left the group themselves. So
// it asks other nodes. Only a leader answers, since it alone knows which removals are committed.
class RemovalNotices {
 public:
  RemovalNotices(GroupContext& context, GroupScheduler& scheduler, RaftTransport& transport,
                 const DamagedReplicas& damaged)
      : context_(context), scheduler_(scheduler), transport_(transport), damaged_(damaged) {}

  // As leader, when the removal is committed.
  void send(Group& group, const raft::Replica& removed);
  // Asks a node that may lead the group whether the group has removed the replica on this node, damaged or not.
  void ask(GroupId id, const NodeId& node);
  // Handles the question of another node. Returns false for other messages.
  bool answer(const raft::Message& message);
  Task<void> stop() { return tasks_.stop(); }

 private:
  Task<void> call(raft::Replica removed, net::RemoveReplicaRequest request);

  GroupContext& context_;
  GroupScheduler& scheduler_;
  RaftTransport& transport_;
  const DamagedReplicas& damaged_;
  std::set<std::pair<GroupId, raft::Replica>> sending_;
  TaskGroup tasks_{context_.env.loop()};
};

}  // namespace vnetfs::dht::groups
