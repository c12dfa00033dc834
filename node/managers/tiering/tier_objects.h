// Uploads, verifies, reads and erases the objects that chunk records name.
#pragma once

#include "base/lru_cache.h"
#include "node/managers/replication/repair_port.h"
#include "node/server/service/files_stack.h"
#include "node/server/tiers/tier_registry.h"

namespace vnetfs::node {

inline constexpr Duration kObjectRecordTimeout = seconds(20);

class TierObjects final : public TierPort {
 public:
  // The arguments must outlive it.
  TierObjects(Env& env, TierRegistry& registry, FilesStack& files)
      : env_(env),
        registry_(registry),
        files_(files),
        records_(files.chunk_records()),
        uploads_(env.loop(), kUploadsAtOnce),
        read_backs_(env.loop(), kReadBacksAtOnce) {}

  Task<Result<TierObject>> upload(ChunkId chunk) override;
  Task<Result<bool>> verify(ChunkId chunk, TierObject object) override;
  Task<Result<std::optional<TierObject>>> find(ChunkId chunk) override;

  // Reads an object on behalf of clients, which are not told where the store is. See ChunkHolders::get_tiered().
  Task<Result<Chunk>> read(ChunkId chunk, std::uint64_t offset, std::uint64_t length);
  // The whole chunk. Like verify(), it notes in the record whether the object is intact.
  Task<Result<Buffer>> read_all(ChunkId chunk, TierObject object);
  // `unreachable` while the store does not respond.
  Task<Status> erase(ChunkId chunk, TierObject object);

 private:
  // Reading back takes the other direction of the link. An object that waits for it holds no memory.
  static constexpr std::size_t kUploadsAtOnce = 8, kReadBacksAtOnce = 6, kCachedBytes = 32 * kMiB;
  static constexpr Duration kReadTimeout = seconds(25);

  // Reads the chunk into one buffer and compares it with its id: wrong bytes would replace an object, and be blamed on
  // the store.
  Task<Result<StoredBytes>> read_from_nodes(ChunkId chunk);
  // Erases what an earlier attempt has left. The chunk has just been read from the nodes of this record.
  Task<Status> discard(ChunkId chunk, ChunkRecords::Versioned known);
  // Releases `uploading` when the bytes are in the store.
  Task<Status> put_and_record(ChunkId chunk, TierObject object, Buffer stored, Permit uploading);
  Task<Result<Buffer>> read_range(ChunkId chunk, TierObject object, std::size_t offset, std::size_t length);

  Env& env_;
  TierRegistry& registry_;
  FilesStack& files_;
  ChunkRecords& records_;
  Semaphore uploads_, read_backs_;
  // Compressed chunks, of which a reader asks for the index first, and then for blocks.
  LruCache<decltype(TierObject::nonce), Buffer> cache_{kCachedBytes};
};

}  // namespace vnetfs::node
