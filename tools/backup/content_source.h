// The content of a file in a backup, as a stream with holes.
#pragma once

#include <map>
#include <vector>

#include "base/env.h"
#include "base/lru_cache.h"
#include "base/pending_result.h"
#include "base/semaphore.h"
#include "base/task_group.h"
#include "node/client/transfer/stream.h"
#include "node/model/schema/patches.h"
#include "tools/backup/repository.h"

namespace vnetfs::backup {

class ContentSource final : public node::ByteSource {
 public:
  // The arguments must outlive it. The entry must be a valid one of a regular file.
  ContentSource(Env& env, const Repository& repository, const Entry& entry)
      : env_(env), repository_(repository), entry_(entry) {
    if (!entry.patches.empty()) patches_ = node::Patches::decode(entry.patches).value();
    if (entry.small()) rest_ = Extent{key_of_small_file(entry.inode.etag).hash, 0, entry.inode.size};
  }

  // `damaged` if an object is missing or does not fit the entry.
  Task<Result<node::Piece>> read(MutableBytes into) override;
  // Await it before destruction.
  Task<void> stop() { return loads_.stop(); }

 private:
  // The extents of a file that was changed in place alternate between a few chunks.
  static constexpr std::size_t kChunksKept = 4;
  // Several loads keep a link busy. They run further ahead, so that they go on while the next chunk is late.
  static constexpr std::size_t kLoadsAtOnce = 3, kExtentsAhead = 10;

  Task<void> load(ChunkId chunk, PendingResult<ByteVector>& content);
  // Returns when the chunk of the current extent is at hand.
  Task<Status> load_chunks();
  Result<node::Piece> read_now(MutableBytes into);
  Status next_extent();
  Result<ByteView> bytes_of(const Extent& extent);

  Env& env_;
  const Repository& repository_;
  const Entry& entry_;
  node::Patches patches_;
  std::vector<Extent> extents_;  // the current list
  std::size_t lists_taken_ = 0, extents_taken_ = 0;
  Extent rest_;  // of the current extent, from `offset_` on
  std::uint64_t offset_ = 0;
  LruCache<ChunkId, ByteVector> chunks_{kChunksKept};
  std::map<ChunkId, PendingResult<ByteVector>> loading_;
  Semaphore turns_{env_.loop(), 1};
  TaskGroup loads_{env_.loop()};
};

}  // namespace vnetfs::backup
