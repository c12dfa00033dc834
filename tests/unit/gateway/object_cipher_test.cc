#include "node/gateway/objects/object_cipher.h"

#include "base/task_group.h"
#include "node/gateway/objects/object_metadata.h"
#include "tests/unit/base/loop_world.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

namespace {

constexpr std::size_t kPlainBlock = EncryptedBlock::kSizeMax, kStoredBlock = kPlainBlock + EncryptedBlock::kOverhead;

struct CipherRandom final : Random {
  void fill(MutableBytes out) override {
    for (std::uint8_t& byte : out) byte = static_cast<std::uint8_t>(next());
  }
  std::uint64_t next() override { return (state = state * 6364136223846793005u + 1) >> 32; }
  std::uint64_t state = 0;
};

Task<void> append_source(node::ByteSource& source, ByteVector& to) {
  while (true) {
    ByteVector bytes(50'000);
    auto piece = co_await source.read(bytes);
    if (piece->bytes == 0) co_return;
    to.insert(to.end(), bytes.data(), bytes.data() + piece->bytes);
  }
}

struct EncryptedObject {
  ByteVector encrypt(std::uint64_t part, ByteView content) {
    node::MemorySource source(content);
    EncryptingSource encrypted(cipher, part, source, random);
    ByteVector bytes;
    LoopWorld world;
    TaskGroup group(world.loop);
    group.spawn(append_source(encrypted, bytes));
    world.run();
    EXPECT_EQ(encrypted.layout().size(), content.size());
    return bytes;
  }
  void add(std::uint64_t part, std::size_t size) {
    plain.resize(plain.size() + size);
    random.fill(MutableBytes(plain).last(size));
    std::ranges::copy(encrypt(part, ByteView(plain).last(size)), std::back_inserter(stored));
    EXPECT(layout.add(part, size));
  }
  bool returns(ByteRange range) const {
    const auto opened = ObjectCipher::open(key, EncryptedLayout::parse(layout.text(), stored.size()).value());
    RangeDecryptor decryptor(opened.value(), range);
    const ByteView bytes = ByteView(stored).subspan(decryptor.stored_range().first, decryptor.stored_range().length);
    ByteVector read;
    for (const ByteView piece : {bytes.first(bytes.size() / 3), bytes.subspan(bytes.size() / 3)}) {
      const auto decrypted = decryptor.add(piece);
      if (decrypted.is(Code::damaged)) return false;
      read.insert(read.end(), decrypted->begin(), decrypted->end());
    }
    EXPECT(std::ranges::equal(read, ByteView(plain).subspan(range.first, range.length)));
    return true;
  }

  CipherRandom random;
  SecretKey key = SecretKey::generate(random);
  ObjectCipher cipher = ObjectCipher::create(key, random);
  EncryptedLayout layout = cipher.layout();
  ByteVector plain, stored;
};

}  // namespace

TEST_CASE("ranges of an encrypted object are read across its blocks and parts") {
  EncryptedObject object;
  for (const unsigned part : {1u, 2u, 4u}) object.add(part, kPlainBlock + 1);
  object.add(5, 2 * kPlainBlock);
  object.add(6, 0);
  EXPECT(object.layout.text().ends_with(" 1:65537*2 4:65537*1 5:131072*1 6:0*1"));
  for (std::size_t block = 0; block <= 5; ++block)
    for (std::size_t offset = block * kPlainBlock; offset <= block * kPlainBlock + 3; ++offset) {
      EXPECT(object.returns({0, offset}));
      EXPECT(object.returns({offset, object.plain.size() - offset}));
    }
}

TEST_CASE("encrypted blocks are refused if they were altered, moved, cut off or mixed") {
  EncryptedObject object;
  for (const unsigned part : {1u, 2u}) object.add(part, 3 * kPlainBlock);
  const ByteVector good = object.stored, again = object.encrypt(1, ByteView(object.plain).first(3 * kPlainBlock));
  for (const std::size_t at : {std::size_t(0), kPlainBlock, kStoredBlock - 1}) {
    object.stored = good;
    object.stored[at] ^= 1;
    EXPECT(!object.returns({0, 1}));
  }
  for (const std::size_t block : {1u, 3u}) {
    std::copy_n(&good[block * kStoredBlock], kStoredBlock, object.stored.begin());
    EXPECT(!object.returns({0, 1}));
  }
  std::copy_n(again.begin(), kStoredBlock, object.stored.begin());
  EXPECT(!object.returns({0, 2 * kPlainBlock}));
  object.stored.resize(kStoredBlock);
  object.layout = object.cipher.layout();
  EXPECT(object.layout.add(1, kPlainBlock));
  EXPECT(!object.returns({0, 1}));
}

TEST_CASE("the checksums of an encrypted object need its key") {
  EncryptedObject object;
  EXPECT(!ObjectCipher::open(SecretKey(), object.layout));
  node::Inode file;
  const ContentLabels labels{.checksum = ObjectChecksum{"crc32", "AAAAAA=="}, .parts = "5:AAAAAA=="};
  set_labels(file.attributes, file.etag, labels);
  object.cipher.conceal_checksums(file.attributes, object.random);
  ObjectCipher::create(object.key, object.random).reveal_checksums(file.attributes);
  EXPECT(!file.attributes.object->checksum.ends_with("AAAAAA=="));
  EXPECT(!file.attributes.object->parts.ends_with("AAAAAA=="));
  object.cipher.reveal_checksums(file.attributes);
  EXPECT(checksum_of(file) == labels.checksum);
  EXPECT_EQ(labels_of(file).parts, labels.parts);
}

TEST_CASE("the layout of an encrypted object must fit its file and the limits") {
  EXPECT(EncryptedLayout::parse("k 1:18*2", 100).has_value());
  for (const char* text : {"", "k", "k 1:19*2", "k 2:18*1 1:18*1", "k 10000:18*2", "k 1:9223372036854775826*2"})
    EXPECT(!EncryptedLayout::parse(text, 100));
  EncryptedLayout layout("k");
  for (std::size_t part = 0; part <= EncryptedLayout::kRunsMax; ++part)
    EXPECT_EQ(layout.add(part, part), part < EncryptedLayout::kRunsMax);
}
