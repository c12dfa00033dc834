// The receiving side of repair: a node never keeps, confirms or acknowledges bytes that do not match the chunk's id.
#include "node/managers/replication/copier.h"

#include "base/mac.h"
#include "chunker/pack.h"
#include "node/model/schema/chunk_record.h"
#include "tests/unit/node/file_rig.h"
#include "tests/unit/test.h"

namespace vnetfs::node {

namespace {

const NodeId kSelf = MemoryHolders::id(9), kSource = MemoryHolders::id(1);

chunker::StoredChunk packed(std::uint64_t seed) {
  return chunker::pack(chunker::ChunkBuffer::copy_of(random_bytes(2000, seed)), chunker::PackOptions());
}

// A real store on a simulated disk, and sources in memory.
struct CopierRig {
  CopierRig()
      : store(rig.world.run(rig.machine, &open)),
        service(rig.machine.env(), kSelf, *store, rig.sealer),
        copier(rig.machine.env(), *store, service, rig.holders) {}
  ~CopierRig() {
    auto stop = [](Env&, CopierRig* of) -> Task<Status> {
      co_await of->copier.stop();
      co_return co_await of->store->stop();
    };
    EXPECT(rig.world.run(rig.machine, stop, this).ok());
  }
  static Task<std::unique_ptr<ChunkStore>> open(Env& env) {
    ChunkStoreOptions options;
    options.matches_id = is_chunk;
    auto opened = co_await ChunkStore::open(env, "chunks", std::move(options));
    CHECK(opened.ok());
    co_return std::move(*opened);
  }
  // Stores these bytes under the id, as a client might.
  CopyNumber put(const ChunkId& id, const chunker::StoredChunk& bytes) {
    auto body = [](Env&, CopierRig* of, ChunkId chunk, Buffer stored) -> Task<Result<PutResult>> {
      CO_ASSIGN_OR_RETURN(PutResult result, co_await of->store->put(chunk, std::move(stored)));
      CO_RETURN_IF_ERROR(co_await of->store->sync());
      co_return result;
    };
    auto result = rig.world.run(rig.machine, body, this, id, bytes.stored);
    CHECK(result.ok());
    return result->number;
  }
  bool proven(const ChunkId& id, CopyNumber at_least, net::Fingerprint known = net::Fingerprint()) {
    auto sound = rig.run([&](Env&) { return copier.prove(id, at_least, known); });
    CHECK(sound.ok());
    return *sound;
  }

  // Creates a chunk that is held by a node in memory.
  chunker::StoredChunk held_by(std::size_t number, std::uint64_t seed) {
    chunker::StoredChunk chunk = packed(seed);
    MemoryHolders::Copy& copy = rig.holders.node(number).copies[chunk.id];
    copy.stored = chunk.stored;
    copy.durable = true;
    return chunk;
  }
  // Copies the chunk from that node to this one; `size` is the size in the chunk record.
  Task<Result<net::CopyResult>> copy(const chunker::StoredChunk& chunk, std::size_t from, std::size_t size,
                                     bool urgent) {
    return copier.copy(
        {chunk.id, static_cast<std::uint32_t>(size), std::vector<NodeId>(1, MemoryHolders::id(from)), urgent});
  }

