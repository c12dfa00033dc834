// How the files of a directory are stored. New directories and files inherit the policy of their directory.
#pragma once

#include <cstdint>

#include "base/limits.h"
#include "chunker/policy.h"

namespace vnetfs::node {

inline constexpr std::uint8_t kReplicasMax = 16;

struct FilePolicy {
  chunker::Policy chunks;
  std::uint8_t replicas = 3;      // the number of copies that the managers maintain
  std::uint8_t replicas_min = 2;  // durable copies before a store is acknowledged
  std::uint32_t inline_max = kInlineMax;

  bool operator==(const FilePolicy&) const = default;
  VORTEX_FIELDS(chunks, replicas, replicas_min, inline_max)
};

// The size up to which a file is stored beside its inode. That content is not encrypted.
inline std::uint32_t inline_max_of(const FilePolicy& policy) {
  return policy.chunks.sealing == chunker::Sealing::none ? policy.inline_max : 0;
}

// Fails with `bad_config`, naming the setting and its valid values.
Status validate(const FilePolicy& policy);
// Fails with `unsupported` if the policy asks for erasure coding or encryption.
Status storable(const FilePolicy& policy);

}  // namespace vnetfs::node
