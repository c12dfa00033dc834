#include "tools/salvage/tiered_chunks.h"

#include <filesystem>

namespace vnetfs::salvage {

Task<void> TieredChunks::load(Env& env, const Sources& sources, std::vector<std::string> copies, DamageList& damage) {
  node::TierList all;
  for (const auto& directory : sources.ciphers.by_directory) {
    const auto list = co_await node::load_tier_list(env.disk(), directory.first, directory.second.get());
    if (list.ok()) all.merge(*list);
    if (!list.ok()) damage.add(directory.first + "/tiers", list.error());
  }
  std::error_code ignored;
  for (std::string& copy : copies) copy = std::filesystem::absolute(copy, ignored);
  for (node::Tier& tier : all.tiers) {
    std::vector<std::string> places = copies;
    if (!tier.removed) places.push_back(tier.url);
    Status found = Code::not_found;
    for (std::size_t i = 0; i < places.size() && !found.ok(); ++i) {
      tier.url = places[i];
      auto store = std::make_unique<node::TierStore>(env, tier, nullptr);
      found = co_await store->probe();
      if (found.ok()) stores_.push_back(std::move(store));
    }
    if (!found.ok() && !tier.removed) damage.add(tier.url, found.error());
  }
}

Task<bool> TieredChunks::has(ChunkId chunk) {
  for (const auto& store : stores_) {
    const auto page = co_await store->list(chunk, std::string());
    if (page.ok() && !page->objects.empty()) co_return true;
  }
  co_return false;
}

Task<Buffer> TieredChunks::read(ChunkId chunk, DamageList& damage) {
  for (const auto& store : stores_) {
    const auto page = co_await store->list(chunk, std::string());
    if (!page.ok()) damage.add(store->tier().url, page.error());
    for (std::size_t i = 0; page.ok() && i < page->objects.size(); ++i) {
      const auto stored = co_await store->read_all(chunk, page->objects[i].second);
      if (stored.ok()) co_return *stored;
      damage.add(store->tier().url, stored.error());
    }
  }
  co_return Buffer();
}

}  // namespace vnetfs::salvage
