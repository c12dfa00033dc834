// What the readers of one client have fetched of chunks. A chunk is named by its content, so nothing here becomes
// outdated, and all versions of all files can share it.
#pragma once

#include <map>
#include <optional>

#include "base/limits.h"
#include "base/lru_cache.h"
#include "chunker/blocks.h"
#include "chunker/manifest.h"

namespace vnetfs::node {

class DiskCache;

class ChunkCache {
 public:
  // Content has a limit of its own, so that a scan does not evict the nodes and indexes that every read needs.
  struct Limits {
    std::size_t content_bytes = 32 * kMiB, node_bytes = 16 * kMiB, index_bytes = 8 * kMiB;
  };
  // `disk` may be null, and must outlive it.
  explicit ChunkCache(Limits limits, DiskCache* disk = nullptr)
      : disk_(disk),
        chunk_bytes_max_(limits.content_bytes / 2),
        content_(limits.content_bytes),
        nodes_(limits.node_bytes),
        indexes_(limits.index_bytes) {}

  // A range of the uncompressed content, if one call of add_content() has added all of it.
  std::optional<Buffer> content(const ChunkId& chunk, std::uint64_t offset, std::uint64_t length) const;
  // Also adds it to the disk cache.
  void add_content(const ChunkId& chunk, std::uint64_t offset, Buffer bytes);
  // Where to look for content that is not in memory. May be null.
  DiskCache* disk() const { return disk_; }

  // These return null if there is none. The result is valid until the next change of the cache.
  const ByteVector* node(const ChunkId& node) const { return nodes_.find(node); }
  const chunker::BlockIndex* index(const ChunkId& chunk) const { return indexes_.find(chunk); }
  void add_node(const ChunkId& node, ByteVector bytes);
  void add_index(const ChunkId& chunk, chunker::BlockIndex index);
  // An index describes one copy, and others may have another form.
  void remove_index(const ChunkId& chunk) { indexes_.erase(chunk); }

 private:
  struct Content {
    std::map<std::uint64_t, Buffer> ranges;  // by offset; none contains another
    std::size_t cost = 0;
  };

  DiskCache* const disk_;
  const std::size_t chunk_bytes_max_;
  LruCache<ChunkId, Content> content_;
  LruCache<ChunkId, ByteVector> nodes_;
  LruCache<ChunkId, chunker::BlockIndex> indexes_;
};

}  // namespace vnetfs::node
