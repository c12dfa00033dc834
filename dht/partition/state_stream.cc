#include "dht/partition/state_stream.h"

#include "base/endian.h"
#include "dht/partition/limits.h"

namespace vnetfs::dht {

namespace {

enum class Item : std::uint8_t { tables = 1, record = 2, record_in_file = 3, end = 4, epochs = 5, next_map = 6 };

constexpr std::size_t kItemHead = sizeof(std::uint32_t) + sizeof(Item);
constexpr std::size_t kTablesPart = 64 * kKiB;
constexpr std::size_t kItemMax = kRecordValueMax + kRecordNameMax + 64;
static_assert(kTablesPart < kItemMax);
// Sessions and transactions with their intended writes.
constexpr std::size_t kTablesMax = 1 * kGiB;

Error broken(const char* what) { return Error(Code::damaged, std::string("invalid partition state: ") + what); }

// Returns the encoder for the content.
Encoder begin_item(Item kind, std::size_t size, ByteVector& out) {
  Encoder encoder(out);
  encoder(static_cast<std::uint32_t>(size), static_cast<std::uint8_t>(kind));
  return encoder;
}

}  // namespace

void write_tables(const ByteVector& tables, ByteVector& out) {
  for (std::size_t at = 0; at < tables.size(); at += kTablesPart) {
    ByteView part = ByteView(tables).subspan(at, std::min(kTablesPart, tables.size() - at));
    begin_item(Item::tables, part.size(), out).put_raw(part);
  }
}

void write_epochs(const SnapshotEpochs& epochs, ByteVector& out) {
  ByteVector content;
  Encoder encoder(content);
  epochs.encode(encoder);
  begin_item(Item::epochs, content.size(), out).put_raw(content);
}

void write_next_map(std::size_t map, ByteVector& out) {
  begin_item(Item::next_map, sizeof(std::uint32_t), out).put(static_cast<std::uint32_t>(map));
}

void write_record(const KeyView& key, Version version, ByteView value, bool in_file, ByteVector& out) {
  constexpr std::size_t kFields = Id::kSize + sizeof(Version) + sizeof(std::uint16_t);
  begin_item(in_file ? Item::record_in_file : Item::record, kFields + key.name.size() + value.size(), out);
  Encoder encoder(out);
  encoder(key.partition_key, version, static_cast<std::uint16_t>(key.name.size()));
  encoder.put_raw(key.name);
  encoder.put_raw(value);
}

void write_end(std::uint64_t records, ByteVector& out) { begin_item(Item::end, sizeof(records), out).put(records); }

Status StateReader::feed(ByteView bytes, std::size_t in_memory_max) {
  while (!bytes.empty()) {
    if (ended_) return broken("data after the end");
    // Only items that arrived in parts are copied.
    ByteView item = bytes;
    if (!rest_.empty()) {
      const std::size_t content = rest_.size() < kItemHead ? 0 : load_le<std::uint32_t>(rest_.data());
      const std::size_t taken = std::min(kItemHead + content - rest_.size(), bytes.size());
      rest_.insert(rest_.end(), bytes.begin(), bytes.begin() + static_cast<std::ptrdiff_t>(taken));
      bytes = bytes.subspan(taken);
      item = rest_;
    }
    const bool headed = item.size() >= kItemHead;
    const std::size_t size = headed ? load_le<std::uint32_t>(item.data()) : 0;
    if (size > kItemMax) return broken("item too large");
    if (!headed || item.size() < kItemHead + size) {
      if (!rest_.empty()) continue;
      rest_ = to_vector(bytes);
      return Status();
    }
    RETURN_IF_ERROR(take_item(item.first(kItemHead + size), in_memory_max));
    if (rest_.empty()) {
      bytes = bytes.subspan(kItemHead + size);
    } else {
      rest_.clear();
    }
  }
  return Status();
}

Status StateReader::take_item(ByteView item, std::size_t in_memory_max) {
  const auto kind = static_cast<Item>(item[sizeof(std::uint32_t)]);
  ByteView content = item.subspan(kItemHead);
  if (kind == Item::tables) {
    if (tables_taken_ || tables_.size() + content.size() > kTablesMax) return broken("misplaced or oversized tables");
    tables_.insert(tables_.end(), content.begin(), content.end());
    return Status();
  }
  if (!tables_taken_) RETURN_IF_ERROR(take_tables());
  if (kind == Item::record || kind == Item::record_in_file) return take_record(item, in_memory_max);
  if (kind == Item::epochs) return take_epochs(content);
  if (kind == Item::next_map) return take_next_map(content);
  if (kind != Item::end || content.size() != sizeof(std::uint64_t)) return broken("unknown item kind");
  if (load_le<std::uint64_t>(content.data()) != records_) return broken("record count does not match");
  ended_ = true;
  return Status();
}

Status StateReader::take_tables() {
  Decoder decoder(tables_);
  if (!partition_.decode_tables(decoder) || !decoder.finished()) return broken("invalid tables");
  tables_taken_ = true;
  tables_ = ByteVector();
  return Status();
}

Status StateReader::take_epochs(ByteView content) {
  Decoder decoder(content);
  const bool first = records_ == 0 && !partition_.epochs().used();
  if (!first || !partition_.decode_epochs(decoder) || !decoder.finished()) return broken("invalid epochs");
  return Status();
}

Status StateReader::take_next_map(ByteView content) {
  std::uint32_t map = 0;
  Decoder decoder(content);
  decoder.get(map);
  if (!decoder.finished() || map != map_ + 1 || map > partition_.epochs().retained().size())
    return broken("records of an unknown epoch");
  map_ = map;
  last_.reset();
  return Status();
}

Status StateReader::take_record(ByteView item, std::size_t in_memory_max) {
  const bool in_file = static_cast<Item>(item[sizeof(std::uint32_t)]) == Item::record_in_file;
  Decoder decoder(item.subspan(kItemHead));
  Id partition_key;
  Version version = 0;
  std::uint16_t name_size = 0;
  decoder(partition_key, version, name_size);
  ByteView name = decoder.take(name_size);
  if (!decoder.ok() || version == 0 || name.size() > kRecordNameMax) return broken("truncated record");
  ByteView value = decoder.take(decoder.left());
  if (value.size() > kRecordValueMax || (in_file && !decode<ValueLocation>(value).ok())) return broken("invalid value");
  const KeyView key(partition_key, name);
  if (last_ && compare(key, *last_) <= 0) return broken("records out of order");
  last_ = key.copy();
  ++records_;
  if (!in_file && value.size() > in_memory_max) {
    large_.push_back({.key = *last_, .version = version, .value = to_vector(value), .map = map_});
    return Status();
  }
  if (!partition_.restore_record(key, version, value, in_file, map_)) return broken("record of another epoch");
  return Status();
}

Status StateReader::finish() {
  if (!ended_ || !rest_.empty()) return broken("truncated");
  return Status();
}

}  // namespace vnetfs::dht
