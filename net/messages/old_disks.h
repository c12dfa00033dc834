// Disks that were restored to an earlier state: whether the cluster can replace the replicas on them.
#pragma once

#include <cstdint>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// A replica of a Raft group, as its node describes it to another node, the caller.
struct ReplicaSummary {
  std::uint32_t group = 0;
  std::uint64_t generation = 0;  // of the caller's replica in the latest configuration known here; 0: it has none
  std::uint64_t log_term = 0;    // of the last entry of the log
  std::uint64_t log_index = 0;
  bool leads =
      false;  // it leads the group, and a majority without the caller has acknowledged that in the last `waiting_ms`
  VORTEX_FIELDS(group, generation, log_term, log_index, leads)
};

// Sent by a node that does not take part because its disk is older than what others have seen of it. Returns the
// replicas of the receiver.
struct CompareReplicasRequest {
  std::uint64_t waiting_ms = 0;  // since the caller's process began to ask
  std::uint32_t needed_for = 0;  // number of groups that have no leader without the caller, as far as it knows
  std::uint32_t first = 0;       // the first group to return
  VORTEX_FIELDS(waiting_ms, needed_for, first)
};
struct CompareReplicasResponse {
  bool takes_part = false;
  bool accepts_old_data = false;         // it was started with --accept-old-data
  std::vector<ReplicaSummary> replicas;  // sorted by group
  std::uint32_t next = 0;                // where to continue; 0 if complete
  VORTEX_FIELDS(takes_part, accepts_old_data, replicas, next)
};

// A node that does not take part yet.
struct WaitingNode {
  NodeId node;
  std::uint32_t needed_for = 0;  // groups that have no leader without its old disk; 0 if its start is being confirmed
  bool operator==(const WaitingNode&) const = default;
  VORTEX_FIELDS(node, needed_for, kExtensions)
};

// clang-format off
#define VORTEX_OLD_DISKS_MESSAGES(X) \
  X(75, CompareReplicas, CompareReplicasRequest, CompareReplicasResponse, kFrameBodyMax, 0, 0, frame, true, member, control)
// clang-format on
VORTEX_OLD_DISKS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
