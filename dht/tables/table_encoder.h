// Turns sorted records into the bytes of a table and of its value files. Does no I/O, and may run on any thread.
#pragma once

#include <map>
#include <vector>

#include "dht/tables/table.h"

namespace vnetfs::dht {

class TableEncoder {
 public:
  TableEncoder(std::uint32_t number, const TableStore& store);

  // Where the next large values go.
  void use_value_file(std::uint32_t file, std::uint64_t offset) { next_value_ = {.file = file, .offset = offset}; }
  // In the order of a data block.
  void add(RecordVersion record);
  // At least one record must have been added.
  TableInfo finish();

  // What is to be appended to the table and to the value file. The caller empties them.
  ByteVector table_bytes, value_bytes;

 private:
  ByteVector store_value(ByteView value);
  // `bound`: above all keys so far, and not above any later one.
  void end_data_block(ByteView bound);
  void end_index_block(ByteView bound);
  BlockHandle write_block(BlockKind kind, ByteView filter, BlockBuilder& records);

  const Cipher* const cipher_;
  const std::size_t data_block_bytes_, blocks_per_index_;
  TableInfo info_;
  std::uint64_t size_ = 0;
  BlockBuilder data_, index_, top_;
  std::vector<std::uint64_t> hashes_, prefix_hashes_;  // for the filters of index_ and top_
  ValueLocation next_value_;
  std::map<std::uint32_t, std::uint64_t> value_use_;  // bytes by file
};

}  // namespace vnetfs::dht
