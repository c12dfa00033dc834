// Does for the state machines what cannot be done while a group works: reading from disk, background work, and having
// damaged replicas replaced.
#pragma once

#include <map>
#include <memory>

#include "base/task_group.h"
#include "dht/groups/remote_replicas.h"
#include "dht/groups/replicas.h"

namespace vnetfs::dht::groups {

// A replica with a damaged state still has its log. So it keeps its vote until it is repaired or replaced, and damage
// on several nodes does not cost the majority.
class StateKeeper {
 public:
  StateKeeper(GroupContext& context, const Replicas& replicas, RaftTransport& transport)
      : context_(context), replicas_(replicas), transport_(transport) {}
  Task<void> stop() { return tasks_.stop(); }

  // The group applies nothing until its state machine has what the next command needs (Group::preparing).
  void prepare(Group& group);
  // To be called periodically.
  void maintain(Instant now);
  // On the leader: a member's state is damaged.
  void on_damage(const NodeId& node, const net::ReplicaId& replica);
  // Whether the whole state was read a moment ago. If not, that begins now, and the caller should ask again.
  bool verify(GroupId id);

 private:
  struct Watched {
    // All members had the log up to `applied` if they are heard of somewhat later than `at`.
    Index applied = 0;
    Instant at{};
    Index members_have = 0;
    std::optional<Instant> report_at;  // of the damage
    bool repairing = false;
    unsigned failed_repairs = 0;
    Instant repair_at{}, verified_until{};
  };
  void start_repair(const Group& group);
  Task<void> repair(GroupId id, std::shared_ptr<Instance> instance, RemoteReplicas others);
  Task<void> read_from_disk(std::shared_ptr<Group> group, Index index, std::vector<raft::Content> commands);
  Index members_have(const Group& group, Watched& watched, Instant now) const;
  bool is_alive(const raft::Replica& member, Instant since) const;
  void have_replaced(Group& group, Instant now);
  Task<void> make_way_for(NodeId learner, std::shared_ptr<Group> group);
  Task<void> report(NodeId leader, net::ReplicaId replica);

  GroupContext& context_;
  const Replicas& replicas_;
  RaftTransport& transport_;
  std::map<GroupId, Watched> watched_;
  TaskGroup tasks_{context_.env.loop()};
};

}  // namespace vnetfs::dht::groups
