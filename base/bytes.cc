#include "base/bytes.h"

#include <charconv>

#include "base/block_allocator.h"
#include "base/check.h"
#include "base/endian.h"
#include "base/hash.h"
#include "base/limits.h"

namespace vnetfs {

bool equal(ByteView a, ByteView b) {
  return a.size() == b.size() && (a.empty() || std::memcmp(a.data(), b.data(), a.size()) == 0);
}

bool equal_constant_time(ByteView a, ByteView b) {
  if (a.size() != b.size()) return false;
  volatile std::uint64_t difference = 0;
  std::size_t i = 0;
  for (; i + sizeof difference <= a.size(); i += sizeof difference)
    difference = difference | (load_le<std::uint64_t>(&a[i]) ^ load_le<std::uint64_t>(&b[i]));
  for (; i < a.size(); ++i) difference = difference | std::uint64_t(a[i] ^ b[i]);
  return difference == 0;
}

std::string to_hex(ByteView bytes) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string text(bytes.size() * 2, 0);
  char* next = text.data();
  for (std::uint8_t byte : bytes) {
    *next++ = kDigits[byte >> 4];
    *next++ = kDigits[byte & 15];
  }
  return text;
}

bool from_hex(std::string_view text, MutableBytes out) {
  if (text.size() != out.size() * 2) return false;
  for (std::size_t i = 0; i < out.size(); ++i) {
    const char* digits = text.data() + 2 * i;
    std::uint8_t byte = 0;
    if (std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2) return false;
    out[i] = byte;
  }
  return true;
}

Buffer Buffer::allocate(std::size_t size) {
  Buffer buffer;
  if (size == 0) return buffer;
  std::uint8_t* block = allocate_block(size);
  buffer.block_ = std::shared_ptr<std::uint8_t>(block, [size](std::uint8_t* unused) { free_block(unused, size); });
  buffer.data_ = block;
  buffer.size_ = size;
  return buffer;
}

Buffer Buffer::copy_of(ByteView bytes) {
  Buffer buffer = allocate(bytes.size());
  if (!bytes.empty()) std::memcpy(buffer.data_, bytes.data(), bytes.size());
  return buffer;
}

Buffer Buffer::slice(std::size_t offset, std::size_t length) const {
  CHECK(offset <= size_ && length <= size_ - offset);
  Buffer part;
  part.block_ = block_;
  part.data_ = data_ + offset;
  part.size_ = length;
  return part;
}

std::vector<std::uint64_t> Buffer::block_checksums() const { return checksums_ ? *checksums_ : xxh3_of_blocks(view()); }

void Buffer::keep_block_checksums() {
  if (!checksums_) keep_block_checksums(xxh3_of_blocks(view()));
}

void Buffer::keep_block_checksums(std::vector<std::uint64_t> checksums) {
  CHECK(checksums.size() == (size_ + kChunkCheckBlock - 1) / kChunkCheckBlock);
  checksums_ = std::make_shared<const std::vector<std::uint64_t>>(std::move(checksums));
}

}  // namespace vnetfs
