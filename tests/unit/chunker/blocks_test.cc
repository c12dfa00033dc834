#include "chunker/blocks.h"

#include "chunker/compress.h"
#include "tests/unit/chunker/support.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::chunker;

namespace {

// Runs of text and of random bytes, so that some blocks shrink and others do not.
ByteVector mixed_bytes(Random& random, std::size_t size, unsigned text_percent) {
  ByteVector bytes;
  while (bytes.size() < size) {
    const std::size_t run = std::min<std::size_t>(1 + random.below(2 * kBlockSize), size - bytes.size());
    const ByteVector part = random.below(100) < text_percent ? text_bytes(random, run) : random_bytes(random, run);
    bytes.insert(bytes.end(), part.begin(), part.end());
  }
  return bytes;
}

// Empty if compression does not pay.
ByteVector packed_blocks(ByteView plain, Compression how = Compression::lz4) {
  ByteVector packed(packed_max(plain.size()));
  packed.resize(compress_blocks(how, plain, packed));
  return packed;
}

Result<Buffer> read_range(const BlockIndex& index, ByteView packed, BlockIndex::Range range) {
  const BlockIndex::Range stored = index.stored_range(range);
  return index.unpack(range, packed.subspan(stored.offset - kHeaderSize, stored.length));
}

}  // namespace

TEST_CASE("content that is compressed in blocks is restored as a whole, and each range from its blocks alone") {
  SeededRandom random(1);
  unsigned compressed = 0;
  for (int round = 0; round < 100; ++round) {
    const std::size_t size = kBlockSize + 1 + random.below(round % 4 == 0 ? 3 : 10 * kBlockSize);
    const ByteVector plain = mixed_bytes(random, size, round % 2 == 0 ? 20 : 80);
    const ByteVector packed = packed_blocks(plain);
    if (packed.empty()) continue;
    ++compressed;
    ByteVector back(size);
    EXPECT(decompress_blocks(packed, back).ok());
    EXPECT(back == plain);
    const auto index = BlockIndex::of_packed(packed, packed.size(), size);
    REQUIRE(index.ok());
    const std::size_t offset = random.below(size), length = 1 + random.below(size - offset);
    const auto part = read_range(*index, packed, {offset, length});
    REQUIRE(part.ok());
    EXPECT(equal(part->view(), ByteView(plain).subspan(offset, length)));
    EXPECT_LE(index->stored_range({offset, 1}).length, kBlockSize);
  }
  EXPECT_GT(compressed, 50);
}

TEST_CASE("a content of which only the last block shrinks is compressed if that saves enough") {
  SeededRandom random(2);
  for (const std::size_t blocks : {3u, 40u}) {
    ByteVector plain = random_bytes(random, blocks * kBlockSize);
    plain.resize(plain.size() + kBlockSize);
    const ByteVector packed = packed_blocks(plain);
    EXPECT_EQ(packed.empty(), blocks == 40);
    ByteVector back(plain.size());
    if (!packed.empty()) EXPECT((decompress_blocks(packed, back).ok() && back == plain));
  }
}

TEST_CASE("blocks of a copy in another form, and damaged ones, are refused") {
  SeededRandom random(3);
  const ByteVector plain = text_bytes(random, 4 * kBlockSize);
  ByteVector packed = packed_blocks(plain), other = packed_blocks(plain, Compression::lz4_high);
  const auto index = BlockIndex::of_packed(packed, packed.size(), plain.size());
  REQUIRE(index.ok());
  other.resize(packed.size());
  EXPECT(read_range(*index, other, {kBlockSize, 10}).is(Code::damaged));
  EXPECT(BlockIndex::of_packed(packed, packed.size() - 1, plain.size()).is(Code::damaged));
  EXPECT(BlockIndex::of_packed(ByteView(packed).first(20), packed.size(), plain.size()).is(Code::damaged));
  packed.back() ^= 1;
  EXPECT(read_range(*index, packed, {0, 10}).ok());
  EXPECT(read_range(*index, packed, {plain.size() - 1, 1}).is(Code::damaged));
}
