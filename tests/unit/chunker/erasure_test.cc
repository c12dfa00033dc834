#include "chunker/erasure.h"

#include <bit>

#include "base/hash.h"
#include "chunker/pack.h"
#include "chunker/shard.h"
#include "tests/unit/chunker/support.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::chunker;

namespace {

CodePolicy code(int data, int parity) {
  return CodePolicy{static_cast<std::uint8_t>(data), static_cast<std::uint8_t>(parity)};
}

StoredChunk chunk_of(ByteView plain) { return pack(ChunkBuffer::copy_of(plain), PackOptions()); }

ByteView data_of(const Buffer& shard) { return shard.view().subspan(kHeaderSize); }

// Bitwise multiplication in GF(256) modulo x^8 + x^4 + x^3 + x^2 + 1.
std::uint8_t times(std::uint8_t a, std::uint8_t b) {
  unsigned product = 0;
  for (int bit = 0; bit < 8; ++bit)
    if ((b >> bit & 1) != 0) product ^= static_cast<unsigned>(a) << bit;
  for (int bit = 15; bit >= 8; --bit)
    if ((product >> bit & 1) != 0) product ^= 0x11Du << (bit - 8);
  return static_cast<std::uint8_t>(product);
}
std::uint8_t inverse(std::uint8_t a) {
  for (int b = 1; b < 256; ++b)
    if (times(a, static_cast<std::uint8_t>(b)) == 1) return static_cast<std::uint8_t>(b);
  return 0;
}

ByteVector plain_encode(int k, int row, const std::vector<Buffer>& shards, std::size_t size) {
  ByteVector parity(size, 0);
  for (int i = 0; i < k; ++i) {
    std::uint8_t factor = inverse(static_cast<std::uint8_t>(row ^ i));
    ByteView data = data_of(shards[static_cast<std::size_t>(i)]);
    for (std::size_t at = 0; at < data.size(); ++at) parity[at] ^= times(factor, data[at]);
  }
  return parity;
}

// A shard with other data, and checksums that match it.
Buffer falsified(const Buffer& shard) {
  Buffer wrong = Buffer::copy_of(shard);
  ShardHeader header = *decode_shard_header(shard);
  wrong.writable()[2 * kHeaderSize + header.index] ^= 1;
  header.checksum = shard_checksum(wrong);
  encode_shard_header(header, wrong.writable().first(kHeaderSize));
  return wrong;
}

// Reads a range of the stored form from the shards in `available`.
Result<Buffer> read_back(const std::vector<Buffer>& shards, std::size_t offset, std::size_t length,
                         ShardSet available) {
  ASSIGN_OR_RETURN(ShardRead read, ShardRead::plan(decode_shard_header(shards[0])->layout, offset, length, available));
  std::vector<Buffer> bytes;
  for (const ShardPiece& piece : read.pieces()) {
    CHECK((available >> piece.shard & 1) != 0);
    bytes.push_back(shards[static_cast<std::size_t>(piece.shard)].slice(piece.offset, piece.length));
  }
  return read.assemble(bytes);
}

}  // namespace

TEST_CASE("parity matches the bitwise definition of the code") {
  SeededRandom random(1);
  for (auto [k, m] : {std::pair(1, 1), std::pair(2, 1), std::pair(4, 2), std::pair(10, 4), std::pair(8, 8)}) {
    ErasureCode coder(code(k, m));
    for (std::size_t size :
         {std::size_t(1), std::size_t(777), std::size_t(5000), std::size_t(70001), std::size_t(300001)}) {
      StoredChunk chunk = chunk_of(random_bytes(random, size));
      std::vector<Buffer> shards = make_shards(coder.policy(), chunk.id, chunk.stored);
      std::size_t full = coder.shard_size(chunk.stored.size());
      for (int i = k; i < k + m; ++i)
        EXPECT(equal(data_of(shards[static_cast<std::size_t>(i)]), plain_encode(k, i, shards, full)));
    }
  }
}

TEST_CASE("products and inverses match the bitwise definition of the field") {
  for (int pair = 0; pair < 65536; ++pair) {
    const auto a = static_cast<std::uint8_t>(pair >> 8), b = static_cast<std::uint8_t>(pair);
    EXPECT(galois::multiply(a, b) == times(a, b));
    if (times(a, b) == 1) EXPECT(galois::inverse(a) == b);
  }
}