  FileRig rig;
  std::unique_ptr<ChunkStore> store;
  ChunkService service;
  Copier copier;
};

// A client that is always active.
Task<void> ask(Env& env, CopyThrottle* throttle) {
  net::PeerInfo client;
  client.role = net::Role::client;
  const net::RequestContext context(nullptr, &client, Instant(), 0, Buffer());
  Status slept;
  while (slept.ok()) {
    CopyThrottle::ClientRequest timed(throttle, RequestKind::put_chunk, context);
    slept = co_await sleep_for(env, milliseconds(20));
  }
}

// The results of concurrent copies.
struct Line {
  explicit Line(CopierRig& on) : rig(on) {}
  Task<void> add(chunker::StoredChunk chunk, std::size_t from, std::size_t size, bool urgent) {
    auto copied = co_await rig.copy(chunk, from, size, urgent);
    ++(copied.ok() ? done : copied.is(Code::busy) ? refused : failed);
  }
  CopierRig& rig;
  std::size_t done = 0, refused = 0, failed = 0;
};

Task<Status> overtake(Env& env, Line& line, const std::vector<chunker::StoredChunk>& many,
                      const chunker::StoredChunk& endangered, ChunkId held) {
  TaskGroup tasks(env.loop());
  tasks.spawn(ask(env, &line.rig.service.throttle()));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
  for (const chunker::StoredChunk& chunk : many) tasks.spawn(line.add(chunk, 1, 32 * kMiB, false));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(10)));
  // More requests than callers would wait for are refused immediately.
  EXPECT_GT(line.refused, 50);
  EXPECT_LT(line.refused, 100);
  const Instant begun = env.now();
  auto copied = co_await line.rig.copy(endangered, 2, 32 * kMiB, true);
  EXPECT(copied.ok());
  EXPECT_LT(env.now() - begun, seconds(1));
  auto read = co_await line.rig.service.get_to_copy(held);
  EXPECT(read.ok());
  EXPECT_LT(env.now() - begun, seconds(10));
  co_await tasks.stop();
  co_return Status();
}

// The first leader gives up in the middle of the transfer, and two others ask for the same copy.
Task<Status> change_leaders(Env& env, Line& line, const chunker::StoredChunk& chunk) {
  TaskGroup first(env.loop()), others(env.loop());
  first.spawn(line.add(chunk, 1, chunk.stored.size(), false));
  const Status slept = co_await sleep_for(env, seconds(10));
  co_await first.stop();
  const Instant begun = env.now();
  for (int i = 0; i < 2; ++i) others.spawn(line.add(chunk, 1, chunk.stored.size(), false));
  co_await others.join();
  EXPECT_LT(env.now() - begun, seconds(11));
  co_return slept;
}

}  // namespace

TEST_CASE("a chunk crosses a slow link once, however often its copy is cancelled and asked for") {
  CopierRig rig;
  const chunker::StoredChunk chunk = rig.held_by(1, 1);
  rig.rig.holders.node(1).delay = seconds(20);
  Line line(rig);
  EXPECT(rig.rig.run([&](Env& env) { return change_leaders(env, line, chunk); }).ok());
  EXPECT_EQ(line.done, 2);
  EXPECT_EQ(rig.rig.holders.gets, 1);
}

TEST_CASE("wrong bytes under an id are neither confirmed nor adopted: the correct ones are fetched") {
  CopierRig rig;
  const chunker::StoredChunk wanted = packed(1), other = packed(2);
  const CopyNumber planted = rig.put(wanted.id, other);
  EXPECT(!rig.proven(wanted.id, planted));
  rig.held_by(1, 1);
  auto copied = rig.rig.run([&](Env&) {
    return rig.copier.copy(
        {wanted.id, static_cast<std::uint32_t>(wanted.stored.size()), std::vector<NodeId>(1, kSource), false});
  });
  REQUIRE(copied.ok());
  EXPECT_EQ(copied->moved, wanted.stored.size());
  EXPECT(copied->receipt.durable);
  EXPECT(rig.proven(wanted.id, copied->receipt.copy));
  EXPECT(!rig.proven(wanted.id, CopyNumber(copied->receipt.copy.epoch, copied->receipt.copy.sequence + 1)));
}

TEST_CASE(
    "a copy with the same fingerprint as a verified one is accepted; others are compared with the id themselves") {
  CopierRig rig;
  const chunker::StoredChunk wanted = packed(1), other = packed(2);
  rig.held_by(1, 1);
  auto copied = rig.rig.run([&](Env&) { return rig.copy(wanted, 1, wanted.stored.size(), false); });
  REQUIRE(copied.ok());
  net::Fingerprint known = copied->fingerprint;
  EXPECT(known.mac == gmac(known.key, wanted.stored));
  EXPECT(rig.proven(wanted.id, copied->receipt.copy, known));
  // The same content can be stored in another form.
  known.mac[0] ^= 1;
  EXPECT(rig.proven(wanted.id, copied->receipt.copy, known));
  const chunker::StoredChunk planted = packed(3);
  const CopyNumber number = rig.put(planted.id, other);
  known.mac = gmac(known.key, planted.stored);
  EXPECT(!rig.proven(planted.id, number, known));
  known.mac = gmac(known.key, other.stored);
  EXPECT(rig.proven(planted.id, number, known));
  // The correct bytes under a header with other information.
  ++known.length;
  EXPECT(!rig.proven(planted.id, number, known));
}

