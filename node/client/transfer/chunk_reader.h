// Reads chunks from their holders: first from the ring's owners, then from other nodes in the chunk record. A slow read
// is hedged by a second one.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "base/env.h"
#include "base/lru_cache.h"
#include "base/semaphore.h"
#include "chunker/manifest_reader.h"
#include "node/model/protocol/chunk_holders.h"
#include "node/model/protocol/metadata_client.h"

namespace vnetfs::node {

struct ReadOptions {
  std::size_t copies = 3;  // owners to try before reading the chunk record
  Duration get_timeout = seconds(10);
  Duration record_timeout = seconds(10);
  // A read is hedged after this multiple of the node's usual time, bounded by `hedge_min` and `hedge_max`.
  unsigned hedge_factor = 4;
  Duration hedge_min = milliseconds(20), hedge_max = seconds(1);

  ReadOptions() {}
};

// The file whose chunks are read, for clients: it is opened again to renew its tokens.
struct ReadFile {
  std::string path;  // or a handle; empty: the tokens are not renewed
  chunker::Etag manifest{};
  ByteVector layout;  // an encoded FileLayout; empty: chunks that belong to the file only in part cannot be read

  ReadFile() {}
  explicit ReadFile(const OpenedFile& file);
};

class ChunkReader final : public chunker::NodeSource {
 public:
  ChunkReader(Env& env, ChunkLocator& files, ChunkHolders& holders, ReadOptions options = ReadOptions(),
              ReadFile file = ReadFile())
      : env_(env),
        files_(files),
        holders_(holders),
        options_(std::move(options)),
        file_(std::move(file)),
        renewing_(env.loop(), 1) {}

  // Reads bytes [from, from + count) of an extent that begins at `file_offset`. `not_found` when the file must be
  // opened again, because its content was replaced and chunks or tokens are gone. Bytes that patches replace may be
  // zeros.
  Task<Result<Buffer>> read(chunker::Extent extent, std::uint64_t file_offset, std::uint64_t from, std::uint64_t count);
  // Reads a manifest node. `not_found` when no holder has it and it has no chunk record.
  Task<Result<ByteVector>> load(ChunkId node) override;

 private:
  struct Race;
  struct Plain;
  class FreshNodes;
  struct Wanted {
    ChunkId chunk;
    std::uint64_t offset = 0, length = kChunkStoredMax;  // of the stored form
    bool whole = true;                                   // verify it
    std::optional<std::uint64_t> file_offset;            // where it is in the file, unless it is a manifest node
    // If set, a member reads `length` bytes of the file, which are in this chunk, and `chunk` is the id of the layout.
    std::optional<ChunkId> part_of;
  };
  Task<Result<Buffer>> read_chunk(chunker::Extent extent, std::uint64_t file_offset, std::uint64_t from,
                                  std::uint64_t count);
  // The whole content of the extent's chunk. It is kept if it is more than the extent.
  Task<Result<Buffer>> read_plain(chunker::Extent extent, std::uint64_t file_offset);
  Task<Result<Buffer>> fetch_plain(chunker::Extent extent, std::uint64_t file_offset);
  Task<Result<HeldBytes>> get(Wanted wanted);
  Task<Result<HeldBytes>> get_from_holders(Wanted wanted);
  // Opens the file again if there is no token for the chunk.
  Task<Status> renew_token(Wanted wanted);
  static Result<ByteVector> node_in(const Result<HeldBytes>& held, const ChunkId& node);
  Task<Result<HeldBytes>> request(const Wanted& wanted, const NodeId& node);
  Task<void> ask(Race& race, NodeId node);
  Task<Result<HeldBytes>> race(Race& race, std::vector<NodeId> nodes);
  Duration hedge_delay(const NodeId& node) const;
  void note(const NodeId& node, Duration took);

  Env& env_;
  ChunkLocator& files_;
  ChunkHolders& holders_;
  const ReadOptions options_;
  const ReadFile file_;
  Semaphore renewing_;
  std::optional<ChunkId> refused_node_;  // the manifest node whose new token was refused
  std::map<NodeId, Duration> usual_;     // moving average of the time of a read
  // Overwrites divide a chunk into many extents. So many chunks of such extents are kept, to fetch each only once.
  static constexpr std::size_t kPlainCached = 4;
  LruCache<ChunkId, std::shared_ptr<Plain>> plain_{kPlainCached};
};

}  // namespace vnetfs::node
