#include "chunker/pack.h"

#include <type_traits>

#include "base/hash.h"
#include "chunker/compress.h"
#include "chunker/unpack.h"
#include "tests/unit/chunker/support.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::chunker;

namespace {

StoredChunk packed(ByteView plain, Compression compression, std::uint64_t offset = 0) {
  PackOptions options;
  options.compression = compression;
  options.file_offset = offset;
  return pack(ChunkBuffer::copy_of(plain), std::move(options));
}

Buffer flipped(const Buffer& bytes, std::size_t bit) {
  Buffer copy = Buffer::copy_of(bytes);
  copy.writable()[bit / 8] ^= static_cast<std::uint8_t>(1 << bit % 8);
  return copy;
}

}  // namespace

TEST_CASE("an uncompressed chunk is its header and its bytes, is named by the bytes, and is not copied") {
  SeededRandom random(1);
  ByteVector plain = random_bytes(random, 100000);
  ChunkBuffer draft = ChunkBuffer::copy_of(plain);
  const std::uint8_t* where = draft.plain().data();
  StoredChunk chunk = pack(std::move(draft), PackOptions());
  EXPECT(chunk.id == content_hash(plain));
  EXPECT_EQ(chunk.stored.size(), plain.size() + kHeaderSize);
  EXPECT_EQ(chunk.stored.data() + kHeaderSize, where);
  auto back = unpack(placed(chunk), chunk.stored, AlreadyVerified::nothing);
  REQUIRE(back.ok());
  EXPECT_EQ(back->data(), where);
  EXPECT(equal(*back, plain));
}

TEST_CASE("the id of a chunk does not depend on its compression, and packing is deterministic") {
  SeededRandom random(2);
  ByteVector plain = text_bytes(random, 300000);
  StoredChunk raw = packed(plain, Compression::none), fast = packed(plain, Compression::lz4),
              high = packed(plain, Compression::lz4_high);
  EXPECT(raw.id == fast.id);
  EXPECT(raw.id == high.id);
  EXPECT_LT(fast.stored.size(), raw.stored.size());
  EXPECT_LE(high.stored.size(), fast.stored.size());
  EXPECT(equal(packed(plain, Compression::lz4).stored, fast.stored));
  for (const StoredChunk& chunk : {raw, fast, high}) {
    auto back = unpack(placed(chunk), chunk.stored, AlreadyVerified::nothing);
    REQUIRE(back.ok());
    EXPECT(equal(*back, plain));
    EXPECT(check_stored(chunk.id, chunk.header.form(), chunk.stored).ok());
  }
}

TEST_CASE("every flipped bit of every stored form is detected") {
  SeededRandom random(77);
  ByteVector text = text_bytes(random, 500), noise = random_bytes(random, 200);
  for (const ByteVector& plain : {text, noise}) {
    StoredChunk chunk = packed(plain, Compression::lz4, 4096);
    EXPECT_EQ(chunk.header.compression == Compression::lz4, &plain != &noise && plain.size() == 500);
    for (std::size_t bit = 0; bit < chunk.stored.size() * 8; ++bit) {
      Buffer bad = flipped(chunk.stored, bit);
      CAPTURE(bit);
      REQUIRE(!unpack(placed(chunk), bad, AlreadyVerified::nothing).ok());
      REQUIRE(!check_stored(chunk.id, chunk.header.form(), bad).ok());
    }
  }
}

TEST_CASE("chunks of all sizes around the block size are restored") {
  SeededRandom random(77);
  for (std::size_t size : {std::size_t(1), std::size_t(2), std::size_t(19), std::size_t(20), std::size_t(21),
                           kChunkCheckBlock - kHeaderSize - 1, kChunkCheckBlock - kHeaderSize, kChunkCheckBlock,
                           kChunkCheckBlock + 1, kChunkSizeMax - 1, kChunkSizeMax}) {
    ByteVector plain = text_bytes(random, size);
    StoredChunk chunk = packed(plain, Compression::lz4);
    EXPECT_LE(chunk.stored.size(), kChunkStoredMax);
    auto back = unpack(placed(chunk), chunk.stored, AlreadyVerified::nothing);
    REQUIRE(back.ok());
    EXPECT(equal(*back, plain));
  }
}

TEST_CASE("a chunk under the id of another one is refused") {
  StoredChunk a = packed(as_bytes("one"), Compression::none), b = packed(as_bytes("two"), Compression::none);
  EXPECT(unpack(placed(a), b.stored, AlreadyVerified::nothing).is(Code::damaged));
  EXPECT(check_stored(b.id, b.header.form(), a.stored).is(Code::damaged));
}

TEST_CASE("the header of a chunk has the specified bytes") {
  ChunkHeader header;
  header.plain_size = 0x00112233;
  header.packed_size = 0x00051234;
  header.compression = Compression::lz4;
  header.packed_checksum = 0x1122334455667788;
  std::array<std::uint8_t, kHeaderSize> bytes{};
  encode_header(header, bytes);
  EXPECT_EQ(to_hex(bytes),
            "56584331010100003322110034120500" + std::string(64, '0') + "8877665544332211055ffea845649de4");
  auto back = decode_header(bytes);
  REQUIRE(back.ok());
  EXPECT(*back == header);
}

