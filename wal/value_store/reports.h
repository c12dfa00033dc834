// Reports of opening and reclaiming.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "wal/value_store/location.h"
#include "wal/value_store/options.h"

namespace vnetfs::wal::values {

// Maximum number of damage reports that are listed. The inventory of the store's user finds all lost values.
inline constexpr std::size_t kDamagesNamedMax = 64 * kKiB;

// The result of opening a store.
struct OpenReport {
  bool created = false;
  bool index_damaged = false;      // the newest index checkpoint was not usable
  std::uint32_t index_number = 0;  // the one that was used; 0: none
  std::uint64_t records_read = 0;  // in segment tails
  std::uint64_t bytes_read = 0;
  std::uint64_t records_held = 0;                      // maximum number of values held in memory
  std::uint64_t repaired = 0;                          // headers in which a single-bit error was corrected
  std::vector<Damage> damaged;                         // was synced once and is damaged now
  std::vector<std::pair<Id, Location>> to_quarantine;  // values with corrected headers
  std::vector<Damage> torn;                            // written at the end of the last run, possibly never synced
};

struct ReclaimReport {
  std::uint64_t segments = 0;      // deleted
  std::uint64_t bytes_freed = 0;   // size of the deleted segments
  std::uint64_t bytes_copied = 0;  // live data that was copied
};

}  // namespace vnetfs::wal::values
