// An immutable file of sorted records.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "dht/tables/replica_files.h"

namespace vnetfs::dht {

// What a checkpoint says about a table.
struct TableInfo {
  struct ValueUse {
    std::uint32_t file = 0;
    std::uint64_t bytes = 0;  // that the table refers to
    VORTEX_FIELDS(file, bytes)
  };
  std::uint32_t number = 0;
  BlockHandle top;             // the file ends with it
  Version newest = 0;          // of its records
  std::uint16_t sections = 0;  // a bit for each one with records
  std::uint64_t bytes = 0;     // of all keys and values, wherever these are stored
  std::uint64_t tombstone_bytes = 0;
  std::vector<ValueUse> values;  // by file
  VORTEX_FIELDS(number, top, newest, sections, bytes, tombstone_bytes, values)

  std::uint64_t file_size() const { return top.offset + top.size; }
};

// Background work that reads much and once must not displace the blocks that clients need.
enum class Caching : std::uint8_t { keep, bypass };

// What a reader has read beyond the block that it needed. The amount grows while it reads in order.
struct ReadAhead {
  std::uint64_t offset = 0;
  ByteVector bytes;
};

class Table {
 public:
  // `damaged` if its file or a value file is missing or too short. Reads nothing.
  static Result<std::shared_ptr<const Table>> open(const ReplicaFiles& files, TableInfo info);
  // `index`: if given, used in place of the file's. The top block is last, and its offsets are positions in this list.
  Table(TableInfo info, DataFilePtr file, std::vector<DataFilePtr> value_files, std::vector<BlockPtr> index = {});

  const TableInfo& info() const { return info_; }
  const DataFilePtr& file() const { return file_; }
  // In the order of info().values.
  const std::vector<DataFilePtr>& value_files() const { return value_files_; }

  // Null if the block cannot be had without waiting.
  BlockPtr cached_block(BlockKind kind, BlockHandle handle, Caching caching, ReadAhead& ahead) const;
  Task<Result<BlockPtr>> read_block(BlockKind kind, BlockHandle handle, Caching caching, ReadAhead& ahead) const;

  // Whether it is known to have no record with the section and partition key of this sort key.
  bool lacks_prefix_of(ByteView key) const;
  void note_lacking_prefix_of(ByteView key) const;

 private:
  std::size_t bytes_to_read(BlockKind kind, BlockHandle handle, const ReadAhead& ahead) const;
  Result<BlockPtr> take_block(BlockKind kind, BlockHandle handle, ByteView from, Caching caching) const;

  const TableInfo info_;
  const DataFilePtr file_;
  const std::vector<DataFilePtr> value_files_;
  const std::vector<BlockPtr> index_;
  mutable BlockPtr top_;  // from its first use on
  mutable BlockCache::Share cached_;
  // The latest such partition key of each section. Names come in runs, and most tables have none of their directory.
  mutable std::array<std::optional<Id>, kSections> lacking_;
};
using TablePtr = std::shared_ptr<const Table>;
// From the newest to the oldest: for any key, a table has no older version than those behind it.
using TableList = std::shared_ptr<const std::vector<TablePtr>>;

// The value of a record that is `in_file()`, and was read from one of these tables.
Task<Result<ByteVector>> read_value(TableList tables, ValueLocation location);

}  // namespace vnetfs::dht
