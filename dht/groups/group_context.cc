#include "dht/groups/group_context.h"

namespace vnetfs::dht::groups {

GroupMetrics::GroupMetrics(Metrics& m)
    : proposed(m.counter("vortex_raft_proposals_total", "Commands proposed to groups that this node leads")),
      refused(m.counter("vortex_raft_proposals_rejected_total",
                        "Commands rejected because this node does not lead the group or is overloaded")),
      applied(m.counter("vortex_raft_commands_applied_total", "Commands applied to state machines")),
      unknown(m.counter("vortex_raft_outcomes_unknown_total", "Commands with an unknown outcome")),
      elections(m.counter("vortex_raft_elections_started_total", "Elections started by this node")),
      led(m.counter("vortex_raft_leaderships_won_total", "Times that this node became the leader of a group")),
      lost(m.counter("vortex_raft_leaderships_lost_total", "Times that this node stopped leading a group")),
      lease_reads(m.counter("vortex_raft_lease_reads_total", "Reads answered under a leader lease")),
      quorum_reads(m.counter("vortex_raft_quorum_reads_total", "Reads that required a majority")),
      checkpoints(m.counter("vortex_raft_checkpoints_total", "Checkpoints written")),
      checkpoint_bytes(m.counter("vortex_raft_checkpoint_bytes_total", "Bytes of checkpoints written")),
      snapshots_out(m.counter("vortex_raft_snapshots_sent_total", "Snapshots sent completely to other replicas")),
      snapshots_in(m.counter("vortex_raft_snapshots_installed_total", "Snapshots installed on this node")),
      snapshot_bytes(m.counter("vortex_raft_snapshot_sent_bytes_total", "Bytes of snapshots sent")),
      snapshot_failures(
          m.counter("vortex_raft_snapshot_failures_total", "Snapshot transfers that failed, in either direction")),
      received(m.counter("vortex_raft_messages_received_total", "Raft messages received from other nodes")),
      unknown_replicas(m.counter("vortex_raft_messages_unknown_replica_total",
                                 "Raft messages received for replicas that this node does not have")),
      commit_time(m.histogram("vortex_raft_commit_seconds", "Time from the proposal of a command to its result")),
      groups(m.gauge("vortex_raft_groups", "Raft groups with a replica on this node")),
      leading(m.gauge("vortex_raft_groups_leading", "Raft groups that this node leads")),
      leaderless(m.gauge("vortex_raft_groups_leaderless", "Raft groups without a known leader")),
      damaged(m.gauge("vortex_raft_groups_damaged", "Replicas with damaged data on disk")),
      without_space(
          m.gauge("vortex_raft_groups_disk_full", "Replicas that cannot write because the disk or the log is full")),
      lag(m.gauge("vortex_raft_lag_entries",
                  "Log entries that the slowest member of any group led by this node lags behind")),
      log_bytes(m.gauge("vortex_raft_log_memory_bytes", "Memory used by log entries")),
      state_bytes(m.gauge("vortex_raft_state_memory_bytes", "Memory used by state machines")) {}

}  // namespace vnetfs::dht::groups