TEST_CASE("correct bytes that exist already are adopted without a transfer") {
  CopierRig rig;
  const chunker::StoredChunk wanted = packed(1);
  const CopyNumber before = rig.put(wanted.id, wanted);
  auto copied = rig.rig.run([&](Env&) {
    return rig.copier.copy({wanted.id, static_cast<std::uint32_t>(wanted.stored.size()), std::vector<NodeId>(), false});
  });
  REQUIRE(copied.ok());
  EXPECT_EQ(copied->moved, 0);
  EXPECT(copied->receipt.copy > before);
}

TEST_CASE("wrong bytes that a client stored under an id get no receipt: the correct ones are requested") {
  CopierRig rig;
  const chunker::StoredChunk wanted = packed(1), other = packed(2);
  rig.put(wanted.id, other);
  EXPECT(rig.rig.run([&](Env&) { return rig.service.touch(wanted.id); }).is(Code::not_found));
  bool existed = true;
  auto put = rig.rig.run([&](Env&) { return rig.service.put(wanted.id, wanted.stored, 0, existed); });
  REQUIRE(put.ok());
  EXPECT(!existed);
  EXPECT(!put->checked);
  EXPECT(rig.proven(wanted.id, put->copy));
  auto touched = rig.rig.run([&](Env&) { return rig.service.touch(wanted.id); });
  REQUIRE(touched.ok());
  EXPECT(touched->checked);
}

TEST_CASE("correct bytes replace wrong ones with the same id") {
  CopierRig rig;
  const chunker::StoredChunk wanted = packed(1), other = packed(2);
  rig.put(wanted.id, other);
  bool existed = true;
  auto put = rig.rig.run([&](Env&) { return rig.service.put(wanted.id, wanted.stored, 0, existed); });
  REQUIRE(put.ok());
  EXPECT(!existed);
  EXPECT(rig.proven(wanted.id, put->copy));
}

TEST_CASE("a receipt is not valid for wrong bytes that replaced the copy") {
  CopierRig rig;
  const chunker::StoredChunk wanted = packed(1), other = packed(2);
  bool existed = true;
  auto put = rig.rig.run([&](Env&) { return rig.service.put(wanted.id, wanted.stored, 0, existed); });
  REQUIRE(put.ok());
  REQUIRE(rig.rig.run([&](Env&) { return rig.store->erase(wanted.id, put->copy); }).ok());
  rig.put(wanted.id, other);
  EXPECT(rig.rig.run([&](Env&) { return rig.service.sync(std::vector<Receipt>(1, *put)); }).is(Code::forgotten));
}

TEST_CASE("a copy that was erased in the meantime is not reported as durable") {
  CopierRig rig;
  const chunker::StoredChunk chunk = packed(1);
  auto staged = rig.rig.run([&](Env&) { return rig.service.touch(chunk.id); });
  EXPECT(staged.is(Code::not_found));
  const CopyNumber put = rig.put(chunk.id, chunk);
  staged = rig.rig.run([&](Env&) { return rig.service.touch(chunk.id); });
  REQUIRE(staged.ok());
  EXPECT(staged->copy > put);
  auto synced = rig.rig.run([&](Env&) { return rig.service.sync(std::vector<Receipt>(1, *staged)); });
  REQUIRE(synced.ok());
  EXPECT(synced->at(0).durable);
  REQUIRE(rig.rig.run([&](Env&) { return rig.store->erase(chunk.id, staged->copy); }).ok());
  synced = rig.rig.run([&](Env&) { return rig.service.sync(std::vector<Receipt>(1, *staged)); });
  EXPECT(synced.is(Code::forgotten));
  // Stored again with a higher copy number, the old receipt is valid for it as well.
  rig.put(chunk.id, chunk);
  EXPECT(rig.rig.run([&](Env&) { return rig.service.sync(std::vector<Receipt>(1, *staged)); }).ok());
}

