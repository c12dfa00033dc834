#include "chunker/blocks.h"

#include <algorithm>

#include "base/check.h"
#include "base/endian.h"
#include "base/hash.h"
#include "chunker/compress.h"

namespace vnetfs::chunker {
namespace {

// No LZ4 block begins with it: that would be a match without a byte before it.
constexpr std::uint8_t kBlocksMark = 0;

constexpr std::size_t block_count(std::size_t plain_size) { return (plain_size + kBlockSize - 1) / kBlockSize; }
constexpr std::size_t index_size(std::size_t plain_size) {
  return 1 + block_count(plain_size) * BlockIndex::kEntrySize;
}

Error bad_blocks() { return Error(Code::damaged, "the blocks of the compressed content do not match their index"); }

}  // namespace

std::size_t compress_blocks(Compression how, ByteView plain, MutableBytes out) {
  if (plain.size() <= kBlockSize) return compress(how, plain, out);
  out = out.first(packed_max(plain.size()));
  out[0] = kBlocksMark;
  std::size_t end = index_size(plain.size());
  ByteVector spare;
  for (std::uint8_t* entry = out.data() + 1; !plain.empty(); entry += BlockIndex::kEntrySize) {
    ByteView block = plain.first(std::min(kBlockSize, plain.size()));
    plain = plain.subspan(block.size());
    // The last ones may fit only when they are compressed.
    if (out.size() - end < block.size()) spare.resize(kBlockSize);
    const MutableBytes room = spare.empty() ? out.subspan(end) : MutableBytes(spare);
    if (const std::size_t size = compress(how, block, room); size != 0) block = room.first(size);
    if (block.size() > out.size() - end) return 0;
    if (block.data() != out.data() + end) std::ranges::copy(block, out.data() + end);
    end += block.size();
    store_le(entry, static_cast<std::uint32_t>(end));
    store_le(entry + sizeof(std::uint32_t), xxh3(block));
  }
  return end;
}

Status decompress_blocks(ByteView packed, MutableBytes plain) {
  const Result<BlockIndex> index = BlockIndex::of_packed(packed, packed.size(), plain.size());
  if (index.is(Code::unsupported)) return decompress(packed, plain);
  RETURN_IF_ERROR(index);
  return index->decompress(0, packed.subspan(index_size(plain.size())), plain);
}

Result<BlockIndex> BlockIndex::of_stored(ByteView beginning) {
  ASSIGN_OR_RETURN(const ChunkHeader header, decode_header(beginning));
  if (header.plain()) return Code::unsupported;
  return of_packed(beginning.subspan(kHeaderSize), header.packed_size, header.plain_size);
}

Result<BlockIndex> BlockIndex::of_packed(ByteView packed, std::size_t packed_size, std::size_t plain_size) {
  if (packed.empty() || packed[0] != kBlocksMark) return Code::unsupported;
  if (packed.size() < index_size(plain_size)) return bad_blocks();
  BlockIndex index;
  index.plain_size_ = plain_size;
  std::size_t begin = index_size(plain_size);
  for (std::size_t i = 0; i < block_count(plain_size); ++i) {
    const std::uint8_t* entry = packed.data() + 1 + i * kEntrySize;
    const std::size_t end = load_le<std::uint32_t>(entry);
    if (end <= begin || end - begin > kBlockSize) return bad_blocks();
    index.blocks_.push_back(
        {kHeaderSize + begin, kHeaderSize + end, load_le<std::uint64_t>(entry + sizeof(std::uint32_t))});
    begin = end;
  }
  if (begin != packed_size) return bad_blocks();
  return index;
}

BlockIndex::Range BlockIndex::stored_range(Range plain) const {
  CHECK(plain.length > 0 && plain.offset + plain.length <= plain_size_);
  const std::size_t begin = blocks_[plain.offset / kBlockSize].begin;
  return {begin, blocks_[(plain.offset + plain.length - 1) / kBlockSize].end - begin};
}

Status BlockIndex::decompress(std::size_t first, ByteView stored, MutableBytes plain) const {
  for (std::size_t i = first; !plain.empty(); ++i) {
    const std::size_t size = blocks_[i].end - blocks_[i].begin;
    const MutableBytes into = plain.first(std::min(kBlockSize, plain.size()));
    if (stored.size() < size || xxh3(stored.first(size)) != blocks_[i].checksum) return bad_blocks();
    if (size == into.size()) {
      std::ranges::copy(stored.first(size), into.begin());
    } else {
      RETURN_IF_ERROR(chunker::decompress(stored.first(size), into));
    }
    stored = stored.subspan(size);
    plain = plain.subspan(into.size());
  }
  return Status();
}

Result<Buffer> BlockIndex::unpack(Range plain, ByteView stored) const {
  const std::size_t first = plain.offset / kBlockSize, begin = first * kBlockSize;
  Buffer blocks =
      Buffer::allocate(std::min(block_count(plain.offset + plain.length) * kBlockSize, plain_size_) - begin);
  RETURN_IF_ERROR(decompress(first, stored, blocks.writable()));
  return Buffer::copy_of(blocks.view().subspan(plain.offset - begin, plain.length));
}

}  // namespace vnetfs::chunker