TEST_CASE("buffers of any length and alignment are multiplied, and the bytes around them stay") {
  SeededRandom random(2);
  for (std::size_t size = 0; size < 200; ++size) {
    const std::size_t k = 1 + size % 5, m = 1 + size % 9, stride = size + 1;
    const ByteVector matrix = random_bytes(random, k * m), data = random_bytes(random, k * stride);
    ByteVector result(m * stride, 7), expected = result;
    std::vector<const std::uint8_t*> in;
    std::vector<std::uint8_t*> out;
    for (std::size_t i = 0; i < k; ++i) in.push_back(&data[i * stride]);
    for (std::size_t row = 0; row < m; ++row) {
      out.push_back(&result[row * stride]);
      for (std::size_t at = 0; at < size; ++at) {
        std::uint8_t sum = 0;
        for (std::size_t i = 0; i < k; ++i) sum ^= times(matrix[row * k + i], in[i][at]);
        expected[row * stride + at] = sum;
      }
    }
    galois::multiply_buffers(galois::product_tables(matrix), in, out, size);
    EXPECT(equal(result, expected));
  }
}

TEST_CASE("a chunk survives the loss of any m of k + m shards up to 10 + 4, and the loss of m + 1 is reported") {
  SeededRandom random(3);
  for (int k = 1; k <= 10; ++k) {
    for (int m = 1; m <= 4; ++m) {
      ErasureCode coder(code(k, m));
      // Sizes with a partial and with an empty last shard.
      for (std::size_t plain : {std::size_t(1 + random.below(500)), std::size_t(3000 + random.below(3000))}) {
        StoredChunk chunk = chunk_of(random_bytes(random, plain));
        std::vector<Buffer> shards = make_shards(coder.policy(), chunk.id, chunk.stored);
        const std::size_t size = chunk.stored.size();
        const ShardSet all = (ShardSet(1) << (k + m)) - 1;
        for (ShardSet lost = 0; lost <= all; ++lost) {
          int count = std::popcount(lost);
          if (count > m + 1) continue;
          auto back = read_back(shards, 0, size, all & ~lost);
          if (count > m) {
            bool needed = (lost & ((ShardSet(1) << k) - 1)) != 0;
            // Losing more than m shards always affects a data shard; the loss of an empty one does not matter.
            REQUIRE(needed);
            if (back.ok()) {
              REQUIRE(equal(*back, chunk.stored));
              for (int i = 0; i < k; ++i)
                REQUIRE(((lost >> i & 1) == 0 || data_of(shards[static_cast<std::size_t>(i)]).empty()));
              continue;
            }
            REQUIRE(back.is(Code::damaged));
            std::string numbers = "only " + std::to_string(k - 1) + " of ";
            bool named = back.error().to_string().contains(numbers);
            REQUIRE(named);
            continue;
          }
          REQUIRE(back.ok());
          REQUIRE(equal(*back, chunk.stored));
        }
      }
    }
  }
}

TEST_CASE("a range is read from the shards that contain it, and from k shards if one of them is lost") {
  SeededRandom random(5);
  ErasureCode coder(code(4, 2));
  StoredChunk chunk = chunk_of(random_bytes(random, 4 * kMiB));
  std::vector<Buffer> shards = make_shards(coder.policy(), chunk.id, chunk.stored);
  const std::size_t size = chunk.stored.size(), full = coder.shard_size(size);
  const StripeLayout layout = layout_of(coder.policy(), chunk.stored);
  auto read = ShardRead::plan(layout, full + 100000, 5000, 0x3F);
  REQUIRE(read.ok());
  EXPECT(read->pieces() == std::vector<ShardPiece>{{1, kHeaderSize + 100000, 5000}});
  auto around = ShardRead::plan(layout, 2 * full - 10, 20, 0x3F);
  REQUIRE(around.ok());
  EXPECT_EQ(around->pieces().size(), 2);
  auto degraded = ShardRead::plan(layout, full + 100000, 5000, 0x3D);
  REQUIRE(degraded.ok());
  REQUIRE_EQ(degraded->pieces().size(), 4);
  for (const ShardPiece& piece : degraded->pieces()) EXPECT_EQ(piece.length, 5000);
  EXPECT(ShardRead::plan(layout, 0, size, 0x15 & ~ShardSet(1)).is(Code::damaged));
  EXPECT(ShardRead::plan(layout, size, 0, 0)->pieces().empty());

  for (int round = 0; round < 400; ++round) {
    std::size_t offset = random.below(size),
                length = 1 + random.below(round % 2 == 0 ? size - offset : std::min<std::size_t>(1000, size - offset));
    ShardSet available = 0x3F;
    for (int i = 0; i < 2; ++i) available &= ~(ShardSet(1) << random.below(6));
    auto back = read_back(shards, offset, length, available);
    REQUIRE(back.ok());
    REQUIRE(equal(*back, chunk.stored.view().subspan(offset, length)));
  }
}

