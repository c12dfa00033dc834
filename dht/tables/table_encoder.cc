#include "dht/tables/table_encoder.h"

#include "base/check.h"
#include "base/hash.h"
#include "dht/tables/filter.h"

namespace vnetfs::dht {

namespace {
// The top block stays in memory, so only a table with few partition keys has a filter there.
constexpr std::size_t kTopFilterPrefixesMax = 2048;
}  // namespace

TableEncoder::TableEncoder(std::uint32_t number, const TableStore& store)
    : cipher_(store.cipher), data_block_bytes_(store.data_block_bytes), blocks_per_index_(store.blocks_per_index) {
  info_.number = number;
}

ByteVector TableEncoder::store_value(ByteView value) {
  const std::size_t begin = value_bytes.size();
  value_bytes.resize(begin + stored_value_size(0, cipher_));
  value_bytes.insert(value_bytes.end(), value.begin(), value.end());
  const MutableBytes stored = MutableBytes(value_bytes).subspan(begin);
  if (cipher_) cipher_->seal_in_place(as_bytes(kValueContext), stored);
  const ValueLocation location{std::uint32_t(value.size()), next_value_.file, next_value_.offset, xxh3(stored)};
  next_value_.offset += stored.size();
  return encode(location);
}

void TableEncoder::add(RecordVersion record) {
  CHECK(compare_bytes(data_.last_key(), record.key) <= 0);
  const std::size_t common = common_prefix(data_.last_key(), record.key);
  // All versions of a key are in one block, so that a lookup reads only one.
  if (common < record.key.size()) {
    if (data_.records().size() >= data_block_bytes_) end_data_block(record.key.first(common + 1));
    if (common < kKeyPrefixBytes || hashes_.empty()) hashes_.push_back(xxh3(record.key.first(kKeyPrefixBytes)));
    if (common < kKeyPrefixBytes && prefix_hashes_.size() <= kTopFilterPrefixesMax)
      prefix_hashes_.push_back(hashes_.back());
    hashes_.push_back(xxh3(record.key));
  }
  ByteVector location;
  if (record.value.size() > kTableValueMax) {
    location = store_value(record.value);
    record.kind = ValueKind::location;
    record.value = location;
  }
  if (record.kind == ValueKind::location)
    value_use_[record.location().file] += stored_value_size(record.value_size(), cipher_);
  info_.newest = std::max(info_.newest, record.version);
  info_.sections |= static_cast<std::uint16_t>(1 << record.key.front());
  info_.bytes += record.bytes();
  if (record.deleted()) info_.tombstone_bytes += record.bytes();
  data_.add(record);
}

BlockHandle TableEncoder::write_block(BlockKind kind, ByteView filter, BlockBuilder& records) {
  const std::size_t before = table_bytes.size();
  encode_block(kind, filter, records.records(), {info_.number, size_}, cipher_, table_bytes);
  records.clear();
  const BlockHandle handle{size_, static_cast<std::uint32_t>(table_bytes.size() - before)};
  size_ += handle.size;
  return handle;
}

void TableEncoder::end_data_block(ByteView bound) {
  index_.add(bound, write_block(BlockKind::data, ByteView(), data_));
  if (index_.count() == blocks_per_index_) end_index_block(bound);
}

void TableEncoder::end_index_block(ByteView bound) {
  top_.add(bound, write_block(BlockKind::index, make_filter(hashes_), index_));
  hashes_.clear();
}

TableInfo TableEncoder::finish() {
  CHECK(data_.count() > 0);
  ByteVector bound = to_vector(data_.last_key());
  bound.push_back(0);
  end_data_block(bound);
  if (index_.count() > 0) end_index_block(bound);
  const bool few = prefix_hashes_.size() <= kTopFilterPrefixesMax;
  info_.top = write_block(BlockKind::top, few ? make_filter(prefix_hashes_) : ByteVector(), top_);
  for (const auto& [file, bytes] : value_use_) info_.values.push_back({file, bytes});
  return info_;
}

}  // namespace vnetfs::dht
