// Converts the plain content of a chunk to its stored form. unpack.h does the reverse.
#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/id.h"
#include "chunker/form.h"
#include "chunker/policy.h"

namespace vnetfs::chunker {

struct StoredChunk {
  ChunkId id;
  std::uint64_t file_offset = 0;
  ChunkHeader header;
  Buffer stored;           // header and content
  std::size_t memory = 0;  // memory that `stored` occupies: at most kSlackMax times its size
};

// A stored form whose buffer is more than this many times larger than needed is copied to a smaller one.
inline constexpr std::size_t kSlackMax = 2;

// How to convert a chunk.
struct PackOptions {
  Compression compression = Compression::none;
  std::uint64_t file_offset = 0;
  std::uint64_t salt = 0;   // see salt.h
  bool computes_id = true;  // otherwise the caller sets it
};

// The plain content of a chunk under construction. Its buffer has space for the header, so
// that uncompressed chunks are never copied.
class ChunkBuffer {
 public:
  explicit ChunkBuffer(std::size_t plain_max) : block_(Buffer::allocate(kHeaderSize + plain_max)) {}
  // Move-only, since two objects must not write to the same buffer. A moved-from object is empty and has no capacity.
  ChunkBuffer(ChunkBuffer&& other) noexcept;
  ChunkBuffer& operator=(ChunkBuffer&& other) noexcept;
  static ChunkBuffer copy_of(ByteView plain);

  std::size_t size() const { return size_; }
  // Size of the buffer.
  std::size_t memory() const { return block_.size(); }
  ByteView plain() const { return size_ == 0 ? ByteView() : block_.view().subspan(kHeaderSize, size_); }
  // The free part of the buffer. append(count) adds what was written there.
  MutableBytes free_space();
  // At most so much of it. What was appended is never changed, so it can be shared.
  Buffer free_part(std::size_t bytes_max);
  void append(std::size_t count);
  void append(ByteView bytes);
  // Discards everything after the first `size` bytes.
  void truncate(std::size_t size);

 private:
  friend StoredChunk pack(ChunkBuffer buffer, PackOptions options);
  Buffer block_;
  std::size_t size_ = 0;
};

// The chunk must not be empty. Can be called on any thread.
StoredChunk pack(ChunkBuffer buffer, PackOptions options);
// Maximum memory that pack() needs, including the input.
std::size_t packing_memory(const ChunkBuffer& buffer, Compression compression);

}  // namespace vnetfs::chunker
