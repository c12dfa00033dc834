// How the files of a directory are stored. It follows from the settings that apply there (directory_settings.h).
#pragma once

#include <cstdint>

#include "base/limits.h"
#include "chunker/policy.h"
#include "node/model/schema/storage_class.h"

namespace vnetfs::node {

inline constexpr std::uint8_t kReplicasMax = 16;

// Chunks whose stored form is smaller keep their copies: shards would cost more requests than they save space.
inline constexpr std::size_t kCodedBytesMin = 256 * kKiB;

// Smaller ones stay on the disks instead of going to a tier. That includes all manifest nodes.
inline constexpr std::size_t kTieredBytesMin = 16 * kKiB;

// How a chunk should be stored.
struct Protection {
  std::uint8_t replicas = 3;  // while it is not coded
  chunker::CodePolicy code;
  ClassPolicy classes;
  bool operator==(const Protection&) const = default;
  VORTEX_FIELDS(replicas, code, classes, kExtensions)
};
// For a chunk that is shared: the most copies, and a code only if both have one. Then the highest m wins, and among
// equals the lowest k, so the order of references does not matter. The result has no classes.
Protection combine(const Protection& a, const Protection& b);

struct FilePolicy {
  chunker::Policy chunks;
  std::uint8_t replicas = 3;      // the number of copies that the managers maintain
  std::uint8_t replicas_min = 2;  // durable copies before a store is acknowledged
  std::uint32_t inline_max = kInlineMax;
  std::uint64_t salt = 0;  // for the ids of new chunks; a secret of each tenant
  ClassPolicy classes;

  // The number of copies of chunks that are not coded, or not yet: they survive as many failures as the code.
  std::uint8_t copies() const { return std::max(replicas, static_cast<std::uint8_t>(chunks.code.parity + 1)); }
  Protection protection() const { return {copies(), chunks.code, classes}; }

  bool operator==(const FilePolicy&) const = default;
  VORTEX_FIELDS(chunks, replicas, replicas_min, inline_max, kExtensions, salt, classes)
};

// Fails with `bad_config`, naming the setting and its valid values.
Status validate(const FilePolicy& policy);

}  // namespace vnetfs::node
