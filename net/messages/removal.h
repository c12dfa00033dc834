// Checks what depends on nodes before they are drained, evicted or switched off.
#pragma once

#include <cstdint>
#include <vector>

#include "base/codec.h"
#include "net/messages/members.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

enum class RemovalStep : std::uint8_t {
  count,
  last_check,  // eviction follows: the receiver stops recording new copies on the nodes, and then counts
  announce,    // the receiver only applies the decisions
};
constexpr RemovalStep max_enum_value(RemovalStep) { return RemovalStep::announce; }

// Returns what depends on a set of nodes in the partitions that the receiver leads.
struct CheckRemovalRequest {
  std::vector<Member> nodes;    // with the latest decisions about them, which the receiver applies first
  ClusterSettings settings;     // applied as well
  std::vector<NodeId> running;  // those of the nodes that respond
  std::uint32_t key_epoch = 0;  // of the cluster secret; `busy` from a receiver that may not know all earlier evictions
  RemovalStep step = RemovalStep::count;
  VORTEX_FIELDS(nodes, settings, running, key_epoch, step)
};
struct CheckRemovalResponse {
  std::vector<std::uint32_t> partitions;  // partitions that the receiver leads; all counts are about these
  std::uint32_t votes = 0;                // partitions in which a running node has a vote
  std::uint32_t lost = 0;                 // partitions that have no majority without the nodes
  std::uint32_t lost_later = 0;           // the same, once the replicas have moved to their owners
  std::uint32_t with_removed_voter = 0;   // partitions in which a removed node is still a voter
  std::uint64_t chunks = 0, bytes = 0;    // chunks of which a running node holds a copy
  std::uint64_t last_copies = 0;          // chunks on the nodes that cannot be read without them
  std::uint64_t unavailable = 0;          // of those, chunks that need nodes that are down
  std::uint64_t unreadable = 0;           // chunk records that cannot be read, and so may name the nodes
  std::uint64_t bytes_once = 0;           // of all chunks, wherever they are
  std::uint64_t bytes_wanted = 0;         // the same with all their copies or shards
  std::uint8_t replicas = 0;              // the highest number of copies that a directory or chunk requires
  std::uint8_t replicas_min = 0;          // the highest number of copies that a store waits for
  // Coded chunks need this much more as copies, to which they return with fewer disks or machines than these.
  std::uint64_t bytes_saved = 0;
  std::uint8_t code_disks = 0, code_machines = 0;
  VORTEX_FIELDS(partitions, votes, lost, lost_later, with_removed_voter, chunks, bytes, last_copies, unavailable,
                unreadable, bytes_once, bytes_wanted, replicas, replicas_min, bytes_saved, code_disks, code_machines)
};

// clang-format off
#define VORTEX_REMOVAL_MESSAGES(X) \
  X(199, CheckRemoval, CheckRemovalRequest, CheckRemovalResponse, kFrameBodyMax, 0, 0, frame, true, member, normal)
// clang-format on
VORTEX_REMOVAL_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
