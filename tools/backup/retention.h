// Which backups to keep, and which one to restore. Days, weeks and months are those of UTC; weeks begin on Monday.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/backup/format.h"

namespace vnetfs::backup {

struct Retention {
  std::uint64_t last = 0;
  // The latest backup of each of so many days, weeks and months that have one.
  std::uint64_t daily = 0, weekly = 0, monthly = 0;
};

// Takes the backups in the order of their numbers, and returns the numbers of those that no rule keeps. The latest one
// is always kept. A backup with files left out does not take the place of a complete one.
std::vector<std::uint32_t> expired_backups(const std::vector<Summary>& backups, const Retention& retention);

// The last nanosecond of "2026-12-22", "2026-12-22 02:08" or "2026-12-22 02:08:30". A T may replace the space.
Result<node::FileTime> parse_time_limit(std::string text);

}  // namespace vnetfs::backup
