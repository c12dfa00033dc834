// The store pipeline: converts a stream of bytes to chunks that are ready to be sent. Works on the pool, in bounded
// memory, and returns the chunks in order.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/limits.h"
#include "chunker/cutter.h"
#include "chunker/ordered_window.h"
#include "chunker/pack.h"

namespace vnetfs::chunker {

struct ReadyChunk {
  StoredChunk chunk;
  WindowShare share;  // the share of the pipeline's window that it occupies
};

// One producer (space, commit, write, finish) and one consumer (next), in two tasks on the loop thread. stop() must
// have returned before destruction. Boundaries are computed on the loop thread, for at most kPieceMax bytes at a time;
// everything else runs on the pool.
class Pipeline {
 public:
  // Larger windows are not faster: the chunks would no longer fit into the processor's cache and the block cache.
  static constexpr std::size_t kWindowDefault = 32 * kMiB;
  static constexpr std::size_t kPieceMax = 256 * kKiB;

  struct Options {
    std::uint64_t file_offset = 0;        // of the first byte, for appending to a file
    std::size_t window = kWindowDefault;  // maximum memory of chunks in progress, waiting or in use
    std::uint64_t salt = 0;
    bool computes_ids = true;                    // otherwise the consumer sets them
    std::size_t expected_bytes = kChunkSizeMax;  // of the stream, at most; a short one needs a smaller buffer
    Options() {}
  };
  // The policy must be valid.
  Pipeline(Loop& loop, Pool& pool, const Policy& policy, const Options& options);

  // The memory for the chunk that is being filled, at most, and for the complete ones that were not released yet.
  std::size_t buffer_memory() const;
  std::size_t window_memory() const { return window_.weight(); }

  // Returns the buffer for the next bytes of the stream. Never empty; valid until commit().
  Buffer space();
  // Adds `count` bytes that were written to space(). Waits while the window is full, until the consumer releases
  // chunks. If the task is cancelled, returns `cancelled` and abandons the stream.
  Task<Status> commit(std::size_t count);
  // Copies any number of bytes to the stream, and lets other tasks run in between. `bytes` must stay valid until it
  // returns.
  Task<Status> write(ByteView bytes);
  // Call after the last commit().
  Task<Status> finish();
  // Call if the stream is incomplete. From now on all calls return `cancelled`, so that the chunks are not mistaken for
  // the whole stream.
  void abandon();

  // Returns the next chunk, or nothing after the last one. Returns `cancelled` if the task is cancelled or the stream
  // was abandoned.
  Task<Result<std::optional<ReadyChunk>>> next();

  // Waits until the pool has finished all work of this pipeline, even in a cancelled task. Call after producer and
  // consumer have ended.
  Task<void> stop();

 private:
  Task<Status> emit();

  Loop& loop_;
  const Policy policy_;
  const std::uint64_t salt_;
  const bool computes_ids_;
  const std::size_t buffer_size_;  // of a new chunk; the rare chunk that is larger moves to a buffer of maximum size
  Cutter cutter_;
  std::uint64_t chunk_begin_;
  bool abandoned_ = false;
  std::optional<ChunkBuffer> buffer_;  // the current chunk
  OrderedWindow<ReadyChunk> window_;
};

}  // namespace vnetfs::chunker
