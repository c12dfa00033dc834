#include "dht/tables/merge_policy.h"

#include <algorithm>
#include <map>
#include <numeric>

namespace vnetfs::dht {

namespace {
// All tables are merged when one part in so many is garbage, and that is at least so many blocks.
constexpr std::uint64_t kGarbageOneIn = 3, kGarbageOneInEager = 8;
constexpr std::uint64_t kGarbageBlocks = 256, kGarbageBlocksEager = 1;
constexpr std::uint64_t kSparseOneIn = 16;
static_assert(kSparseOneIn > kGarbageOneInEager, "emptying all sparse files ends the need for merges");
}  // namespace

// Each such merge rewrites the tables, which must not cost much more than the values do.
std::uint64_t TableUsage::moved_bytes_max() const { return std::max(kValueFileBytes, 2 * file_bytes); }

TableUsage usage_of(std::span<const TablePtr> tables) {
  TableUsage usage;
  std::map<std::uint32_t, TableUsage::ValueFile> files;
  for (const TablePtr& table : tables) {
    const TableInfo& info = table->info();
    usage.file_bytes += info.file_size();
    usage.bytes += info.bytes;
    usage.tombstone_bytes += info.tombstone_bytes;
    for (std::size_t i = 0; i < info.values.size(); ++i) {
      TableUsage::ValueFile& values = files[info.values[i].file];
      values.file = table->value_files()[i];
      values.used += info.values[i].bytes;
    }
  }
  for (const auto& [number, values] : files) {
    const std::uint64_t size = values.file->size, waste = size - std::min(size, values.used);
    usage.value_bytes += values.used;
    usage.value_waste += waste;
    if (waste > size / kSparseOneIn) usage.sparse.push_back(values);
  }
  auto share_used = [](const TableUsage::ValueFile& values) { return values.used * 1000 / values.file->size; };
  std::ranges::stable_sort(usage.sparse, {}, share_used);
  return usage;
}

std::optional<std::size_t> choose_tables(std::span<const std::uint64_t> sizes) {
  std::optional<std::size_t> best;
  std::uint64_t least = UINT64_MAX;
  for (std::size_t first = 0; first + kTablesMerged <= sizes.size(); ++first) {
    const auto run = sizes.subspan(first, kTablesMerged);
    const std::uint64_t sum = std::accumulate(run.begin(), run.end(), std::uint64_t(0));
    if (sum >= least || (2 * std::ranges::max(run) > sum && sizes.size() < kTablesCrowded)) continue;
    least = sum;
    best = first;
  }
  return best;
}

bool worth_merging_all(const TableUsage& usage, std::uint64_t garbage, bool eager, std::size_t block_bytes) {
  const std::uint64_t gain = garbage + usage.value_waste, all = usage.bytes + usage.value_waste;
  return gain > all / (eager ? kGarbageOneInEager : kGarbageOneIn) &&
         gain >= block_bytes * (eager ? kGarbageBlocksEager : kGarbageBlocks);
}

std::vector<TableUsage::ValueFile> choose_value_files(const TableUsage& usage) {
  std::vector<TableUsage::ValueFile> chosen;
  std::uint64_t moved = 0;
  for (const TableUsage::ValueFile& values : usage.sparse) {
    moved += values.used;
    if (moved > usage.moved_bytes_max() && !chosen.empty()) break;
    chosen.push_back(values);
  }
  return chosen;
}

}  // namespace vnetfs::dht
