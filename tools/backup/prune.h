// Selects backups by their times, and removes them with the objects that no other backup needs.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/backup/format.h"
#include "tools/backup/repository.h"

namespace vnetfs::backup {

// Which backups to keep. Days, weeks and months are those of UTC; weeks begin on Monday.
struct KeptBackups {
  std::uint64_t last = 0;
  // The latest backup of each of so many days, weeks and months that have one.
  std::uint64_t daily = 0, weekly = 0, monthly = 0;
};

// Takes the backups in the order of their numbers, and returns the numbers of those that no rule keeps. The latest one
// is always kept. A backup with files left out does not take the place of a complete one. Nor does one of another
// cluster, or one after a return to old disks, take the place of the last backup before it.
std::vector<std::uint32_t> expired_backups(const std::vector<Summary>& backups, const KeptBackups& wanted);

// The last nanosecond of "2026-12-22", "2026-12-22 02:08" or "2026-12-22 02:08:30". A T may replace the space.
Result<node::FileTime> parse_time_limit(std::string text);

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
