#include "chunker/extent.h"

#include <algorithm>
#include <cstring>

#include "base/check.h"

namespace vnetfs::chunker {
namespace {

// An extent has 24-bit numbers; a hole has a 64-bit length instead. The form has only one bit in use.
constexpr std::size_t kLengthAt = 32, kChunkOffsetAt = 35, kStoredAt = 38, kFormAt = 41, kFormWidth = 4, kWidth = 3;
constexpr std::size_t kHoleWidth = 8, kHoleZerosAt = kLengthAt + kHoleWidth;
static_assert(kFormAt + kFormWidth == kRecordSize);
static_assert(kChunkSizeMax + kHeaderSize < std::size_t(1) << 8 * kWidth);
constexpr std::uint8_t kCompressedBit = 1;

Error bad_extent(const char* why) { return Error(Code::damaged, std::string("extent: ") + why); }

}  // namespace

Extent Extent::hole(std::uint64_t length) { return {.length = length}; }

Extent Extent::of(const StoredChunk& chunk) {
  return {.chunk = chunk.id,
          .length = chunk.header.plain_size,
          .stored_size = static_cast<std::uint32_t>(chunk.stored.size()),
          .compressed = chunk.header.compression != Compression::none};
}

Extent Extent::part(std::uint64_t from, std::uint64_t count) const {
  CHECK(count > 0 && from <= length && count <= length - from);
  Extent extent = *this;
  extent.length = count;
  if (!is_hole()) extent.chunk_offset += static_cast<std::uint32_t>(from);
  return extent;
}

std::uint64_t record_number(const Record& record, std::size_t at, std::size_t width) {
  CHECK(width <= sizeof(std::uint64_t) && at + width <= record.size());
  std::uint64_t number = 0;
  std::memcpy(&number, record.data() + at, width);
  return number;
}

void put_record_number(Record& record, std::size_t at, std::size_t width, std::uint64_t number) {
  CHECK(width <= sizeof number && at + width <= record.size());
  CHECK(width == sizeof number || number >> 8 * width == 0);
  std::memcpy(record.data() + at, &number, width);
}

Record encode_extent(const Extent& extent) {
  Record record{};
  std::copy(extent.chunk.bytes.begin(), extent.chunk.bytes.end(), record.begin());
  if (extent.is_hole()) {
    put_record_number(record, kLengthAt, kHoleWidth, extent.length);
  } else {
    put_record_number(record, kLengthAt, kWidth, extent.length);
    put_record_number(record, kChunkOffsetAt, kWidth, extent.chunk_offset);
    put_record_number(record, kStoredAt, kWidth, extent.stored_size);
    record[kFormAt] = extent.compressed ? kCompressedBit : 0;
  }
  CHECK(decode_extent(record).ok());
  return record;
}

Result<Extent> decode_extent(const Record& record) {
  Extent extent;
  std::copy_n(record.begin(), Id::kSize, extent.chunk.bytes.begin());
  if (extent.is_hole()) {
    extent.length = record_number(record, kLengthAt, kHoleWidth);
    if (std::any_of(record.begin() + kHoleZerosAt, record.end(), [](std::uint8_t byte) { return byte != 0; }))
      return bad_extent("a hole must not have other fields");
    if (extent.length == 0 || extent.length > kFileSizeMax) return bad_extent("invalid length");
    return extent;
  }
  extent.length = record_number(record, kLengthAt, kWidth);
  extent.chunk_offset = static_cast<std::uint32_t>(record_number(record, kChunkOffsetAt, kWidth));
  extent.stored_size = static_cast<std::uint32_t>(record_number(record, kStoredAt, kWidth));
  const std::uint64_t form = record_number(record, kFormAt, kFormWidth);
  extent.compressed = (form & kCompressedBit) != 0;
  if (form > kCompressedBit) return bad_extent("reserved bits are not zero");
  if (extent.length == 0 || extent.length > kChunkSizeMax || extent.chunk_offset > kChunkSizeMax - extent.length)
    return bad_extent("invalid length");
  if (extent.stored_size <= kHeaderSize || extent.stored_size > kChunkSizeMax + kHeaderSize)
    return bad_extent("invalid stored size");
  if (!extent.compressed && extent.stored_size - kHeaderSize < extent.chunk_offset + extent.length)
    return bad_extent("exceeds its chunk");
  return extent;
}

}  // namespace vnetfs::chunker
