#include "dht/tables/block.h"

#include <lz4.h>

#include <algorithm>

#include "base/check.h"
#include "base/hash.h"
#include "wal/files.h"

namespace vnetfs::dht {

namespace {

constexpr std::uint32_t kBlockMagic = 0x42545856;  // "VXTB"
constexpr std::size_t kRestartInterval = 8;
constexpr std::size_t kVarintBytesMax = 10;
constexpr std::size_t kBlockSumBytes = sizeof(std::uint64_t);
constexpr std::size_t kHandleBytes = 12;
// LZ4 cannot do better.
constexpr std::size_t kCompressionRatioMax = 256;

struct BlockHeader {
  std::uint64_t sum = 0;  // of all that follows
  std::uint32_t magic = 0;
  BlockKind kind = BlockKind::data;
  std::uint8_t compressed = 0;
  std::uint32_t payload_size = 0, content_size = 0;
};

BlockHeader header_in(ByteView bytes) {
  BlockHeader it;
  wal::load_fields(bytes.data(), it.sum, it.magic, it.kind, it.compressed, it.payload_size, it.content_size);
  return it;
}

std::uint64_t block_sum(ByteView stored, BlockPlace place) {
  return xxh3(stored.subspan(kBlockSumBytes)) ^ std::uint64_t(place.file) << 40 ^ place.offset;
}

auto seal_context(const BlockHeader& header, BlockPlace place) {
  return wal::packed_fields(header.magic, header.kind, header.compressed, header.content_size, place.file,
                            place.offset);
}

std::uint8_t* store_varint(std::uint8_t* to, std::uint64_t value) {
  for (; value >= 0x80; value >>= 7) *to++ = static_cast<std::uint8_t>(value | 0x80);
  *to++ = static_cast<std::uint8_t>(value);
  return to;
}

// Unlike a Decoder, this is inlined: every search reads dozens of them.
inline bool take_varint(ByteView& in, std::uint64_t& value) {
  value = 0;
  for (std::size_t i = 0; i < std::min(in.size(), kVarintBytesMax); ++i) {
    value |= std::uint64_t(in[i] & 0x7f) << (7 * i);
    if (in[i] >= 0x80) continue;
    in = in.subspan(i + 1);
    return true;
  }
  return false;
}

Error damaged_block(const char* what) { return Error(Code::damaged, what); }

}  // namespace

void BlockBuilder::add(const RecordVersion& record) {
  const std::size_t shared = count_++ % kRestartInterval == 0 ? 0 : common_prefix(last_key(), record.key);
  const ByteView rest = record.key.subspan(shared);
  std::array<std::uint8_t, 4 * kVarintBytesMax> head;
  std::uint8_t* end = store_varint(store_varint(head.data(), shared), rest.size());
  end = store_varint(store_varint(end, record.version), record.value.size() << 2 | std::size_t(record.kind));
  records_.insert(records_.end(), head.data(), end);
  records_.insert(records_.end(), rest.begin(), rest.end());
  records_.insert(records_.end(), record.value.begin(), record.value.end());
  last_key_.assign(shared, rest);
}

void BlockBuilder::add(ByteView bound, BlockHandle block) {
  const auto handle = wal::packed_fields(block.offset, block.size);
  add({.key = bound, .value = handle});
}

void BlockBuilder::clear() {
  records_.clear();
  count_ = 0;
}

void BlockCursor::begin(ByteView records) {
  rest_ = records;
  key_.assign(0, ByteView());
  next();
}

[[gnu::flatten]] void BlockCursor::next() {
  done_ = true;
  if (rest_.empty()) return;
  std::uint64_t shared = 0, own = 0, tag = 0;
  malformed_ = !take_varint(rest_, shared) || !take_varint(rest_, own) || !take_varint(rest_, version_) ||
               !take_varint(rest_, tag) || shared > key_.view().size() || own > kSortKeyMax - shared ||
               own > rest_.size() || tag >> 2 > rest_.size() - own;
  if (malformed_) return;
  shared_ = shared;
  key_.assign(shared, rest_.first(own));
  kind_ = static_cast<ValueKind>(tag & 3);
  value_ = rest_.subspan(own, tag >> 2);
  rest_ = rest_.subspan(own + value_.size());
  done_ = false;
}

BlockHandle BlockCursor::handle() const {
  BlockHandle block;
  wal::load_fields(value_.data(), block.offset, block.size);
  return block;
}

void encode_block(BlockKind kind, ByteView filter, ByteView records, BlockPlace place, const Cipher* cipher,
                  ByteVector& out) {
  ByteVector content;
  content.reserve(kVarintBytesMax + filter.size() + records.size());
  Encoder encoder(content);
  encoder.put_varint(filter.size());
  encoder.put_raw(filter);
  encoder.put_raw(records);
  CHECK(content.size() <= kBlockBytesMax);

  const std::size_t begin = out.size(), seal = cipher ? Cipher::kSealBytes : 0;
  out.resize(begin + kBlockHeaderBytes + seal + content.size());
  std::uint8_t* const plain = out.data() + begin + kBlockHeaderBytes + seal;
  const int size = static_cast<int>(content.size());
  const int compressed = LZ4_compress_default(reinterpret_cast<const char*>(content.data()),
                                              reinterpret_cast<char*>(plain), size, size - size / 16);
  if (compressed == 0) std::copy_n(content.data(), content.size(), plain);
  const std::size_t payload = seal + static_cast<std::size_t>(compressed == 0 ? size : compressed);
  out.resize(begin + kBlockHeaderBytes + payload);

  const MutableBytes stored = MutableBytes(out).subspan(begin);
  const BlockHeader it{0, kBlockMagic, kind, compressed != 0, std::uint32_t(payload), std::uint32_t(size)};
  if (cipher) cipher->seal_in_place(seal_context(it, place), stored.subspan(kBlockHeaderBytes));
  wal::store_fields(stored.data(), it.sum, it.magic, it.kind, it.compressed, it.payload_size, it.content_size);
  store_le(stored.data(), block_sum(stored, place));
}

std::size_t stored_block_size(ByteView bytes) {
  if (bytes.size() < kBlockHeaderBytes) return 0;
  const BlockHeader header = header_in(bytes);
  const bool plausible = header.magic == kBlockMagic && header.kind <= BlockKind::piece && header.compressed <= 1 &&
                         header.payload_size <= kBlockBytesMax + Cipher::kSealBytes &&
                         header.content_size <= std::min(kBlockBytesMax, kCompressionRatioMax * header.payload_size);
  return plausible ? kBlockHeaderBytes + header.payload_size : 0;
}

Result<BlockPtr> Block::decode(ByteView stored, BlockPlace place, const Cipher* cipher) {
  if (stored.empty() || stored_block_size(stored) != stored.size()) return damaged_block("a block has no valid header");
  const BlockHeader header = header_in(stored);
  if (header.sum != block_sum(stored, place)) return damaged_block("a block does not match its checksum");
  ByteView payload = stored.subspan(kBlockHeaderBytes);
  ByteVector opened;
  if (cipher) {
    ASSIGN_OR_RETURN(opened, cipher->open(seal_context(header, place), payload));
    payload = opened;
  }
  auto block = std::make_shared<Block>();
  block->kind_ = header.kind;
  block->size_ = header.content_size;
  block->bytes_ = std::make_unique_for_overwrite<std::uint8_t[]>(block->size_);
  int size = static_cast<int>(payload.size());
  if (header.compressed) {
    size = LZ4_decompress_safe(reinterpret_cast<const char*>(payload.data()),
                               reinterpret_cast<char*>(block->bytes_.get()), size, static_cast<int>(block->size_));
  } else if (payload.size() == block->size_) {
    std::copy_n(payload.data(), payload.size(), block->bytes_.get());
  }
  if (size != static_cast<int>(block->size_) || !block->parse()) return damaged_block("a block is malformed");
  return BlockPtr(std::move(block));
}

bool Block::parse() {
  ByteView content(bytes_.get(), size_);
  std::uint64_t filter_size = 0;
  if (!take_varint(content, filter_size) || filter_size > content.size()) return false;
  filter_ = content.first(filter_size);
  records_ = content.subspan(filter_size);
  auto position = [this](const std::uint8_t* at) { return static_cast<std::uint32_t>(at - records_.data()); };
  SortKey previous;
  Version previous_version = 0;
  const std::uint8_t* begin = records_.data();
  BlockCursor cursor(records_);
  for (; !cursor.done(); begin = cursor.rest_.data(), cursor.next()) {
    const RecordVersion record = cursor.get();
    const ByteView own = record.key.subspan(cursor.shared_);
    const int order = compare_bytes(previous.view().subspan(cursor.shared_), own);
    if (!is_valid(record) || order > 0 || (order == 0 && record.version >= previous_version)) return false;
    previous.assign(cursor.shared_, own);
    previous_version = record.version;
    const std::uint32_t key = position(record.value.data() - own.size());
    if (cursor.shared_ == 0) restarts_.push_back({position(begin), key, static_cast<std::uint32_t>(own.size())});
  }
  return !cursor.malformed_ && (kind_ == BlockKind::piece || !restarts_.empty());
}

bool Block::is_valid(const RecordVersion& record) const {
  if (kind_ == BlockKind::index || kind_ == BlockKind::top) return record.value.size() == kHandleBytes;
  if (!is_sort_key(record.key) || record.version == 0) return false;
  if (record.deleted()) return record.value.empty();
  if (record.kind == ValueKind::location && (kind_ != BlockKind::data || record.value.size() != kValueLocationBytes))
    return false;
  return record.value_size() <= kRecordValueMax;
}

void Block::seek(ByteView key, BlockCursor& cursor) const {
  auto is_below = [&](const Restart& it) { return compare_bytes(records_.subspan(it.key, it.key_size), key) < 0; };
  const auto behind = std::ranges::partition_point(restarts_, is_below);
  cursor.begin(records_.subspan(behind == restarts_.begin() ? 0 : std::prev(behind)->record));
  while (!cursor.done() && compare_bytes(cursor.key(), key) < 0) cursor.next();
}

std::size_t Block::footprint() const { return sizeof(Block) + size_ + restarts_.capacity() * sizeof(Restart); }

}  // namespace vnetfs::dht
