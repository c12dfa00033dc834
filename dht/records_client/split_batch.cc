#include "dht/records_client/split_batch.h"

#include <algorithm>
#include <map>
#include <numeric>

namespace vnetfs::dht {

namespace {

std::optional<PartitionNumber> only_partition_of(const Batch& batch, std::uint32_t partitions) {
  if (batch.writes.empty()) return std::nullopt;
  const PartitionNumber first = partition_of(batch.writes.front().key.partition_key, partitions);
  auto is_there = [=](const auto& item) { return partition_of(item.key.partition_key, partitions) == first; };
  if (!std::ranges::all_of(batch.conditions, is_there) || !std::ranges::all_of(batch.writes, is_there))
    return std::nullopt;
  return first;
}

std::vector<std::uint32_t> indexes_below(std::size_t count) {
  std::vector<std::uint32_t> indexes(count);
  std::iota(indexes.begin(), indexes.end(), 0);
  return indexes;
}

}  // namespace

std::vector<BatchPart> split(Batch batch, std::uint32_t partitions) {
  std::vector<BatchPart> sorted;
  if (const std::optional<PartitionNumber> only = only_partition_of(batch, partitions)) {
    sorted.push_back({*only, Batch(), indexes_below(batch.conditions.size()), indexes_below(batch.writes.size())});
    sorted.front().batch = std::move(batch);
    return sorted;
  }
  std::map<PartitionNumber, BatchPart> parts;
  for (std::uint32_t i = 0; i < batch.conditions.size(); ++i) {
    Condition& condition = batch.conditions[i];
    BatchPart& part = parts[partition_of(condition.key.partition_key, partitions)];
    part.batch.conditions.push_back(std::move(condition));
    part.conditions.push_back(i);
  }
  for (std::uint32_t i = 0; i < batch.writes.size(); ++i) {
    Write& write = batch.writes[i];
    BatchPart& part = parts[partition_of(write.key.partition_key, partitions)];
    part.batch.writes.push_back(std::move(write));
    part.writes.push_back(i);
  }
  for (auto& [partition, part] : parts) {
    part.partition = partition;
    part.batch.adds_data = batch.adds_data;
    part.batch.gives_way = batch.gives_way;
    sorted.push_back(std::move(part));
  }
  return sorted;
}

}  // namespace vnetfs::dht
