// Coding on arrival, from the client to real chunk stores, and the encoding of a node's own copy.
#include "node/server/service/chunk_encoder.h"

#include "base/hash.h"
#include "base/mac.h"
#include "tests/unit/node/file_rig.h"

namespace vnetfs::node {

namespace {

struct EncodingNode {
  EncodingNode(FileRig& rig, const NodeId& id, ChunkHolders& holders)
      : store(rig.world.run(rig.machine, &open, id)),
        service(rig.machine.env(), id, *store, rig.sealer),
        encoder(*store, service, holders) {}
  static Task<std::unique_ptr<ChunkStore>> open(Env& env, NodeId id) {
    ChunkStoreOptions options;
    options.matches_id = is_chunk;
    auto opened = co_await ChunkStore::open(env, id.short_hex(), std::move(options));
    CHECK(opened.ok());
    co_return std::move(*opened);
  }

  std::unique_ptr<ChunkStore> store;
  ChunkService service;
  ChunkEncoder encoder;
};

// Three nodes with the code 2+1.
struct EncoderRig final : ChunkHolders {
  EncoderRig() {
    for (const NodeId& id : request.targets) nodes.try_emplace(id, rig, id, *this);
  }
  ~EncoderRig() override {
    for (auto& each : nodes) EXPECT(run(each.second.store->stop()).ok());
  }
  static FilePolicy policy() {
    FilePolicy coded;
    coded.chunks.cut = chunker::CutPolicy::fixed(kCodedBytesMin);
    coded.chunks.code = {2, 1};
    return coded;
  }
  template <class T>
  T run(Task<T> task) {
    return rig.run([&task](Env&) { return std::move(task); });
  }
  EncodingNode& first() { return nodes.begin()->second; }
  // Stores the content as a file, and returns the record of its chunk.
  ChunkRecord store() {
    MemorySource source(content);
    REQUIRE(run(storer.store("/file", source, StoreOptions())).ok());
    return rig.record(packed.id);
  }
  Result<Receipt> put_on_first(const ChunkId& chunk, ValueForm form, const Buffer& bytes) {
    return run(put(nodes.begin()->first, chunk, form, bytes, seconds(1)));
  }

  std::vector<NodeId> owners(const ChunkId&, std::size_t) override { return request.targets; }
  bool dead(const NodeId& node) override { return node == down; }
  bool takes_data(const NodeId& node) override { return nodes.contains(node); }
  Task<Result<Receipt>> put(NodeId node, ChunkId chunk, std::uint16_t form, Buffer stored, Duration) override {
    if (shard_index(form) == 2) {
      CO_RETURN_IF_ERROR(co_await sleep_for(rig.machine.env(), delay));
      if (refusals-- > 0) co_return refusal;
    }
    bool existed = false;
    co_return co_await nodes.at(node).service.put(chunk, std::move(stored), form, existed);
  }
  Task<Result<Receipt>> touch(NodeId node, ChunkId chunk, Duration) override {
    return nodes.at(node).service.touch_copy(chunk);
  }
  Task<Result<Receipt>> touch_shard(NodeId node, ChunkId chunk, chunker::CodePolicy code, Duration) override {
    return nodes.at(node).service.touch_shard(chunk, code);
  }
  Task<Result<net::EncodedChunk>> encode(NodeId node, net::EncodeChunkRequest asked, Buffer stored, Duration) override {
    ++encodings;
    return nodes.at(node).encoder.encode(std::move(asked), std::move(stored));
  }
  Task<Result<std::vector<Receipt>>> sync(NodeId node, std::vector<Receipt> staged, Duration) override {
    if (restarts-- > 0) co_return Code::forgotten;
    co_return co_await nodes.at(node).service.sync(std::move(staged));
  }
  Task<Result<HeldBytes>> get(NodeId, ChunkId, std::uint64_t, std::uint64_t, Duration) override {
    co_return Code::unsupported;
  }
  Task<Result<HeldBytes>> get_to_copy(NodeId, ChunkId, Duration) override { co_return Code::unsupported; }

