// Reading coded chunks while holders fail and shards move.
#include "chunker/pack.h"
#include "node/client/transfer/chunk_reader.h"
#include "tests/unit/node/file_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

// One chunk, coded 4+2. Node i + 1 holds shard i.
struct StripeRig final : ChunkLocator {
  static constexpr chunker::CodePolicy kCode{4, 2};
  static constexpr std::size_t kSize = 600'001;

  explicit StripeRig(chunker::Compression compression = chunker::Compression::none) {
    std::fill_n(content.begin(), kSize / 3, 0);
    packed = pack(compression);
    extent = chunker::Extent::of(packed);
    to_shards(0);
  }
  chunker::StoredChunk pack(chunker::Compression compression) const {
    return chunker::pack(chunker::ChunkBuffer::copy_of(content), {compression});
  }
  void clear() {
    record = ChunkRecord();
    for (std::size_t i = 1; i <= 6; ++i) holders.node(i).copies.clear();
  }
  void to_shards(std::size_t rotation) {
    clear();
    Stripe& stripe = record.stripe.emplace();
    stripe.layout = chunker::layout_of(kCode, packed.stored);
    const std::vector<Buffer> shards = chunker::make_shards(kCode, extent.chunk, packed.stored);
    for (std::size_t i = 0; i < 6; ++i) {
      const ValueForm form = shard_form(stripe.layout, static_cast<int>(i));
      const std::size_t number = (i + rotation) % 6 + 1;
      holders.node(number).copies[value_id(extent.chunk, form)] = {.stored = shards[i], .form = form};
      stripe.shards.push_back({.node = MemoryHolders::id(number), .shard = form});
    }
  }
  void to_copy() {
    clear();
    const NodeId owner = holders.owners(extent.chunk, 1).front();
    holders.node(owner.bytes[0]).copies[extent.chunk] = {.stored = packed.stored, .form = form_of(packed.header)};
    record.holders.push_back({.node = owner});
  }
  void damage(std::size_t number) {
    Buffer& shard = holders.node(number).copies.begin()->second.stored;
    shard = Buffer::copy_of(shard);
    shard.writable()[1000] ^= 1;
  }

  Task<Result<OpenedFile>> open(std::string, Duration) override { co_return Code::not_found; }
  Task<Result<std::vector<std::optional<ChunkRecord>>>> find_chunks(std::vector<ChunkId> chunks, Duration) override {
    ++lookups;
    if (before_lookup) std::exchange(before_lookup, nullptr)();
    std::vector<std::optional<ChunkRecord>> found(chunks.size(), record);
    if (after_lookup) std::exchange(after_lookup, nullptr)();
    co_return found;
  }

  Status read(std::size_t from = 0, std::size_t count = kSize) {
    ChunkReader reader(env, *this, holders, options);
    holders.gets = 0;
    const Instant begun = env.now();
    auto bytes = rig.run([&](Env&) { return reader.read(extent, 0, from, count); });
    took = env.now() - begun;
    if (!bytes.ok()) return bytes.error();
    EXPECT(equal(bytes->view(), ByteView(content).subspan(from, count)));
    return Status();
  }

  FileRig rig{6};
  Env& env = rig.machine.env();
  MemoryHolders& holders = rig.holders;
  ByteVector content = random_bytes(kSize, 1);
  chunker::StoredChunk packed;
  chunker::Extent extent;
  ChunkRecord record;
  ReadOptions options;
  std::function<void()> before_lookup, after_lookup;  // called once
  std::size_t lookups = 0;
  Duration took{};
};

}  // namespace

