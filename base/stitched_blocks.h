// The compression functions of MD5 and SHA-256 in one loop. Use them through Md5 (hash.h).
#pragma once

#include <cstddef>
#include <cstdint>

namespace vnetfs {

inline constexpr std::size_t kHashBlock = 64;

struct HashedBlocks {
  std::uint32_t* state = nullptr;  // four words of MD5, or eight of SHA-256
  const std::uint8_t* bytes = nullptr;
};

// Hashes so many blocks with MD5, and with one or two SHA-256. Requires Md5::can_stitch().
void hash_stitched_blocks(HashedBlocks md5, const HashedBlocks* sha256, std::size_t sha256_count, std::size_t blocks);

}  // namespace vnetfs