  FileRig rig{3, policy()};
  Storer storer{rig.machine.env(), rig.files, *this};
  const ByteVector content = random_bytes(kCodedBytesMin, 1);
  const chunker::StoredChunk packed = chunker::pack(chunker::ChunkBuffer::copy_of(content), chunker::PackOptions());
  const Buffer wrong =
      chunker::pack(chunker::ChunkBuffer::copy_of(random_bytes(kCodedBytesMin, 2)), chunker::PackOptions()).stored;
  net::EncodeChunkRequest request{
      packed.id, {2, 1}, {MemoryHolders::id(1), MemoryHolders::id(2), MemoryHolders::id(3)}};
  const ValueForm first_form = shard_form(chunker::layout_of(request.code, packed.stored), 0);
  const Id first_value = value_id(packed.id, first_form);
  std::map<NodeId, EncodingNode> nodes;
  NodeId down;
  int encodings = 0, restarts = 0;
  // The delay of the parity shard.
  Duration delay = milliseconds(1);
  Code refusal = Code::no_space;
  int refusals = 0;
};

}  // namespace

TEST_CASE("a chunk is coded on arrival, and not sent again although its owners change their order") {
  EncoderRig at;
  at.refusal = Code::busy;
  at.refusals = 2;
  const ChunkRecord record = at.store();
  REQUIRE(record.stripe.has_value());
  EXPECT(record.holders.empty());
  EXPECT_EQ(at.storer.stats().bytes_sent, at.packed.stored.size());
  std::ranges::reverse(at.request.targets);
  EXPECT_EQ(at.store().all_holders().size(), 3);
  EXPECT_EQ(at.storer.stats().bytes_sent, 0);
}

TEST_CASE("the encoder and the holders together take one pass of XXH3 over the shards") {
  EncoderRig at;
  const chunker::StoredChunk large =
      chunker::pack(chunker::ChunkBuffer::copy_of(random_bytes(kChunkSizeDefault, 3)), chunker::PackOptions());
  at.request.chunk = large.id;
  const std::uint64_t before = hashed_bytes().xxh3, shards = large.stored.size() * 3 / 2;
  REQUIRE(at.run(at.first().encoder.encode(at.request, large.stored, true)).ok());
  EXPECT_LT(hashed_bytes().xxh3 - before, shards + shards / 10);
}

TEST_CASE("a chunk is stored as copies if its stripe fails, and the next one does not wait for that") {
  EncoderRig at;
  Env& env = at.rig.machine.env();
  SUBCASE("an owner is dead") { at.down = MemoryHolders::id(3); }
  SUBCASE("an owner is full") { at.refusals = 1; }
  SUBCASE("an owner is slow") { at.delay = seconds(60); }
  SUBCASE("an owner restarts before it syncs") { at.restarts = 1; }
  SUBCASE("an owner is being evicted") {
    REQUIRE(at.run(at.rig.service.copies().refuse_copies_on(MemoryHolders::id(3), env.now(), seconds(1))).ok());
  }
  const Instant begun = env.now();
  const ChunkRecord record = at.store();
  EXPECT(!record.stripe.has_value());
  EXPECT_GT(record.holders.size(), 1);
  EXPECT(env.now() < begun + seconds(6));
  at.encodings = 0;
  at.store();
  EXPECT_EQ(at.encodings, 0);
}

TEST_CASE("a chunk that has copies is not sent again to be coded") {
  EncoderRig at;
  at.copies_until = Instant::max();
  at.store();
  at.copies_until = Instant();
  EXPECT(!at.store().stripe.has_value());
  EXPECT_EQ(at.storer.stats().bytes_sent, 0);
}

TEST_CASE("an encoder stores nothing for a wrong request") {
  EncoderRig at;
  Buffer stored = at.packed.stored;
  SUBCASE("other bytes") { stored = at.wrong; }
  SUBCASE("a target twice") { at.request.targets[2] = at.request.targets[1]; }
  SUBCASE("an unknown target") { at.request.targets[2] = MemoryHolders::id(9); }
  SUBCASE("too few targets") { at.request.targets.pop_back(); }
  SUBCASE("no data shards") { at.request.code = {0, 3}; }
  SUBCASE("its own copy is wrong") {
    REQUIRE(at.put_on_first(at.packed.id, 0, at.wrong).ok());
    stored = Buffer();
  }
  EXPECT(!at.run(at.first().encoder.encode(at.request, stored)).ok());
  EXPECT_EQ(at.first().store->stats().values, at.first().store->stats().quarantined);
}

TEST_CASE("the fingerprints of an encoder are those of the stored shards") {
  EncoderRig at;
  REQUIRE(at.put_on_first(at.packed.id, 0, at.packed.stored).ok());
  auto encoded = at.run(at.first().encoder.encode(at.request, Buffer()));
  REQUIRE(encoded.ok());
  for (std::size_t i = 0; i < 3; ++i) {
    const net::Fingerprint& made = encoded->fingerprints.at(i);
    auto held = at.run(at.nodes.at(at.request.targets[i]).store->get(value_id(at.packed.id, made.form)));
    REQUIRE(held.ok());
    EXPECT_EQ(held->length, made.length);
    EXPECT(gmac(made.key, held->bytes) == made.mac);
  }
}

TEST_CASE("a shard is neither shadowed nor renewed by other bytes") {
  EncoderRig at;
  const Buffer shard = chunker::make_shards(at.request.code, at.packed.id, at.packed.stored).front();
  const Buffer other = chunker::make_shards(at.request.code, at.packed.id, at.wrong).front();
  auto shadow = at.put_on_first(at.first_value, 0, at.wrong);
  auto staged = at.put_on_first(at.packed.id, at.first_form, shard);
  REQUIRE(staged.ok());
  EXPECT(at.run(at.first().service.sync({*shadow})).is(Code::forgotten));
  EXPECT(at.put_on_first(at.packed.id, at.first_form, other).is(Code::exists));
  EXPECT(at.put_on_first(at.packed.id, shard_form(*staged->layout, 1), shard).is(Code::invalid_argument));
  EXPECT(at.put_on_first(at.first_value, 0, at.wrong).is(Code::invalid_argument));
  EXPECT(at.run(at.first().service.touch_copy(at.first_value)).is(Code::not_found));
  EXPECT(at.run(at.first().store->stat(at.first_value))->number == staged->copy);
  EXPECT(at.put_on_first(at.packed.id, at.first_form, shard).ok());
  EXPECT(at.run(at.first().service.sync({*staged})).ok());
}

}  // namespace vnetfs::node
