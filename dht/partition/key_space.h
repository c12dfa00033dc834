// Maps keys to partitions, and partitions to ids.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>

#include "base/check.h"
#include "base/endian.h"
#include "base/hash.h"
#include "base/id.h"

namespace vnetfs::dht {

using PartitionNumber = std::uint32_t;

// The number of partitions is fixed when the cluster is created.
inline constexpr std::uint32_t kPartitionsDefault = 256;
inline constexpr std::uint32_t kPartitionsMax = 65536;

constexpr bool valid_partition_count(std::uint32_t partitions) {
  return std::has_single_bit(partitions) && partitions <= kPartitionsMax;
}

// Partition keys that differ only behind so many bytes belong to the same partition.
inline constexpr std::size_t kPartitionedBytes = 30;

// Determined by the first bits of the partition key's hash.
inline PartitionNumber partition_of(Id partition_key, std::uint32_t partitions) {
  CHECK(valid_partition_count(partitions));
  std::fill(partition_key.bytes.begin() + kPartitionedBytes, partition_key.bytes.end(), 0);
  return static_cast<PartitionNumber>(((xxh3(partition_key.bytes) >> 32) * partitions) >> 32);
}

// The owners of this id in the ring should hold the partition; the nodes closest to it (by XOR) learn where it is. It
// consists of the partition's number, a one, and zeros.
inline Id partition_id(PartitionNumber partition, std::uint32_t partitions) {
  CHECK(valid_partition_count(partitions) && partition < partitions);
  const int bits = std::countr_zero(partitions);
  const std::uint64_t first = ((std::uint64_t(partition) << 1) | 1) << (63 - bits);
  Id id;
  store_be64(id.bytes.data(), first);
  return id;
}

}  // namespace vnetfs::dht
