// What all groups of a node share.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/env.h"
#include "base/metrics.h"
#include "dht/groups/host.h"
#include "dht/groups/limits.h"
#include "dht/groups/raft_transport.h"
#include "dht/groups/recoveries.h"
#include "dht/groups/starts.h"
#include "dht/groups/write_activity.h"
#include "wal/log.h"

namespace vnetfs::dht::groups {

class Group;

struct GroupMetrics {
  explicit GroupMetrics(Metrics& metrics);
  Counter& proposed;
  Counter& refused;
  Counter& applied;
  Counter& unknown;
  Counter& elections;
  Counter& led;
  Counter& lost;
  Counter& lease_reads;
  Counter& quorum_reads;
  Counter& checkpoints;
  Counter& checkpoint_bytes;
  Counter& snapshots_out;
  Counter& snapshots_in;
  Counter& snapshot_bytes;
  Counter& snapshot_failures;
  Counter& received;
  Counter& unknown_replicas;
  Histogram& commit_time;
  Gauge& groups;
  Gauge& leading;
  Gauge& leaderless;
  Gauge& damaged;
  Gauge& without_space;
  Gauge& lag;
  Gauge& log_bytes;
  Gauge& state_bytes;
};

// A state machine and its directory. Code that uses the state machine across a wait must hold the instance.
struct Instance {
  std::uint64_t number = 0;
  std::string directory;
  std::unique_ptr<StateMachine> machine;
};

class GroupContext {
 public:
  GroupContext(Env& e, const HostOptions& o, StateMachineFactory& m, const raft::NodeLiveness& h)
      : env(e),
        options(o),
        machines(m),
        liveness(h),
        metrics(e.metrics()),
        starts(e, o.directory),
        recoveries(e, o.directory) {}
  virtual ~GroupContext() = default;

  // The intact replica on this node, if there is one.
  virtual std::shared_ptr<Group> find(GroupId id) const = 0;
  // Another node has reported that it does not have this replica.
  virtual void replica_missing(const NodeId& node, GroupId id, std::uint64_t generation) = 0;
  // Schedules a call of the group's work().
  virtual void schedule(Group& group) = 0;
  virtual void want_checkpoint(Group& group) = 0;
  virtual void want_snapshot(Group& group, const raft::Replica& to) = 0;
  // The last index of the snapshot that is being sent to this replica; 0: none.
  virtual raft::Index sending(const Group& group, const raft::Replica& to) const = 0;
  virtual void post(raft::Message message) = 0;
  // Informs a replica that the group has removed it.
  virtual void dismiss(Group& group, const raft::Replica& replica) = 0;

  bool disk_nearly_full() const { return options.disk_nearly_full && options.disk_nearly_full(); }

  Env& env;
  const HostOptions options;
  StateMachineFactory& machines;
  const raft::NodeLiveness& liveness;
  GroupMetrics metrics;
  std::unique_ptr<wal::Log> log;
  Starts starts;
  Recoveries recoveries;
  GroupListener* listener = nullptr;
  // Memory that a group may use for applied entries.
  std::size_t log_tail_bytes = 64 * kKiB;
  // The same for entries that a slow member still needs.
  std::size_t log_for_late_bytes = 1 * kMiB;
  // Disk space that checkpoints of all groups may need: for what was written since the last ones, and for the new files
  // beside the old ones.
  std::uint64_t checkpoint_needs = 0;
  // The disk is nearly full: checkpoints are written sooner, so that the log takes up less of it.
  bool short_of_disk = false;
  WriteActivity activity;  // in all groups
};

}  // namespace vnetfs::dht::groups
