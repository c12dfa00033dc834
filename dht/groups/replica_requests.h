// Creates and removes replicas on this node at the request of their groups' leaders.
#pragma once

#include <set>

#include "dht/groups/group_scheduler.h"
#include "dht/groups/replicas.h"
#include "net/messages/raft.h"

namespace vnetfs::dht::groups {

// A replica is created only by its own node, under a random generation. So a node that lost its log is not mistaken for
// its previous replica, and messages to or from that replica are ignored. A replica is only deleted for a configuration
// without it that is newer than the one it knows, or belongs to a later epoch.
class ReplicaRequests {
 public:
  ReplicaRequests(GroupContext& context, const GroupScheduler& scheduler, Replicas& replicas, DamagedReplicas& damaged)
      : context_(context), scheduler_(scheduler), replicas_(replicas), damaged_(damaged) {}

  Task<Result<net::CreateReplicaResponse>> create(net::CreateReplicaRequest request);
  Task<Status> remove(net::RemoveReplicaRequest request);

  // Keeps both kinds of requests for a group from being executed. False if a replica is being created already.
  bool reserve(GroupId id) { return creating_.insert(id).second; }
  void release(GroupId id) { creating_.erase(id); }

 private:
  Task<Result<std::uint64_t>> find_or_create(const net::CreateReplicaRequest& request,
                                             const raft::Configuration& configuration);
  Task<Status> remove_previous(const net::CreateReplicaRequest& request, const raft::Configuration& configuration);
  // Has the group replaced or removed this damaged replica?
  bool is_unneeded(const DamagedReplica& damaged, const net::RemoveReplicaRequest& request,
                   const raft::Configuration& configuration) const;

  GroupContext& context_;
  const GroupScheduler& scheduler_;
  Replicas& replicas_;
  DamagedReplicas& damaged_;
  std::set<GroupId> creating_;
};

}  // namespace vnetfs::dht::groups
