// Checks what depends on a node before it is drained or evicted.
#pragma once

#include <cstdint>
#include <vector>

#include "base/codec.h"
#include "net/messages/members.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// Returns what depends on a node in the partitions that the receiver leads.
struct CheckRemovalRequest {
  Member node;                  // with the latest decision about it, which the receiver applies first
  std::uint32_t key_epoch = 0;  // of the cluster secret; `busy` from a receiver that may not know all earlier evictions
  bool last_check = false;      // eviction follows: the receiver stops recording new copies on the node
  VORTEX_FIELDS(node, key_epoch, last_check)
};
struct CheckRemovalResponse {
  std::vector<std::uint32_t> partitions;  // partitions that the receiver leads; all counts are about these
  std::uint32_t votes = 0;                // partitions in which the node has a vote
  std::uint32_t lost = 0;                 // of those, partitions that have no majority without it
  std::uint32_t with_removed_voter = 0;   // partitions in which a removed node is still a voter
  std::uint64_t chunks = 0, bytes = 0;    // chunks of which the node holds a copy
  std::uint64_t last_copies = 0;          // of those, chunks without another available copy
  std::uint8_t replicas = 0;              // the highest number of copies that a directory or chunk requires
  std::uint64_t unreadable = 0;           // chunk records that cannot be read, and so may name the node
  VORTEX_FIELDS(partitions, votes, lost, with_removed_voter, chunks, bytes, last_copies, replicas, unreadable)
};

// clang-format off
#define VORTEX_REMOVAL_MESSAGES(X) \
  X(199, CheckRemoval, CheckRemovalRequest, CheckRemovalResponse, kFrameBodyMax, 0, 0, frame, true, member, normal)
// clang-format on
VORTEX_REMOVAL_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
