#include "dht/tables/block_cache.h"

namespace vnetfs::dht {

namespace {
// With the nodes of the list and the map, and the overhead of five allocations.
std::size_t cached_bytes(const Block& block) { return block.footprint() + 176; }
}  // namespace

BlockCache::Share::~Share() {
  for (const auto& [offset, item] : items_) cache_.remove(item);
}

BlockPtr BlockCache::Share::find(std::uint64_t offset) {
  const auto found = items_.find(offset);
  if (found == items_.end()) return nullptr;
  cache_.items_.splice(cache_.items_.end(), cache_.items_, found->second);
  return found->second->block;
}

void BlockCache::Share::add(std::uint64_t offset, BlockPtr block) {
  const auto [entry, is_new] = items_.try_emplace(offset);
  if (!is_new) return;
  cache_.bytes_ += cached_bytes(*block);
  entry->second = cache_.items_.insert(cache_.items_.end(), Item{this, offset, std::move(block)});
  while (cache_.bytes_ > cache_.capacity_) {
    const Item& oldest = cache_.items_.front();
    oldest.share->items_.erase(oldest.offset);
    cache_.remove(cache_.items_.begin());
  }
}

void BlockCache::remove(std::list<Item>::iterator item) {
  bytes_ -= cached_bytes(*item->block);
  items_.erase(item);
}

}  // namespace vnetfs::dht
