// Reads the content of a file's chunks, and renews the tokens and the hold for them.
#pragma once

#include <memory>
#include <vector>

#include "base/env.h"
#include "base/lru_cache.h"
#include "base/semaphore.h"
#include "chunker/manifest_reader.h"
#include "node/client/transfer/chunk_sources.h"
#include "node/model/protocol/metadata_client.h"

namespace vnetfs::node {

// The file whose chunks are read, for clients: it is opened again to renew its tokens.
struct ReadFile {
  std::string path;  // or a handle; empty: the tokens are not renewed
  chunker::Etag manifest{};
  std::optional<Id> changing;  // its id, if it is in chunks that a change could replace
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
        record_timeout_(options.record_timeout),
        keep_chunks_(options.keep_chunks),
        cache_(options.cache),
        sources_(env, files, holders, options),
        file_(std::move(file)),
        renewing_(env.loop(), 1) {
    if (options.holds_content && file_.changing) hold_later();
  }
  ~ChunkReader() override;
  ChunkReader(const ChunkReader&) = delete;
  ChunkReader& operator=(const ChunkReader&) = delete;

  // Reads bytes [from, from + count) of an extent that begins at `file_offset`. `not_found` when the file must be
  // opened again, because its content was replaced and chunks or tokens are gone. Bytes that patches replace may be
  // zeros.
  Task<Result<Buffer>> read(chunker::Extent extent, std::uint64_t file_offset, std::uint64_t from, std::uint64_t count);
  // The same, without copying the bytes of several shards into one buffer.
  Task<Result<Buffers>> read_buffers(chunker::Extent extent, std::uint64_t file_offset, std::uint64_t from,
                                     std::uint64_t count);
  // Reads an extent that covers several of the file, and what lies between them in their chunk. `permission_denied` if
  // this client may read only the bytes that belong to the file.
  Task<Result<Buffer>> read_across(chunker::Extent extent, std::uint64_t file_offset);
  // Finds the shards of extents that will be read soon, with one request.
  Task<void> prefetch(const std::vector<chunker::FileExtent>& extents);
  // Reads a manifest node. `not_found` when no holder has it and it has no chunk record.
  Task<Result<ByteVector>> load(ChunkId node) override;

 private:
  struct Plain;
  class FreshNodes;
  Task<Result<Buffers>> read_chunk(chunker::Extent extent, std::uint64_t file_offset, std::uint64_t from,
                                   std::uint64_t count);
  // The whole content of the extent's chunk. It is kept if it is more than the `count` bytes needed now.
  Task<Result<Buffer>> read_plain(std::shared_ptr<Plain> entry, chunker::Extent extent, std::uint64_t file_offset,
                                  std::uint64_t count);
  // Bytes of the content of a compressed chunk, without fetching its other blocks.
  Task<Result<Buffer>> read_blocks(chunker::Extent extent, std::uint64_t file_offset, std::uint64_t from,
                                   std::uint64_t count);
  Task<Result<Buffer>> fetch_plain(chunker::Extent extent, std::uint64_t file_offset);
  Task<Result<StoredBytes>> get(WantedBytes wanted);
  void hold_later();
  // Opens the file again if there is no token for the chunk.
  Task<Status> renew_token(WantedBytes wanted);

  Env& env_;
  ChunkLocator& files_;
  ChunkHolders& holders_;
  const Duration record_timeout_;
  const bool keep_chunks_;
  ChunkCache* const cache_;  // may be null
  ChunkSources sources_;
  const ReadFile file_;
  std::optional<TimerId> hold_timer_;
  Semaphore renewing_;
  std::optional<ChunkId> refused_node_;  // the manifest node whose new token was refused
  // So many compressed chunks are kept of which a part was read: the next read probably continues there.
  static constexpr std::size_t kPlainCached = 4;
  LruCache<ChunkId, std::shared_ptr<Plain>> plain_{kPlainCached};
};

}  // namespace vnetfs::node