TEST_CASE("a header with a valid checksum and invalid fields is refused") {
  StoredChunk chunk = packed(ByteVector(1000, 1), Compression::lz4);
  auto with = [&chunk](std::size_t at, std::uint8_t value) {
    Buffer copy = Buffer::copy_of(chunk.stored.view().first(kHeaderSize));
    copy.writable()[at] = value;
    store_le(copy.writable().data() + 56, xxh3(copy.view().first(56)));
    return decode_header(copy);
  };
  EXPECT(with(4, 1).ok());
  EXPECT(with(4, 2).is(Code::unsupported_version));
  EXPECT(with(0, 0).is(Code::damaged));
  EXPECT(with(5, 2).is(Code::damaged));  // the high compression level is not a separate form
  EXPECT(with(5, 9).is(Code::damaged));
  EXPECT(with(6, 2).is(Code::damaged));
  EXPECT(with(7, 1).is(Code::damaged));
  EXPECT(with(11, 1).is(Code::damaged));  // larger than the maximum chunk
  EXPECT(with(14, 1).is(Code::damaged));  // compressed size above the plain size
  EXPECT(with(20, 1).is(Code::damaged));  // reserved
  chunk = packed(as_bytes("raw"), Compression::lz4);
  EXPECT(with(4, 1).ok());
  EXPECT(with(55, 1).is(Code::damaged));  // a checksum without compression
  EXPECT(decode_header(chunk.stored.view().first(63)).is(Code::damaged));
  EXPECT(decode_whole(chunk.stored.view().first(chunk.stored.size() - 1), chunk.header.form()).is(Code::damaged));
}

TEST_CASE("no form of a chunk is accepted as another, even with the same content or id") {
  SeededRandom random(77);
  ByteVector plain = text_bytes(random, 5000);
  std::vector<StoredChunk> forms;
  for (Compression compression : {Compression::none, Compression::lz4, Compression::lz4_high})
    forms.push_back(packed(plain, compression, 4096));
  for (std::size_t named = 0; named < forms.size(); ++named) {
    for (std::size_t given = 0; given < forms.size(); ++given) {
      const StoredChunk &want = forms[named], &have = forms[given];
      CAPTURE(named);
      CAPTURE(given);
      for (AlreadyVerified trust : {AlreadyVerified::nothing, AlreadyVerified::checksums}) {
        auto back = unpack(placed(want), have.stored, trust);
        if (named == given) {
          REQUIRE(back.ok());
        } else {
          REQUIRE(back.is(Code::damaged));
        }
      }
      REQUIRE_EQ(check_stored(want.id, want.header.form(), have.stored).ok(), named == given);
    }
  }
}

TEST_CASE("an extent returns its own part of the chunk and never more") {
  SeededRandom random(77);
  ByteVector plain = text_bytes(random, 5000);
  for (Compression compression : {Compression::none, Compression::lz4}) {
    StoredChunk chunk = packed(plain, compression, 70000);
    FileExtent part = placed(chunk);
    part.offset += 1000;
    part.extent = part.extent.part(1000, 300);
    auto back = unpack(part, chunk.stored, AlreadyVerified::checksums);
    REQUIRE(back.ok());
    EXPECT(equal(*back, ByteView(plain).subspan(1000, 300)));
    part.extent.chunk_offset = 4800;
    EXPECT(unpack(part, chunk.stored, AlreadyVerified::checksums).is(Code::damaged));
    part.extent.chunk_offset = 1;
    part.extent.length = ~std::uint64_t(0);
    EXPECT(unpack(part, chunk.stored, AlreadyVerified::checksums).is(Code::damaged));
  }
}

TEST_CASE("a stored form occupies at most twice its size in memory") {
  SeededRandom random(77);
  for (std::size_t size : {std::size_t(1), std::size_t(3000), 300 * kKiB, kMiB}) {
    for (const ByteVector& plain : {ByteVector(size, 'x'), random_bytes(random, size)}) {
      ChunkBuffer draft(kMiB);
      draft.append(plain);
      std::size_t promised = packing_memory(draft, Compression::lz4);
      PackOptions options;
      options.compression = Compression::lz4;
      StoredChunk chunk = pack(std::move(draft), std::move(options));
      EXPECT_LE(chunk.memory, 2 * chunk.stored.size());
      EXPECT_GE(chunk.memory, chunk.stored.size());
      EXPECT_LE(chunk.memory, promised);
      auto back = unpack(placed(chunk), chunk.stored, AlreadyVerified::nothing);
      REQUIRE(back.ok());
      EXPECT(equal(*back, plain));
    }
  }
}

static_assert(!std::is_copy_constructible_v<ChunkBuffer> && !std::is_copy_assignable_v<ChunkBuffer>);

TEST_CASE("a moved-from draft is empty and has no capacity, and the target has all of it") {
  ByteVector bytes(1000, 'x');
  ChunkBuffer first = ChunkBuffer::copy_of(bytes), second(10);
  ChunkBuffer moved = std::move(first);
  EXPECT_EQ(first.size(), 0);
  EXPECT(first.plain().empty());
  EXPECT(first.free_space().empty());
  EXPECT_EQ(first.memory(), 0);
  EXPECT(equal(moved.plain(), bytes));
  second = std::move(moved);
  EXPECT_EQ(moved.size(), 0);
  EXPECT(moved.free_space().empty());
  EXPECT(equal(second.plain(), bytes));
}

TEST_CASE("a small part of a chunk does not keep the whole chunk in memory, a large one is not copied") {
  SeededRandom random(30);
  const StoredChunk chunk = pack(ChunkBuffer::copy_of(random_bytes(random, 100000)), PackOptions());
  const ByteView plain = chunk.stored.view().subspan(kHeaderSize);
  for (std::size_t length : {1, 1000, 49999, 50000, 100000}) {
    CAPTURE(length);
    FileExtent part = placed(chunk);
    part.extent = part.extent.part(part.extent.length - length, length);
    auto bytes = unpack(part, chunk.stored, AlreadyVerified::nothing);
    REQUIRE(bytes.ok());
    EXPECT(equal(*bytes, plain.last(length)));
    EXPECT_EQ(bytes->data() == plain.last(length).data(), length >= 50000);
  }
}
