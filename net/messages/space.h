// The disks of the nodes: free space, and what is wrong with them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// Sent to all members, every few seconds while less than a fifth of the sender's capacity is free.
struct AnnounceFreeSpaceRequest {
  std::uint32_t free_permille = 1000;
  VORTEX_FIELDS(free_permille)
};

// Sent to all members before the sender ends because of its disk.
struct AnnounceDiskFailureRequest {
  std::string why;
  VORTEX_FIELDS(why)
};

struct DiskFailure {
  NodeId node;
  std::string why;
  VORTEX_FIELDS(node, why)
};
// Of all metadata replicas on a node.
struct MetadataUsage {
  std::uint64_t bytes = 0;                   // records and small files
  std::uint64_t memory = 0, memory_max = 0;  // at the limit, the partitions that the node leads accept no files or data
  bool snapshots_full = false;               // the same, since records for snapshots take up their share of the memory
  VORTEX_FIELDS(bytes, memory, memory_max, snapshots_full)
};
struct DiskReport {
  NodeId node;
  std::uint64_t available = 0;        // on its disk; with a separate one for metadata, on the fuller one
  bool nearly_full = false;           // no files or data are added to the metadata
  bool full = false;                  // the reserve is in use
  std::uint64_t bytes_dead = 0;       // in the chunk store: erased, and not returned to the disk yet
  std::uint64_t bytes_condemned = 0;  // copies of deleted chunks that will be erased, according to the records led here
  std::vector<std::string> problems;  // found by the last start
  std::vector<DiskFailure> failures;  // of other nodes, as they announced before they ended
  MetadataUsage metadata;
  VORTEX_FIELDS(node, available, nearly_full, full, bytes_dead, bytes_condemned, problems, failures, metadata)
};
// Returns the report of the receiver, or those of all nodes that can be reached.
struct ReportDisksRequest {
  bool everywhere = false;
  VORTEX_FIELDS(everywhere)
};
struct ReportDisksResponse {
  std::vector<DiskReport> nodes;
  VORTEX_FIELDS(nodes)
};

// clang-format off
#define VORTEX_SPACE_MESSAGES(X) \
  X(200, AnnounceFreeSpace,   AnnounceFreeSpaceRequest,   Empty,   1 * kKiB,      0, 0, frame, true, member, normal) \
  X(201, AnnounceDiskFailure, AnnounceDiskFailureRequest, Empty, 4 * kKiB,      0, 0, frame, true, member, normal) \
  X(202, ReportDisks,         ReportDisksRequest,         ReportDisksResponse,         kFrameBodyMax, 0, 0, frame, true, client, normal)
// clang-format on
VORTEX_SPACE_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
