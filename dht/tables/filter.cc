#include "dht/tables/filter.h"

#include <algorithm>

namespace vnetfs::dht {

namespace {

constexpr std::size_t kFilterBitsPerKey = 10, kFilterBytesMin = 8;
constexpr std::uint32_t kFilterProbes = 7;

std::size_t probed_bit(std::uint64_t hash, std::uint32_t probe, std::size_t bytes) {
  const std::uint32_t mixed = static_cast<std::uint32_t>(hash) + probe * static_cast<std::uint32_t>(hash >> 32);
  return mixed * std::uint64_t(8 * bytes) >> 32;
}

}  // namespace

ByteVector make_filter(std::span<const std::uint64_t> hashes) {
  ByteVector filter(std::max(kFilterBytesMin, hashes.size() * kFilterBitsPerKey / 8));
  for (const std::uint64_t hash : hashes) {
    for (std::uint32_t probe = 0; probe < kFilterProbes; ++probe) {
      const std::size_t bit = probed_bit(hash, probe, filter.size());
      filter[bit / 8] |= static_cast<std::uint8_t>(1 << bit % 8);
    }
  }
  return filter;
}

bool may_contain(ByteView filter, std::uint64_t hash) {
  for (std::uint32_t probe = 0; probe < kFilterProbes && !filter.empty(); ++probe) {
    const std::size_t bit = probed_bit(hash, probe, filter.size());
    if ((filter[bit / 8] >> bit % 8 & 1) == 0) return false;
  }
  return true;
}

}  // namespace vnetfs::dht
