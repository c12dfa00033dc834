// SHA-256 of several messages at once, in the lanes of vector registers. Use it through sha256_of_blocks() (hash.h).
#pragma once

#include <cstddef>
#include <cstdint>

namespace vnetfs {

inline constexpr std::size_t kSha256Lanes = 8;

struct Sha256Lanes {
  const std::uint8_t* messages[kSha256Lanes];
  std::uint8_t hashes[kSha256Lanes][32];
};

// All messages have this length, a multiple of 64. Requires AVX2.
void sha256_in_lanes(Sha256Lanes& lanes, std::size_t length);

}  // namespace vnetfs
