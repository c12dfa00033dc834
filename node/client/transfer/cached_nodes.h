// Keeps recently used manifest nodes in memory. They are named by their content, so none of them becomes outdated.
#pragma once

#include "base/limits.h"
#include "base/lru_cache.h"
#include "chunker/manifest_reader.h"

namespace vnetfs::node {

class CachedNodes final : public chunker::NodeSource {
 public:
  explicit CachedNodes(chunker::NodeSource& nodes, std::size_t bytes_max = 4 * kMiB)
      : nodes_(nodes), cache_(bytes_max) {}

  Task<Result<ByteVector>> load(ChunkId node) override {
    if (const ByteVector* known = cache_.find(node)) co_return *known;
    CO_ASSIGN_OR_RETURN(ByteVector bytes, co_await nodes_.load(node));
    keep(node, bytes);
    co_return bytes;
  }

  void keep(const ChunkId& node, ByteVector bytes) {
    const std::size_t size = bytes.size();
    cache_.put(node, std::move(bytes), size);
  }

 private:
  chunker::NodeSource& nodes_;
  LruCache<ChunkId, ByteVector> cache_;
};

}  // namespace vnetfs::node
