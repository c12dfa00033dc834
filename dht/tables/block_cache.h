// The decoded blocks that all tables of a node have used most recently.
#pragma once

#include <cstdint>
#include <list>
#include <unordered_map>

#include "dht/tables/block.h"

namespace vnetfs::dht {

// Unlike in an LruCache, the blocks of a table leave with it.
class BlockCache {
  struct Item;

 public:
  // The blocks of one table, by their offsets. The cache must outlive it.
  class Share {
   public:
    explicit Share(BlockCache& cache) : cache_(cache) {}
    ~Share();
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

    // Null if it is not in the cache.
    BlockPtr find(std::uint64_t offset);
    void add(std::uint64_t offset, BlockPtr block);

   private:
    BlockCache& cache_;
    std::unordered_map<std::uint64_t, std::list<Item>::iterator> items_;
  };

  explicit BlockCache(std::size_t capacity) : capacity_(capacity) {}
  std::size_t bytes() const { return bytes_; }

 private:
  struct Item {
    Share* share;
    std::uint64_t offset;
    BlockPtr block;
  };
  void remove(std::list<Item>::iterator item);

  const std::size_t capacity_;
  std::size_t bytes_ = 0;
  std::list<Item> items_;  // the least recently used first
};

}  // namespace vnetfs::dht
