// Decides which tables of a replica are merged.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "dht/tables/table.h"

namespace vnetfs::dht {

// The space that the tables of a replica take.
struct TableUsage {
  struct ValueFile {
    DataFilePtr file;
    std::uint64_t used = 0;
  };
  std::uint64_t file_bytes = 0;                    // of the tables
  std::uint64_t bytes = 0, tombstone_bytes = 0;    // sums of those in TableInfo
  std::uint64_t value_bytes = 0, value_waste = 0;  // in value files: what tables refer to, and the rest
  std::vector<ValueFile> sparse;                   // worth being emptied; the emptiest first

  // What one merge moves at most, unless a single file has more.
  std::uint64_t moved_bytes_max() const;
};
TableUsage usage_of(std::span<const TablePtr> tables);

// The position of kTablesMerged adjacent tables, given their sizes from the newest on. The largest one is at most half
// of them, so that the size of a record's table at least doubles whenever the record is written again.
std::optional<std::size_t> choose_tables(std::span<const std::uint64_t> sizes);

// Whether all tables are merged to free space. `garbage`: the part of usage.bytes that the merge would drop. `eager`:
// the node has little to do, or little space.
bool worth_merging_all(const TableUsage& usage, std::uint64_t garbage, bool eager, std::size_t block_bytes);

// The value files that a merge of all tables empties.
std::vector<TableUsage::ValueFile> choose_value_files(const TableUsage& usage);

}  // namespace vnetfs::dht
