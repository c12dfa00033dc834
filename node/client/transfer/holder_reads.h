// What reading copies and reading shards have in common: options, the times of holders, their errors, and the result.
#pragma once

#include <map>
#include <vector>

#include "node/model/protocol/chunk_holders.h"

namespace vnetfs::node {

class ChunkCache;

struct ReadOptions {
  std::size_t copies = 3;  // owners to try before reading the chunk record
  Duration get_timeout = seconds(10);
  Duration record_timeout = seconds(10);
  // How long a read is repeated while it needs a holder that is unreachable, but not known to be dead.
  Duration reconnect_timeout = seconds(10);
  // A read is hedged after this multiple of the node's usual time, bounded by `hedge_min` and `hedge_max`.
  unsigned hedge_factor = 4;
  Duration hedge_min = milliseconds(20), hedge_max = seconds(1);
  // Reads all available shards of coded chunks, and fails with `damaged` if one differs from the encoded chunk.
  bool verify_shards = false;
  bool from_tiers = true;
  // Of a compressed chunk, the reader keeps the rest for the next read. Otherwise it prefers single blocks.
  bool keep_chunks = true;
  // The reader needs the version that it has opened, also if that takes long and the file is overwritten meanwhile.
  bool holds_content = true;
  ChunkCache* cache = nullptr;  // shared by several readers, which it must outlive

  ReadOptions() {}
};

// A range of the stored form of a chunk.
struct StoredRange {
  ChunkId chunk;
  std::uint64_t offset = 0, length = kChunkStoredMax;
  bool whole = true;  // it is verified against the id
};

// Consecutive bytes, in the buffers in which they have arrived.
using Buffers = std::vector<Buffer>;
std::size_t total_size(const Buffers& buffers);
// Copies the bytes unless there is only one buffer.
Buffer concatenate(const Buffers& buffers);

struct StoredBytes {
  Buffers buffers;
  bool compressed = false;  // may differ from the extent, if the chunk was also stored with another file
};

class HolderTimes {
 public:
  // The options must outlive it.
  explicit HolderTimes(const ReadOptions& options) : options_(options) {}

  Duration hedge_delay(const NodeId& node) const;
  void note(const NodeId& node, Duration took);

 private:
  const ReadOptions& options_;
  std::map<NodeId, Duration> usual_;  // moving average of the time of a read
};

// The errors of the holders that were asked for one chunk.
struct HolderErrors {
  Error reported{Code::not_found};  // the one that tells most
  bool denied = false;              // by one holder, so by all
  bool missing = false;             // a node does not have the value, which may have moved
  bool reconnecting = false;        // a node may be reachable a moment later

  void add(ChunkHolders& holders, const NodeId& node, const Error& error);
};

}  // namespace vnetfs::node
