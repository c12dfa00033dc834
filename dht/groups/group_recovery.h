// The part of one node's replicas in the recovery of groups that have lost their majority: they are described, fenced,
// and turned into new groups. node/managers/recovery/ decides when (docs/design/recovery.md).
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <vector>

#include "base/task_group.h"
#include "dht/groups/replica_requests.h"
#include "dht/groups/replicas.h"
#include "net/messages/recovery.h"

namespace vnetfs::dht::groups {

// A fenced replica neither votes nor leads nor follows. It keeps its data until a group of a later epoch removes it.
class GroupRecovery {
 public:
  GroupRecovery(GroupContext& context, Instances& instances, Replicas& replicas, DamagedReplicas& damaged,
                ReplicaRequests& requests, RaftTransport& transport)
      : context_(context),
        instances_(instances),
        replicas_(replicas),
        damaged_(damaged),
        requests_(requests),
        transport_(transport) {}

  // After the replicas were loaded: notes rebuilds that a crash has kept from being recorded.
  void loaded();
  Task<void> stop() { return tasks_.stop(); }

  const Recoveries& known() const { return context_.recoveries; }
  // Fences the replicas of earlier epochs at once. Durable on return.
  Task<Status> learn(std::vector<net::Recovery> recoveries);
  // Before the replicas on this node, except the `outdated` ones, continue with old data. Their partitions go back in
  // time while others do not, so they need the same check as after a rebuild. Durable on return.
  Task<Status> note_rollback(const std::set<GroupId>& outdated);
  // Called for each recovery that is learned.
  std::function<void(const net::Recovery&)> on_learned;

  // The replica on this node, without its `content`.
  std::optional<net::SurveyedReplica> describe(GroupId id) const;
  // The commands in the replica's log that are not applied yet, committed or not.
  std::vector<raft::Entry> unapplied(GroupId id) const;

  // Replaces the fenced replica by the only member of a new group, which has its state with the whole log applied.
  // Of a damaged replica it gets what can be read here or on the other nodes, and the old files are moved aside.
  // Takes effect with a single write to the log; before it, the replica is unchanged. Continues if the caller is
  // cancelled. `superseded`: the replica or the group's epoch is not the one that the request names.
  Task<Status> rebuild(net::RebuildPartitionRequest request);

  // For the repair or the rebuild of a replica on another node.
  Task<Result<net::ReadReplicaResponse>> read(net::ReadReplicaRequest request);

  // Leaders on this node serve requests only before these times: in groups with other voters, and without. Until it is
  // called, there is no limit.
  void serve_until(Instant with_others, Instant alone) {
    serves_with_others_ = with_others;
    serves_alone_ = alone;
  }
  bool may_serve(const Group& group) const;

 private:
  void note(const net::Recovery& recovery);
  Task<Status> rebuild_reserved(net::RebuildPartitionRequest request);
  Task<Status> replace(net::RebuildPartitionRequest request);
  Task<Result<std::shared_ptr<Instance>>> build_instance(const net::RebuildPartitionRequest& request, bool salvaging);
  Task<Status> copy_state(std::shared_ptr<Group> from, StateMachine& to);
  Task<Status> salvage_state(const net::RebuildPartitionRequest& request, StateMachine& to);

  GroupContext& context_;
  Instances& instances_;
  Replicas& replicas_;
  DamagedReplicas& damaged_;
  ReplicaRequests& requests_;
  RaftTransport& transport_;
  Instant serves_with_others_ = Instant::max(), serves_alone_ = Instant::max();
  TaskGroup tasks_{context_.env.loop()};
};

}  // namespace vnetfs::dht::groups