TEST_CASE("a range of a coded chunk is read from its data shards alone, with a cached record") {
  StripeRig coded;
  REQUIRE(coded.read().ok());
  EXPECT(coded.read().ok());
  EXPECT_EQ(coded.holders.gets, 4);
  EXPECT(coded.read(400'000, 100).ok());
  EXPECT_EQ(coded.holders.gets, 1);
  EXPECT_EQ(coded.lookups, 1);
}

TEST_CASE("a coded chunk is read without any two holders, whatever the forms of extent and stripe") {
  using chunker::Compression;
  for (const Compression of_stripe : {Compression::none, Compression::lz4}) {
    StripeRig coded(of_stripe);
    for (const Compression of_extent : {Compression::none, Compression::lz4}) {
      coded.extent = chunker::Extent::of(coded.pack(of_extent));
      for (std::size_t pair = 0; pair < 36; ++pair) {
        for (std::size_t i = 0; i < 6; ++i) coded.holders.node(i + 1).dead = i == pair / 6 || i == pair % 6;
        EXPECT(coded.read().ok());
        EXPECT(coded.read(pair * 16'000, 20'000).ok());
      }
    }
  }
}

TEST_CASE("parity replaces a dead holder at once, and a slow one without reading other shards again") {
  StripeRig coded;
  REQUIRE(coded.read().ok());
  coded.holders.node(2).delay = seconds(60);
  coded.holders.node(2).seems_dead = true;
  EXPECT(coded.read().ok());
  EXPECT_LT(coded.took, coded.options.hedge_max);
  coded.holders.node(2).seems_dead = false;
  coded.options.copies = 0;  // so that only requests for shards are counted
  EXPECT(coded.read().ok());
  EXPECT_LT(coded.took, 2 * coded.options.hedge_max);
  EXPECT_EQ(coded.holders.gets, 4);
  EXPECT(coded.read().ok());
  EXPECT_LT(coded.took, coded.options.hedge_max);
}

TEST_CASE("holders of shards that seem dead are asked if the others do not suffice") {
  StripeRig coded;
  for (const std::size_t i : {1, 2, 6}) coded.holders.node(i).seems_dead = true;
  for (const std::size_t i : {1, 2}) coded.holders.node(i).delay = seconds(60);
  EXPECT(coded.read(5000, 100).ok());
  EXPECT_LT(coded.took, coded.options.hedge_max);
}

TEST_CASE("a read follows a chunk that is converted or moved between its steps") {
  StripeRig coded;
  coded.before_lookup = [&] { coded.to_copy(); };
  EXPECT(coded.read().ok());
  coded.to_shards(0);
  coded.after_lookup = [&] { coded.to_shards(1); };
  EXPECT(coded.read().ok());
  coded.to_shards(2);
  coded.after_lookup = [&] { coded.to_copy(); };
  EXPECT(coded.read().ok());
  coded.to_shards(3);
  EXPECT(coded.read().ok());
  coded.to_copy();
  coded.after_lookup = [&] { coded.to_shards(4); };
  EXPECT(coded.read().ok());
}

TEST_CASE("a compressed chunk is read despite two wrong shards, but not three") {
  StripeRig coded(chunker::Compression::lz4);
  coded.damage(1);
  coded.damage(3);
  EXPECT(coded.read().ok());
  coded.damage(6);
  EXPECT(coded.read().is(Code::damaged));
}

TEST_CASE("verifying a coded chunk finds any wrong shard") {
  StripeRig coded;
  coded.options.verify_shards = true;
  for (std::size_t i = 1; i <= 6; ++i) {
    coded.to_shards(0);
    EXPECT(coded.read(10, 10).ok());
    coded.damage(i);
    EXPECT(coded.read(10, 10).is(Code::damaged));
  }
}

TEST_CASE("a read waits for unreachable holders unless they are dead") {
  for (const bool copy : {false, true}) {
    StripeRig coded;
    if (copy) coded.to_copy();
    auto set = [&coded](bool MemoryHolders::Node::* flag, bool value) {
      for (std::size_t i = 1; i <= 6; ++i) coded.holders.node(i).*flag = value;
    };
    set(&MemoryHolders::Node::dead, true);
    auto reconnect = [&set] { set(&MemoryHolders::Node::dead, false); };
    coded.env.clock().call_at(coded.env.now() + seconds(3), reconnect);
    EXPECT(coded.read().ok());
    set(&MemoryHolders::Node::dead, true);
    EXPECT(coded.read().is(Code::unreachable));
    set(&MemoryHolders::Node::seems_dead, true);
    EXPECT(coded.read().is(Code::unreachable));
    EXPECT_LT(coded.took, seconds(1));
  }
}
