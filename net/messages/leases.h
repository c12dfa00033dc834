// Read leases; docs/design/leases.md describes them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "net/messages/message_row.h"
#include "net/messages/records.h"

namespace vnetfs::net {

// Asks a node for leases on partition keys whose partitions it leads, or to extend the sender's leases on them.
struct AcquireLeasesRequest {
  std::uint64_t holder = 0;  // identifies the sender's process
  std::vector<Id> partition_keys;
  VORTEX_FIELDS(holder, partition_keys)
};
struct AcquireLeasesResponse {
  ByteVector answers;                        // for each key, a LeaseAnswer (dht/leases/lease_table.h)
  std::vector<PartitionLocation> locations;  // of partitions that this node does not lead
  VORTEX_FIELDS(answers, locations)
};

// Sent by the leader to a holder before records change. The response means that the holder does not rely on the leases
// any more. `forgotten`: they belong to an earlier process of the node.
struct RecallLeasesRequest {
  std::uint64_t holder = 0;
  std::vector<Id> partition_keys;
  VORTEX_FIELDS(holder, partition_keys)
};

// clang-format off
#define VORTEX_LEASES_MESSAGES(X) \
  X(156, AcquireLeases, AcquireLeasesRequest, AcquireLeasesResponse, kFrameBodyMax, 0, 0, frame, true, member, control) \
  X(157, RecallLeases,  RecallLeasesRequest,  Empty,  kFrameBodyMax, 0, 0, frame, true, member, control)
// clang-format on
VORTEX_LEASES_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
