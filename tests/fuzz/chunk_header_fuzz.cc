// The input as the stored form of a chunk and as the header of a shard.
#include "base/check.h"
#include "base/endian.h"
#include "base/hash.h"
#include "chunker/blocks.h"
#include "chunker/shard.h"
#include "chunker/unpack.h"

using namespace vnetfs;
using namespace vnetfs::chunker;

namespace {

// The input as a compressed content in blocks. Its last byte tells how many.
void try_blocks(ByteView input) {
  if (input.size() < 2) return;
  const ByteView packed = input.first(input.size() - 1);
  ByteVector plain(input.back() % 4 * kBlockSize + input.back() + 1);
  (void)decompress_blocks(packed, plain).ok();
  const auto index = BlockIndex::of_packed(packed, packed.size(), plain.size());
  if (!index.ok()) return;
  const BlockIndex::Range last{plain.size() - 1, 1}, stored = index->stored_range(last);
  CHECK(stored.offset + stored.length == kHeaderSize + packed.size());
  (void)index->unpack(last, packed.subspan(stored.offset - kHeaderSize)).ok();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  ByteView input(data, size);
  try_blocks(input);
  (void)BlockIndex::of_stored(input).ok();
  if (auto header = decode_header(input); header.ok()) {
    std::array<std::uint8_t, kHeaderSize> again{};
    encode_header(*header, again);
    CHECK(equal(again, input.first(kHeaderSize)));
  }
  // Use it as an extent of each form.
  Buffer stored = Buffer::copy_of(input);
  FileExtent placed;
  placed.extent.chunk = content_hash(input);
  placed.extent.stored_size = static_cast<std::uint32_t>(size);
  if (size >= 8) placed.extent.chunk_offset = data[7];
  placed.extent.length = 1;
  auto try_forms = [&](const Buffer& bytes) {
    for (bool compressed : {false, true}) {
      placed.extent.compressed = compressed;
      for (AlreadyVerified trust : {AlreadyVerified::nothing, AlreadyVerified::checksums}) {
        auto plain = unpack(placed, bytes, trust);
        if (plain.ok()) CHECK(plain->size() == 1 && decode_header(bytes)->form() == placed.extent.form());
      }
      (void)check_stored(placed.extent.chunk, placed.extent.form(), bytes).ok();
    }
  };
  try_forms(stored);

  // The checksum refuses random bytes: repeat with a valid one to reach the code after it.
  if (size < kHeaderSize) return 0;
  Buffer fixed = Buffer::copy_of(input);
  MutableBytes bytes = fixed.writable();
  store_le(bytes.data(), ChunkHeader::kMagic);
  store_le(bytes.data() + kHeaderSize - 8, xxh3(ByteView(bytes).first(kHeaderSize - 8)));
  placed.extent.chunk = content_hash(fixed);
  try_forms(fixed);

  store_le(bytes.data(), ShardHeader::kMagic);
  bytes[2] = data[2];
  bytes[3] = data[3];
  store_le(bytes.data() + kHeaderSize - 4, static_cast<std::uint32_t>(xxh3(ByteView(bytes).first(kHeaderSize - 4))));
  if (auto header = decode_shard_header(bytes); header.ok()) {
    std::array<std::uint8_t, kHeaderSize> again{};
    encode_shard_header(*header, again);
    CHECK(equal(again, bytes.first(kHeaderSize)));
    (void)check_shard(bytes).ok();
  }
  return 0;
}
