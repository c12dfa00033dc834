// The replicas on this node: creates and deletes them, with their records in the log and their state machines.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "base/task_group.h"
#include "dht/groups/damaged_replicas.h"
#include "dht/groups/group.h"
#include "dht/groups/group_scheduler.h"
#include "dht/groups/instances.h"
#include "dht/groups/snapshot_sender.h"

namespace vnetfs::dht::groups {

// A group has at most one replica on a node, which is either one of these or damaged.
class Replicas {
 public:
  Replicas(GroupContext& context, GroupScheduler& scheduler, Instances& instances, SnapshotSender& snapshots,
           DamagedReplicas& damaged)
      : context_(context), scheduler_(scheduler), instances_(instances), snapshots_(snapshots), damaged_(damaged) {}

  const std::map<GroupId, std::shared_ptr<Group>>& all() const { return groups_; }
  // Null if the group has no replica on this node, or a damaged one.
  std::shared_ptr<Group> find(GroupId id) const;

  // Begins the work of a replica that is in the log.
  void add(GroupId id, ReplicaImage image, std::shared_ptr<Instance> instance, Instant votes_from);
  // Creates groups with this node as the only voter. Durable on return.
  Task<Status> create(std::vector<GroupId> ids);
  // Creates an empty replica, which the group will add as a learner. Returns its generation. Durable on return.
  Task<Result<std::uint64_t>> create_empty(GroupId id, std::uint32_t group_epoch);
  // The first base record of a new replica.
  Base new_base(const Instance& instance) const;
  // The log has a new replica in place of the present one, if there is any: deletes that one's files, and adds it.
  void replace(GroupId id, ReplicaImage image, std::shared_ptr<Instance> instance);

  // Deletes the replica, which the group has removed.
  Task<Status> remove(GroupId id);
  // The group has decided something else than this replica knows to be decided: it counts as damaged from now on.
  void set_aside(std::shared_ptr<Group> group);
  // Before the groups work: these replicas have outdated data and count as damaged from now on.
  Task<void> disable(std::set<GroupId> ids);

  // Ends everything that was begun here. close() follows when the log has stopped.
  Task<void> stop() { return tasks_.stop(); }
  Task<void> close();

 private:
  void detach(Group& group);
  Task<void> discard_records(GroupId id, wal::Lsn end);
  Task<void> delete_files(std::shared_ptr<Instance> instance);
  Task<void> record_diverged(GroupId id, std::shared_ptr<Instance> instance);

  GroupContext& context_;
  GroupScheduler& scheduler_;
  Instances& instances_;
  SnapshotSender& snapshots_;
  DamagedReplicas& damaged_;
  std::map<GroupId, std::shared_ptr<Group>> groups_;
  TaskGroup tasks_{context_.env.loop()};
};

}  // namespace vnetfs::dht::groups
