// Diagnostics of replication, also for partitions that have lost their majority.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "net/messages/repair.h"

namespace vnetfs::net {

// How many nodes, or else how many zones, may fail at the same time, whichever they are, while some data stays
// available. Without any data, there is no limit.
struct FailureTolerance {
  static constexpr std::uint8_t kUnlimited = 255;
  std::uint8_t nodes = kUnlimited, zones = kUnlimited;
  // Adds more data.
  void lower_to(const FailureTolerance& other) {
    nodes = std::min(nodes, other.nodes);
    zones = std::min(zones, other.zones);
  }
  VORTEX_FIELDS(nodes, zones)
};

// What a node knows about a partition of which it has a replica, but no leader.
struct LeaderlessPartition {
  std::uint32_t id = 0;
  std::uint64_t term = 0, applied = 0;
  std::uint64_t age_s = 0;     // since the node last knew a leader; its state may be that old
  std::vector<NodeId> voters;  // a majority of them is needed
  std::uint64_t records = 0;
  bool counted = false;  // `counts` are valid
  ChunkCounts counts;
  VORTEX_FIELDS(id, term, applied, age_s, voters, records, counted, counts)
};
struct ReplicationReport {
  NodeId node;
  // Chunks with fewer copies than their policy asks for, because there are not enough nodes.
  std::uint64_t below_policy = 0;
  std::uint32_t copies_wanted = 0;  // the highest number of copies that a chunk should have
  std::uint64_t counted_ms = 0;     // age of the oldest count among the partitions that the node leads
  bool capacity_given = false;      // by an administrator; otherwise it is the size of the disk
  std::vector<LeaderlessPartition> leaderless;
  // In the partitions that the node leads:
  FailureTolerance metadata;     // each keeps a majority of its voters
  FailureTolerance chunks;       // each chunk keeps a copy
  FailureTolerance degraded;     // the same, of chunks that tolerate less than their own number of copies could
  std::uint64_t unreadable = 0;  // chunk records and references that cannot be read
  VORTEX_FIELDS(node, below_policy, copies_wanted, counted_ms, capacity_given, leaderless, metadata, chunks, degraded,
                unreadable)
};
// Counts the chunks of changed partitions again, if that is possible within a second, and returns the status of the
// receiver, or of all nodes that can be reached. ReportMaintenance returns the counts.
struct ReportReplicationRequest {
  bool everywhere = false;
  VORTEX_FIELDS(everywhere)
};
struct ReportReplicationResponse {
  std::vector<ReplicationReport> nodes;
  VORTEX_FIELDS(nodes)
};

// clang-format off
#define VORTEX_REPLICATION_MESSAGES(X) \
  X(188, ReportReplication, ReportReplicationRequest, ReportReplicationResponse, kFrameBodyMax, 0, 0, frame, true, client, normal)
// clang-format on
VORTEX_REPLICATION_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
