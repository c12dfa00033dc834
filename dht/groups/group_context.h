// What all groups of a node share.
#pragma once

#include <cstdint>
#include <map>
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
  Metrics& registry;
  Counter& proposed =
      registry.counter("vortex_raft_proposals_total", "Commands proposed to groups that this node leads");
  Counter& refused = registry.counter("vortex_raft_proposals_rejected_total",
                                      "Commands rejected because this node does not lead the group or is overloaded");
  Counter& applied = registry.counter("vortex_raft_commands_applied_total", "Commands applied to state machines");
  Counter& unknown = registry.counter("vortex_raft_outcomes_unknown_total", "Commands with an unknown outcome");
  Counter& elections = registry.counter("vortex_raft_elections_started_total", "Elections started by this node");
  Counter& led =
      registry.counter("vortex_raft_leaderships_won_total", "Times that this node became the leader of a group");
  Counter& lost =
      registry.counter("vortex_raft_leaderships_lost_total", "Times that this node stopped leading a group");
  Counter& lease_reads = registry.counter("vortex_raft_lease_reads_total", "Reads answered under a leader lease");
  Counter& quorum_reads = registry.counter("vortex_raft_quorum_reads_total", "Reads that required a majority");
  Counter& checkpoints = registry.counter("vortex_raft_checkpoints_total", "Checkpoints written");
  Counter& checkpoint_bytes = registry.counter("vortex_raft_checkpoint_bytes_total", "Bytes of checkpoints written");
  Counter& snapshots_out =
      registry.counter("vortex_raft_snapshots_sent_total", "Snapshots sent completely to other replicas");
  Counter& snapshots_in = registry.counter("vortex_raft_snapshots_installed_total", "Snapshots installed on this node");
  Counter& snapshot_bytes = registry.counter("vortex_raft_snapshot_sent_bytes_total", "Bytes of snapshots sent");
  Counter& snapshot_failures =
      registry.counter("vortex_raft_snapshot_failures_total", "Snapshot transfers that failed, in either direction");
  Counter& received =
      registry.counter("vortex_raft_messages_received_total", "Raft messages received from other nodes");
  Counter& unknown_replicas = registry.counter("vortex_raft_messages_unknown_replica_total",
                                               "Raft messages received for replicas that this node does not have");
  Histogram& commit_time =
      registry.histogram("vortex_raft_commit_seconds", "Time from the proposal of a command to its result");
  Gauge& groups = registry.gauge("vortex_raft_groups", "Raft groups with a replica on this node");
  Gauge& leading = registry.gauge("vortex_raft_groups_leading", "Raft groups that this node leads");
  Gauge& leaderless = registry.gauge("vortex_raft_groups_leaderless", "Raft groups without a known leader");
  Gauge& damaged = registry.gauge("vortex_raft_groups_damaged", "Replicas with damaged data on disk");
  Gauge& stopped =
      registry.gauge("vortex_raft_groups_stopped", "Replicas stopped by data that this version cannot decode");
  Gauge& without_space =
      registry.gauge("vortex_raft_groups_disk_full", "Replicas that cannot write because the disk or the log is full");
  Gauge& lag = registry.gauge("vortex_raft_lag_entries",
                              "Log entries that the slowest member of any group led by this node lags behind");
  Gauge& log_bytes = registry.gauge("vortex_raft_log_memory_bytes", "Memory used by log entries");
  Gauge& state_bytes = registry.gauge("vortex_raft_state_memory_bytes", "Memory used by state machines");
};

// A state machine and its directory. Code that uses the state machine across a wait must hold the instance.
struct Instance {
  std::uint64_t number = 0;
  std::string directory;
  std::unique_ptr<StateMachine> machine;

  std::string checkpoint_path(std::uint64_t checkpoint) const;
  // Writes the state, as it is at the call, as the checkpoint with this number. Returns the size of its file.
  Task<Result<std::uint64_t>> save(Env& env, std::uint64_t checkpoint, const Cipher* cipher) const;
  Task<void> remove_checkpoint(Env& env, std::uint64_t checkpoint) const;
};

class GroupContext {
 public:
  GroupContext(Env& e, const HostOptions& o, StateMachineFactory& m, const raft::NodeLiveness& h)
      : env(e),
        options(o),
        machines(m),
        liveness(h),
        starts(e, o.directory, o.wal.cipher),
        recoveries(e, o.directory, o.wal.cipher) {}
  virtual ~GroupContext() = default;

  // The intact replica on this node, if there is one.
  virtual std::shared_ptr<Group> find(GroupId id) const = 0;
  // Another node has reported that it does not have this replica.
  virtual void replica_missing(const NodeId& node, GroupId id, std::uint64_t generation) = 0;
  // Schedules a call of the group's work().
  virtual void schedule(Group& group) = 0;
  // The state machine cannot apply the next command without the disk.
  virtual void want_prepare(Group& group) = 0;
  virtual void want_checkpoint(Group& group) = 0;
  virtual void want_snapshot(Group& group, const raft::Replica& to) = 0;
  // The last index of the snapshot that is being sent to this replica; 0: none.
  virtual raft::Index sending(const Group& group, const raft::Replica& to) const = 0;
  virtual void post(raft::Message message) = 0;
  // Many entries wait to be sent to this node.
  virtual bool backlogged(const NodeId& node) const = 0;
  // Informs a replica that the group has removed it.
  virtual void dismiss(Group& group, const raft::Replica& replica) = 0;

  bool disk_nearly_full() const { return options.disk_nearly_full && options.disk_nearly_full(); }

  Env& env;
  const HostOptions options;
  StateMachineFactory& machines;
  const raft::NodeLiveness& liveness;
  GroupMetrics metrics{env.metrics()};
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
  IdleTracker idle_tracker{env.loop().rest()};
  // Rises whenever a replica is removed, or has a new term, leader or configuration.
  std::uint64_t leadership_changes = 0;
  // When a heartbeat of the node last showed that it leads all replicas of this node that follow it.
  std::map<NodeId, Instant> leaders_confirmed;
};

}  // namespace vnetfs::dht::groups
