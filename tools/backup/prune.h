// Removes backups, and the objects that no other backup needs.
#pragma once

#include <cstdint>
#include <vector>

#include "tools/backup/repository.h"

namespace vnetfs::backup {

struct Pruned {
  std::uint64_t objects = 0, bytes = 0;
};

// The number of objects that are in memory at a time, with 33 bytes each. More objects take more passes.
inline constexpr std::size_t kPrunedAtOnce = 2 * 1024 * 1024;

// Blocks. Removes nothing if a backup that stays cannot be read, since it might need any object. All backups that stay
// are complete after a crash at any point.
Result<Pruned> prune_backups(const Repository& repository, const std::vector<std::uint32_t>& expired,
                             std::size_t objects_at_once = kPrunedAtOnce);

}  // namespace vnetfs::backup
