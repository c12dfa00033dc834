// The state of a cluster, combined from the reports of its nodes.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "dht/members/member.h"
#include "net/messages/status.h"
#include "node/client/health/node_names.h"
#include "node/client/remote/session.h"
#include "node/client/remote/space_left.h"

namespace vnetfs::node {

inline constexpr std::uint64_t kLedgerStalledAfterS = 30;

using MemberGroup = std::vector<const net::Member*>;

// A device below nodes that the ring takes for different disks.
struct SharedDevice {
  std::string name;
  MemberGroup nodes;
  bool chunks = false;  // of several disks; otherwise it is shared because of metadata
  bool several_machines = false;
};

struct ClusterSummary : net::StatusReport {
  net::ListMembersResponse members;

  // The access key may not read everything: then all numbers of chunks, and used and free space, are 0.
  bool totals_hidden = false;
  std::size_t nodes_total = 0, nodes_alive = 0;
  std::size_t without_leader = 0, short_of_replicas = 0;
  std::size_t partitions_misplaced = 0;  // whose members are not exactly their owners
  std::map<NodeId, std::size_t> owned;   // the number of partitions that each node should hold
  // What may fail now; see net::ReplicationReport. Nothing while a partition has no leader.
  net::FailureTolerance metadata_tolerates, chunks_tolerate, degraded_chunks_tolerate;
  std::uint64_t unreadable_records = 0;
  std::uint64_t bytes_stored = 0, bytes_capacity = 0;  // of chunks
  std::uint64_t bytes_metadata = 0;                    // of all replicas, including small files
  std::uint64_t bytes_left = 0;                        // usable with the default number of copies
  ClusterSpace space;
  std::uint64_t bytes_reclaimable = 0;  // of deleted data that still takes up space
  net::ChunkCounts counts;              // over all partitions that have a leader
  // Chunks with fewer copies than their policy asks for, because there are not enough nodes. Not in counts.under.
  std::uint64_t below_policy = 0;
  std::uint32_t copies_wanted = 0;  // the highest number of copies that a chunk should have
  std::uint64_t counted_s = 0;      // age of the oldest of these counts
  std::uint64_t under_peak = 0;
  std::size_t partitions_unscanned = 0;           // whose chunks were not counted since the last change of members
  net::WorkReport repair, rebalance, conversion;  // totals of all nodes

  // What the nodes that respond know about partitions without a leader.
  struct Leaderless {
    std::size_t partitions = 0;  // of which a replica responds
    std::size_t counted = 0;     // whose chunks are included below
    net::ChunkCounts counts;
    std::uint64_t age_s = 0;  // since the first of them lost its leader
    // Those that have too few intact replicas for an election, on the nodes that respond.
    std::size_t without_majority = 0;
  } leaderless;

  NodeNames names() const { return NodeNames(members.members); }
  // The members of each machine, by its name. Groups point into `members`.
  std::map<std::string, MemberGroup> machines() const;
  // Missing copies, for whatever reason.
  std::uint64_t under_replicated() const { return counts.under + below_policy; }
  FilePolicy default_policy() const { return {.replicas = static_cast<std::uint8_t>(members.settings.replicas)}; }
  // The devices that responding nodes share. Machines on loopback addresses are made up for a trial, and count as
  // separate hosts.
  std::vector<SharedDevice> shared_devices() const;
  // The failures that all data survives. A lower bound if devices are shared.
  net::FailureTolerance tolerates() const;
  bool ledger_is_stalled() const { return ledger.stalled_s >= kLedgerStalledAfterS; }
  // Both as in the Assessment of this state.
  bool healthy() const { return problem().empty(); }
  std::string problem() const;
};

Task<Result<ClusterSummary>> read_cluster_summary(Session& session, Duration timeout);

}  // namespace vnetfs::node
