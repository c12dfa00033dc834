// Fetches a file or a range of it, in order, reading several chunks concurrently.
#pragma once

#include <string>

#include "base/block_allocator.h"
#include "node/client/transfer/chunk_reader.h"
#include "node/client/transfer/stream.h"
#include "node/client/transfer/transfer_memory.h"

namespace vnetfs::node {

struct FetchOptions {
  std::uint64_t offset = 0;
  std::uint64_t length = UINT64_MAX;  // truncated at the end of the file
  // Bytes requested and not yet written to the sink. Twice as much made fetching nearly half as fast, since it no
  // longer fit into memory that was used before.
  std::size_t window_bytes = kUnusedBlockBytesMax / 2;
  // May be null. The caller has reserved kNarrowWindow of it, which is all that a slow sink gets.
  TransferMemory* memory = nullptr;
  static constexpr std::size_t kNarrowWindow = 256 * kKiB;
  Duration record_timeout = seconds(30);
  ReadOptions read;
  bool accept_ciphertext = false;  // of an object that is encrypted with the key of an S3 client

  FetchOptions() {}
};

// The message of `not_found` from a fetch by path, if that is the cause.
inline constexpr std::string_view kChangedWhileFetched =
    "it was changed while it was read, and its old content is erased";

class Fetcher {
 public:
  Fetcher(Env& env, MetadataClient& files, ChunkHolders& holders) : env_(env), files_(files), holders_(holders) {}

  // Returns the inode whose content was fetched; all bytes are from one version of the file.
  Task<Result<Inode>> fetch(std::string path, ByteSink& sink, FetchOptions options);
  // Fetches a file that was opened before. `not_found` when it was changed since, and its chunks have been deleted.
  Task<Status> fetch(OpenedFile file, ByteSink& sink, FetchOptions options);

 private:
  // These fetch a range of a file in chunks, without patches and with them.
  Task<Status> fetch_extents(const OpenedFile& file, ByteSink& sink, std::uint64_t asked, std::uint64_t end,
                             const FetchOptions& options);
  Task<Status> fetch_patched(const OpenedFile& file, ByteSink& sink, std::uint64_t at, std::uint64_t end,
                             const FetchOptions& options);

  Env& env_;
  MetadataClient& files_;
  ChunkHolders& holders_;
};

}  // namespace vnetfs::node
