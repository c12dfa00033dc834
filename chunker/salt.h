// A salt changes the ids of chunks, so that trees with different salts share none. It replaces no part of the content,
// and only 64 bits of the hash: the other 192 verify a chunk without knowledge of the salt.
#pragma once

#include <cstdint>

#include "base/id.h"

namespace vnetfs::chunker {

inline constexpr std::size_t kSaltOffset = 20;

// `hash`: the content_hash(). The salt 0 leaves it as it is.
inline ChunkId salted(Id hash, std::uint64_t salt) {
  for (std::size_t i = 0; i < sizeof salt; ++i) hash.bytes[kSaltOffset + i] ^= static_cast<std::uint8_t>(salt >> 8 * i);
  return hash;
}

inline std::uint64_t salt_of(const ChunkId& id, const Id& hash) {
  std::uint64_t salt = 0;
  for (std::size_t i = 0; i < sizeof salt; ++i)
    salt |= static_cast<std::uint64_t>(id.bytes[kSaltOffset + i] ^ hash.bytes[kSaltOffset + i]) << 8 * i;
  return salt;
}

// Whether content with this hash has this id, with any salt.
inline bool is_id_of(const ChunkId& id, const Id& hash) { return salted(hash, salt_of(id, hash)) == id; }

}  // namespace vnetfs::chunker