TEST_CASE("joining leaves out any two shards that are wrong although their checksums match") {
  SeededRandom random(4);
  const StoredChunk chunk = chunk_of(random_bytes(random, 14 * 512 - kHeaderSize));
  for (const CodePolicy policy : {code(1, 2), code(4, 2), code(14, 2)}) {
    const std::vector<Buffer> shards = make_shards(policy, chunk.id, chunk.stored);
    for (std::size_t a = 0; a < shards.size(); ++a) {
      for (std::size_t b = 0; b < a; ++b) {
        std::vector<Buffer> given = shards;
        for (std::size_t wrong : {a, b}) given[wrong] = falsified(shards[wrong]);
        const auto joined = join_shards(chunk.id, given);
        REQUIRE((joined.ok() && equal(*joined, chunk.stored)));
        if (b > 0) EXPECT(join_shards(chunk.id, std::span(given).subspan(1)).is(Code::damaged));
      }
    }
  }
}

TEST_CASE("joining ignores shards that are truncated, duplicated, of another chunk or of another layout") {
  SeededRandom random(14);
  const ByteVector text = text_bytes(random, 20000);
  const StoredChunk chunk = chunk_of(text), other = chunk_of(random_bytes(random, 20000)),
                    packed = pack(ChunkBuffer::copy_of(text), {Compression::lz4});
  auto first_of = [](const StoredChunk& of, CodePolicy policy) { return make_shards(policy, of.id, of.stored)[0]; };
  const std::vector<Buffer> shards = make_shards(code(4, 2), chunk.id, chunk.stored);
  for (const Buffer& bad : {shards[0].slice(0, 100), shards[5], first_of(other, code(4, 2)),
                            first_of(packed, code(4, 2)), first_of(chunk, code(4, 1))}) {
    std::vector<Buffer> given{bad, shards[5], shards[2], shards[4]};
    EXPECT(join_shards(chunk.id, given).is(Code::damaged));
    given.push_back(shards[1]);
    const auto joined = join_shards(chunk.id, given);
    EXPECT((joined.ok() && equal(*joined, chunk.stored)));
  }
}

TEST_CASE("every flipped bit of a shard is detected, in its header and in its data") {
  SeededRandom random(6);
  const StoredChunk chunk = chunk_of(random_bytes(random, 600));
  for (const Buffer& shard : make_shards(code(3, 2), chunk.id, chunk.stored)) {
    EXPECT(check_shard(shard).ok());
    for (std::size_t bit = 0; bit < shard.size() * 8; ++bit) {
      ByteVector bad = to_vector(shard);
      bad[bit / 8] ^= static_cast<std::uint8_t>(1 << bit % 8);
      REQUIRE(check_shard(bad).is(Code::damaged));
    }
  }
}

TEST_CASE("shards that end near the end of a block have the specified checksums") {
  SeededRandom random(7);
  for (const CodePolicy policy : {code(2, 1), code(5, 3)})
    for (const std::size_t blocks : {1u, 3u})
      for (std::size_t missing = 0; missing <= 3 * kHeaderSize * policy.data; missing += kHeaderSize - 1) {
        const StoredChunk chunk = chunk_of(random_bytes(random, blocks * kChunkCheckBlock * policy.data - missing));
        const std::vector<Buffer> shards = make_shards(policy, chunk.id, chunk.stored);
        for (const Buffer& shard : shards) {
          std::vector<std::uint64_t> checksums = xxh3_of_blocks(shard);
          REQUIRE(shard.block_checksums() == checksums);
          checksums[0] = xxh3(data_of(shard).first(std::min(shard.size(), kChunkCheckBlock) - kHeaderSize));
          const ByteView listed(reinterpret_cast<const std::uint8_t*>(checksums.data()), 8 * checksums.size());
          REQUIRE(decode_shard_header(shard)->checksum == xxh3(listed));
          ByteVector bad = to_vector(shard);
          bad.back() ^= 1;
          REQUIRE(check_shard(bad).is(Code::damaged));
        }
        REQUIRE(equal(join_shards(chunk.id, std::span(shards).subspan(policy.parity)).value(), chunk.stored));
      }
}

TEST_CASE("the header of a shard has the specified bytes") {
  ShardHeader header{{code(4, 2), true, 0x40040, 0x44332211}, 5, {}, 0x80000, 0x1122334455667788};
  header.chunk.bytes.fill(0xA0);
  std::array<std::uint8_t, kHeaderSize> bytes{};
  encode_shard_header(header, bytes);
  EXPECT_EQ(to_hex(bytes),
            "56530100050402014000040011223344" + header.chunk.hex() + "000008008877665544332211d40cb6a8");
  EXPECT(*decode_shard_header(bytes) == header);
}
