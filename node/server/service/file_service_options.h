// What the file service needs from the rest of the node.
#pragma once

#include <functional>
#include "net/dispatcher.h"
#include "node/model/access/chunk_tokens.h"
#include "node/model/protocol/chunk_holders.h"
#include "node/model/schema/redundancy.h"
#include "node/server/namespace/caller.h"
#include "node/server/service/edit_memory.h"
#include "node/server/throttle/copy_throttle.h"

namespace vnetfs::node {

class Snapshots;

struct FileServiceOptions {
  // Queue of uploads to confirm and releases to process. What does not fit is left to the garbage collector.
  std::size_t follow_ups_max = 4096;
  unsigned follow_up_workers = 4;
  // What takes longer is left to the garbage collector as well, so that it does not delay the rest.
  Duration follow_up_timeout = seconds(20);
  // The disks and machines that store chunks now: a store never requires more than that.
  std::function<Redundancy()> active = [] { return Redundancy{UINT8_MAX, UINT8_MAX}; };
  // Where a write with this partition key is durable when it is acknowledged. If not set, this
  // is assumed to be enough.
  std::function<Redundancy(const Id& partition_key)> durable_at;
  // Has a holder verify its copy and make it durable, and returns a receipt for that. `not_found` when it has none, or
  // a damaged one. If not set, chunks are not shared between access keys.
  std::function<Task<Result<Receipt>>(NodeId, ChunkId, Duration)> prove;
  // Where this member stores the chunks that changes and copies of files need. If not set, files are only replaced as a
  // whole.
  ChunkHolders* holders = nullptr;
  // A file to which so many uploads refer is changed only after one has replaced them all, which begins ahead of need.
  std::size_t uploads_max = kUploadsMax;
  // Memory for all changes of files together.
  std::size_t edit_bytes_max = EditMemory::kBytesMax;
  // Returns whether the node is a member of the cluster: copies on others do not count. If not set, all do.
  std::function<bool(const NodeId&)> member;
  // If not set, `.snapshots` is an ordinary name.
  Snapshots* snapshots = nullptr;
  // Issues and verifies tokens for clients. If not set, clients read no chunks.
  const ChunkTokenSealer* tokens = nullptr;
  // Measures the latency of client requests.
  CopyThrottle* throttle = nullptr;
  // The cluster's default number of copies. Only administrators may require more.
  std::function<std::uint32_t()> replicas;

  FileServiceOptions() {}
  Redundancy required_for(std::uint8_t copies) const {
    const Redundancy now = active();
    return {std::min(copies, now.disks), std::min(copies, now.machines)};
  }
};

}  // namespace vnetfs::node