TEST_CASE("copies and reads of an endangered chunk wait neither for clients nor behind other copies") {
  CopierRig rig;
  const chunker::StoredChunk endangered = rig.held_by(2, 100), other = packed(101);
  rig.put(other.id, other);
  std::vector<chunker::StoredChunk> many;
  for (std::uint64_t i = 0; i < 100; ++i) many.push_back(rig.held_by(1, i));
  // The accepted copies wait for their source.
  rig.rig.holders.node(1).delay = seconds(50);
  Line line(rig);
  EXPECT(rig.rig.run([&](Env& env) { return overtake(env, line, many, endangered, other.id); }).ok());
}

TEST_CASE("a source that hangs leaves time for the other sources") {
  CopierRig rig;
  const chunker::StoredChunk chunk = rig.held_by(1, 1);
  rig.held_by(2, 1);
  rig.rig.holders.node(1).delay = seconds(1000);
  auto copied = rig.rig.run([&](Env&) {
    std::vector<NodeId> both{MemoryHolders::id(1), MemoryHolders::id(2)};
    return rig.copier.copy({chunk.id, static_cast<std::uint32_t>(chunk.stored.size()), std::move(both), true});
  });
  REQUIRE(copied.ok());
  EXPECT(copied->source->node == MemoryHolders::id(2));
}

TEST_CASE("a busy source is asked again") {
  CopierRig rig;
  const chunker::StoredChunk chunk = rig.held_by(1, 1);
  rig.rig.holders.node(1).busy = 20;
  auto copied = rig.rig.run([&](Env&) { return rig.copy(chunk, 1, chunk.stored.size(), false); });
  REQUIRE(copied.ok());
  EXPECT_EQ(copied->moved, chunk.stored.size());
}

TEST_CASE("a shard is rebuilt despite a wrong one, is moved by itself, and shards yield a copy") {
  CopierRig rig;
  const chunker::StoredChunk chunk = packed(1);
  const chunker::StripeLayout layout = chunker::layout_of({2, 2}, chunk.stored);
  const std::vector<Buffer> shards = chunker::make_shards(layout.code, chunk.id, chunk.stored);
  net::CopyChunkRequest request{.chunk = chunk.id, .shard = shard_form(layout, 3), .stripe = Stripe{layout}};
  for (std::size_t i = 0; i < 3; ++i) {
    const ValueForm form = shard_form(layout, static_cast<int>(i));
    ByteVector bytes = to_vector(shards[i].view());
    if (i == 0) bytes.back() ^= 1;
    rig.rig.holders.node(i + 1).copies[value_id(chunk.id, form)] = {Buffer::copy_of(bytes), form};
    request.stripe->shards.push_back({MemoryHolders::id(i + 1), {}, form});
  }
  auto make = [&] { return rig.rig.run([&](Env&) { return rig.copier.copy(request); }); };
  const auto rebuilt = make();
  REQUIRE(rebuilt.ok());
  EXPECT(rebuilt->lacks == std::vector<NodeId>{kSource});
  EXPECT(rebuilt->fingerprint.mac == gmac(rebuilt->fingerprint.key, shards[3]));
  EXPECT(rig.proven(value_id(chunk.id, request.shard), rebuilt->receipt.copy, rebuilt->shards.at(3)));
  EXPECT(!rig.proven(value_id(chunk.id, request.shard), rebuilt->receipt.copy, rebuilt->shards.at(2)));

  request.shard = 0;
  REQUIRE(make().ok());
  EXPECT(rig.proven(chunk.id, rebuilt->receipt.copy));

  request.shard = shard_form(layout, 2);
  request.stripe->shards.pop_back();
  EXPECT(make().is(Code::damaged));
  request.sources = {MemoryHolders::id(3)};
  EXPECT_EQ(make()->moved, shards[2].size());
}

}  // namespace vnetfs::node
