#include "node/server/scan/spare.h"

#include <algorithm>
#include <bit>

namespace vnetfs::node {

namespace {

// Each index that is in two domains doubles the work. Beyond this many, it counts in one only, which is on the safe
// side.
constexpr int kDuplicatesCountedMax = 6;

struct DomainShards {
  std::uint64_t domain = 0;
  chunker::ShardSet indexes = 0;
  int count() const { return std::popcount(indexes); }
};

// The fewest domains whose failure leaves fewer than `needed` indexes.
int fewest_fatal(std::vector<DomainShards> domains, int needed, int duplicates_max) {
  chunker::ShardSet all = 0;
  for (DomainShards& one : domains) {
    if ((one.indexes & all) != 0 && duplicates_max > 0) {
      const chunker::ShardSet own = std::exchange(one.indexes, 0);
      const int if_it_fails = 1 + fewest_fatal(domains, needed, duplicates_max - 1);
      if (std::popcount(own) >= needed) return if_it_fails;
      for (DomainShards& other : domains) other.indexes &= ~own;
      return std::min(if_it_fails, fewest_fatal(domains, needed - std::popcount(own), duplicates_max - 1));
    }
    one.indexes &= ~all;
    all |= one.indexes;
  }
  std::ranges::sort(domains, std::greater(), &DomainShards::count);
  std::size_t failed = 0;
  for (int left = std::popcount(all); left >= needed; ++failed) left -= domains[failed].count();
  return static_cast<int>(failed);
}

}  // namespace

Spare spare(const ChunkRecord& record, const Placement& placement, std::span<const NodeId> without) {
  auto counts = [&](const Holder& holder) {
    return placement.health(holder.node) == HolderState::available && std::ranges::count(without, holder.node) == 0;
  };
  dht::Spread copies;
  for (const Holder& holder : record.holders)
    if (counts(holder)) copies.add(placement.domains(holder.node));
  std::vector<std::pair<net::FailureDomains, chunker::ShardSet>> shards;
  if (record.stripe)
    for (const Holder& holder : record.stripe->shards)
      if (counts(holder)) shards.emplace_back(placement.domains(holder.node), index_bit(holder));
  const int needed = record.stripe ? std::max<int>(record.stripe->layout.code.data, 1) : 1;
  // All domains with a copy must fail, and take their shards with them.
  auto survived = [&](dht::Spread::Level level) {
    std::vector<DomainShards> domains;
    for (const auto& [at, index] : shards) {
      if (copies.beside(at, level) > 0) continue;
      auto known = std::ranges::find(domains, at.*level, &DomainShards::domain);
      if (known == domains.end()) known = domains.insert(known, {at.*level, 0});
      known->indexes |= index;
    }
    return static_cast<int>(copies.distinct(level)) + fewest_fatal(std::move(domains), needed, kDuplicatesCountedMax) -
           1;
  };
  return {survived(dht::Spread::kDisk), survived(dht::Spread::kMachine), survived(dht::Spread::kZone)};
}

}  // namespace vnetfs::node
