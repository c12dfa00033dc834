// Comparing disks with the chunk records, and commands for the managers.
#pragma once

#include <cstdint>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

struct CopyId {
  ChunkId chunk;
  std::uint64_t epoch = 0, sequence = 0;
  std::uint16_t shard = 0;  // the form of a shard; zero for a copy
  VORTEX_FIELDS(chunk, epoch, sequence, shard)
};

// Compares the chunks on the sender's disk with the chunk records, for these partitions and all ids from `from` to
// `to`, both included. Except in CopyId, shards are named by the ids of their values.
struct CompareInventoryRequest {
  std::vector<std::uint32_t> partitions;
  Id from, to;
  std::vector<ChunkId> held;
  VORTEX_FIELDS(partitions, from, to, held)
};
struct CompareInventoryResponse {
  std::vector<std::uint32_t> compared;  // partitions that the responding node leads; others were not compared
  std::vector<CopyId> missing;          // copies that the records list and the sender does not have
  std::vector<ChunkId> unexpected;      // chunks that the sender has and no record lists
  std::vector<ChunkId> needed;          // the same, but files use them, and too little is recorded to read them
  bool degraded = false;                // a chunk in the range lacks available copies or shards, on any node
  VORTEX_FIELDS(compared, missing, unexpected, needed, degraded)
};
// Corrects the chunk records after the sender has checked its disk again: copies up to these numbers that it does not
// have, and orphaned copies that it has had for long. Sent to the leaders of the partitions; if the leader has changed,
// the conditions of each write still hold.
struct ReconcileCopiesRequest {
  std::vector<CopyId> gone;
  std::vector<CopyId> strays;
  VORTEX_FIELDS(gone, strays)
};
struct ReconcileCopiesResponse {
  std::uint32_t reconciled = 0;
  VORTEX_FIELDS(reconciled)
};

// Reads what is left of one copy or shard of a chunk on the receiver's disk; the response's payload has the bytes.
// `not_found` if there is no further one.
struct ReadRemainsRequest {
  ChunkId chunk;
  std::uint32_t skip = 0;  // how many the sender has read
  VORTEX_FIELDS(chunk, skip)
};
struct ReadRemainsResponse {
  std::uint16_t form = 0;
  ByteVector blocks;  // for each 64 KiB: 0 if damaged, 1 if the checksum is lost, 2 if intact
  VORTEX_FIELDS(form, blocks)
};

enum class ManagerCommand : std::uint8_t {
  pause_repair,
  resume_repair,
  resume_repair_anyway,  // even if many members appear to be dead
  pause_rebalance,
  resume_rebalance,
  set_rate,     // bytes per second and node; 0: no limit
  start_scrub,  // on every node
  reset_peaks,  // on every node
};
constexpr ManagerCommand max_enum_value(ManagerCommand) { return ManagerCommand::reset_peaks; }
struct ControlManagersRequest {
  ManagerCommand what = ManagerCommand::resume_repair;
  std::uint64_t rate_bytes = 0;
  bool everywhere = false;     // the receiver forwards the command to all other nodes
  bool erase_orphans = false;  // the scrub erases the objects in tiers that no record names
  VORTEX_FIELDS(what, rate_bytes, everywhere, erase_orphans)
};
struct ControlManagersResponse {
  std::uint32_t nodes = 0;  // number of nodes that were reached
  VORTEX_FIELDS(nodes)
};

// clang-format off
#define VORTEX_REPAIR_MESSAGES(X) \
  X(194, CompareInventory, CompareInventoryRequest, CompareInventoryResponse, kFrameBodyMax, 0, 0, frame, true, member, normal) \
  X(195, ReconcileCopies,    ReconcileCopiesRequest,    ReconcileCopiesResponse,    kFrameBodyMax, 0, 0, frame, true, member, normal) \
  X(196, ReadRemains, ReadRemainsRequest, ReadRemainsResponse, 1 * kKiB, 0, kPayloadMax, frame, true, member, bulk) \
  X(197, ControlManagers, ControlManagersRequest, ControlManagersResponse, 1 * kKiB,      0, 0, frame, true, admin, normal)
// clang-format on
VORTEX_REPAIR_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
