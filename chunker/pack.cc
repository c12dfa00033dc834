#include "chunker/pack.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "chunker/blocks.h"
#include "chunker/compress.h"
#include "chunker/salt.h"

namespace vnetfs::chunker {
namespace {

std::size_t compressed_block(std::size_t plain_size) { return kHeaderSize + packed_max(plain_size); }

// Returns a buffer with the compressed content at its final offset and updates the header, or returns nothing.
Buffer try_compress(ByteView plain, const PackOptions& options, ChunkHeader& header) {
  if (options.compression == Compression::none || packed_max(plain.size()) == 0 || !may_shrink(plain)) return {};
  Buffer out = Buffer::allocate(compressed_block(plain.size()));
  std::size_t size =
      compress_blocks(options.compression, plain, out.writable().subspan(kHeaderSize, packed_max(plain.size())));
  if (size == 0) return {};
  header.compression = Compression::lz4;
  header.packed_size = static_cast<std::uint32_t>(size);
  header.packed_checksum = xxh3(out.view().subspan(kHeaderSize, size));
  return out;
}

// Copies the content to a smaller buffer if the current one is far too large.
void shrink_to_fit(Buffer& stored, const ChunkHeader& header) {
  if (stored.size() <= kSlackMax * header.stored_size()) return;
  Buffer own = Buffer::allocate(header.stored_size());
  std::memcpy(own.writable().data() + kHeaderSize, stored.data() + kHeaderSize, header.packed_size);
  stored = std::move(own);
}

}  // namespace

ChunkBuffer::ChunkBuffer(ChunkBuffer&& other) noexcept
    : block_(std::exchange(other.block_, Buffer())), size_(std::exchange(other.size_, 0)) {}

ChunkBuffer& ChunkBuffer::operator=(ChunkBuffer&& other) noexcept {
  block_ = std::exchange(other.block_, Buffer());
  size_ = std::exchange(other.size_, 0);
  return *this;
}

MutableBytes ChunkBuffer::free_space() {
  if (block_.empty()) return {};
  return block_.writable().subspan(kHeaderSize + size_, block_.size() - kHeaderSize - size_);
}

Buffer ChunkBuffer::free_part(std::size_t bytes_max) {
  return block_.slice(kHeaderSize + size_, std::min(free_space().size(), bytes_max));
}

ChunkBuffer ChunkBuffer::copy_of(ByteView plain) {
  ChunkBuffer buffer(plain.size());
  buffer.append(plain);
  return buffer;
}

void ChunkBuffer::append(std::size_t count) {
  CHECK(count <= free_space().size());
  size_ += count;
}

void ChunkBuffer::append(ByteView bytes) {
  CHECK(bytes.size() <= free_space().size());
  if (!bytes.empty()) std::memcpy(free_space().data(), bytes.data(), bytes.size());
  size_ += bytes.size();
}

void ChunkBuffer::truncate(std::size_t size) {
  CHECK(size <= size_);
  size_ = size;
}

std::size_t packing_memory(const ChunkBuffer& buffer, Compression compression) {
  std::size_t second = 0;
  if (buffer.memory() > kSlackMax * buffer.size()) second = buffer.size() + kHeaderSize;
  if (compression != Compression::none) second = std::max(second, compressed_block(buffer.size()));
  return buffer.memory() + second;
}

StoredChunk pack(ChunkBuffer buffer, PackOptions options) {
  CHECK(buffer.size_ > 0 && buffer.size_ <= kChunkSizeMax);
  Buffer stored = std::move(buffer.block_);
  StoredChunk chunk{.file_offset = options.file_offset};
  ChunkHeader& header = chunk.header;
  header.plain_size = header.packed_size = static_cast<std::uint32_t>(buffer.size_);
  ByteView plain = stored.view().subspan(kHeaderSize, header.plain_size);
  Buffer packed = try_compress(plain, options, header);
  if (options.computes_id) chunk.id = salted(content_hash(plain), options.salt);
  if (!packed.empty()) stored = std::move(packed);
  shrink_to_fit(stored, header);
  chunk.memory = stored.size();
  stored = stored.slice(0, header.stored_size());
  encode_header(header, stored.writable().first(kHeaderSize));
  stored.keep_block_checksums();  // for all its copies
  chunk.stored = std::move(stored);
  return chunk;
}

}  // namespace vnetfs::chunker
