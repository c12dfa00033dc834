#include "chunker/pipeline.h"

#include <cstdlib>
#include <deque>

#include "base/hash.h"
#include "base/real/thread_pool.h"
#include "chunker/manifest_builder.h"
#include "chunker/unpack.h"
#include "tests/unit/chunker/support.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::chunker;

namespace {

// Runs no job until the test says so, in any order.
class HeldPool final : public Pool {
 public:
  explicit HeldPool(Loop& loop) : Pool(loop) {}
  void submit(std::move_only_function<void()> work, std::move_only_function<void()> done) override {
    jobs.emplace_back(std::move(work), std::move(done));
  }
  void run_job(std::size_t index) {
    auto job = std::move(jobs[index]);
    jobs.erase(jobs.begin() + static_cast<std::ptrdiff_t>(index));
    job.first();
    job.second();
  }
  std::deque<std::pair<std::move_only_function<void()>, std::move_only_function<void()>>> jobs;
};

struct Flow {
  Status produced;
  bool ended = false;
  Status consumed;
  std::vector<ReadyChunk> chunks;
};

Task<void> produce(Pipeline& pipeline, ByteView bytes, std::vector<std::size_t> pieces, Flow& flow) {
  for (std::size_t i = 0; !bytes.empty() && flow.produced.ok(); ++i) {
    std::size_t count = std::min(pieces[i % pieces.size()], bytes.size());
    flow.produced = co_await pipeline.write(bytes.first(count));
    bytes = bytes.subspan(count);
  }
  if (flow.produced.ok()) flow.produced = co_await pipeline.finish();
}

Task<void> consume(Pipeline& pipeline, Flow& flow) {
  while (true) {
    auto next = co_await pipeline.next();
    if (!next.ok()) {
      flow.consumed = std::move(next).error();
      break;
    }
    if (!next->has_value()) break;
    flow.chunks.push_back(std::move(**next));
    flow.chunks.back().share.release();
  }
  flow.ended = true;
}

Flow through(World& world, const Policy& policy, ByteView bytes, const std::vector<std::size_t>& pieces) {
  Flow flow;
  Pipeline::Options options;
  Pipeline pipeline(world.loop, world.pool, policy, options);
  TaskGroup group(world.loop);
  group.spawn(produce(pipeline, bytes, pieces, flow));
  group.spawn(consume(pipeline, flow));
  world.poll();
  group.spawn(pipeline.stop());
  world.poll();
  REQUIRE_EQ(group.size(), 0);
  REQUIRE(flow.ended);
  REQUIRE(flow.produced.ok());
  REQUIRE(flow.consumed.ok());
  return flow;
}

// Chunks as large as those of real files: several blocks, and large enough to be sampled before compression.
Policy with_large_chunks(Random& random, Policy policy) {
  const auto average = static_cast<std::uint32_t>(64 * kKiB << random.below(7));
  policy.cut = random.chance(0.5) ? CutPolicy::fixed(random.chance(0.5) ? average : average - 1000)
                                  : CutPolicy::content(average);
  return policy;
}

// One case: random bytes, split and policy must give the same bytes back.
void round_trip(Random& random, World& world, bool large) {
  Policy policy = any_policy(random);
  if (large) policy = with_large_chunks(random, policy);
  std::size_t boundary = policy.cut.average * (1 + random.below(3)), size = 0;
  switch (random.below(4)) {
    case 0:
      size = boundary - 1 + random.below(3);
      break;
    case 1:
      size = random.below(3);
      break;
    case 2:
      size = random.below(2000);
      break;
    default:
      size = random.below(large ? 3 * policy.cut.average : 60 * kKiB);
      break;
  }
  ByteVector bytes = any_bytes(random, size);
  std::vector<std::size_t> pieces;
  for (std::uint64_t i = 0, count = 1 + random.below(5); i < count; ++i)
    pieces.push_back(1 + random.below(random.chance(0.3) ? 100 : 40000));
  Flow flow = through(world, policy, bytes, pieces);

  ManifestBuilder builder;
  std::size_t at = 0;
  for (const ReadyChunk& ready : flow.chunks) {
    const StoredChunk& chunk = ready.chunk;
    REQUIRE_EQ(chunk.file_offset, at);
    auto plain = unpack(placed(chunk), chunk.stored, AlreadyVerified::nothing);
    REQUIRE(plain.ok());
    REQUIRE_EQ(plain->size(), chunk.header.plain_size);
    REQUIRE(equal(*plain, ByteView(bytes).subspan(at, plain->size())));
    at += plain->size();
    builder.add(Extent::of(chunk));
  }
  REQUIRE_EQ(at, bytes.size());
  Manifest manifest = builder.finish();
  REQUIRE(validate(manifest).ok());
  REQUIRE_EQ(manifest.size, bytes.size());
  // Flip one bit anywhere in one chunk.
  if (flow.chunks.empty()) return;
  const StoredChunk& chunk = flow.chunks[random.below(flow.chunks.size())].chunk;
  Buffer bad = Buffer::copy_of(chunk.stored);
  bad.writable()[random.below(bad.size())] ^= static_cast<std::uint8_t>(1 << random.below(8));
  REQUIRE(!unpack(placed(chunk), bad, AlreadyVerified::nothing).ok());
  REQUIRE(!check_stored(chunk.id, chunk.header.form(), bad).ok());
}

}  // namespace

TEST_CASE("any content in any split under any policy is restored, and a flipped bit is always detected") {
  // A small number by default; 100,000 with VORTEX_TEST_CASES=100000.
  const char* wanted = std::getenv("VORTEX_TEST_CASES");
  const int cases = wanted != nullptr ? std::atoi(wanted) : 2000;
  World world;
  for (int number = 0; number < cases; ++number) {
    CAPTURE(number);
    SeededRandom random(static_cast<std::uint64_t>(number));
    round_trip(random, world, false);
  }
  for (int number = 0; number < cases / 40; ++number) {
    CAPTURE(number);
    SeededRandom random(0x1A26E00 + static_cast<std::uint64_t>(number));
    round_trip(random, world, true);
  }
}

TEST_CASE("files of 0, 1, boundary - 1, boundary and boundary + 1 bytes have the expected chunks") {
  World world;
  SeededRandom random(1);
  Policy policy;
  for (auto [size, chunks] :
       {std::pair(std::size_t(0), 0u), std::pair(std::size_t(1), 1u), std::pair(kChunkSizeDefault - 1, 1u),
        std::pair(kChunkSizeDefault, 1u), std::pair(kChunkSizeDefault + 1, 2u)}) {
    ByteVector bytes = text_bytes(random, size), back;
    Flow flow = through(world, policy, bytes, {1000000});
    EXPECT_EQ(flow.chunks.size(), chunks);
    for (const ReadyChunk& ready : flow.chunks) {
      auto plain = unpack(placed(ready.chunk), ready.chunk.stored, AlreadyVerified::nothing);
      REQUIRE(plain.ok());
      const ByteView view = *plain;
      back.insert(back.end(), view.begin(), view.end());
    }
    EXPECT(equal(back, bytes));
  }
}

TEST_CASE(
    "chunks are delivered in order although the pool finishes them in another, and the window limits the producer") {
  asio::io_context context;
  Loop loop(context);
  HeldPool pool(loop);
  auto poll = [&context] {
    context.restart();
    context.poll();
  };
  Policy policy;
  policy.cut = CutPolicy::fixed(64 * kKiB);
  policy.compression = Compression::none;
  Pipeline::Options options;
  options.window = 5 * 66 * kKiB;
  SeededRandom random(2);
  ByteVector bytes = random_bytes(random, 20 * 64 * kKiB + 5);
  Flow flow;
  {
    Pipeline pipeline(loop, pool, policy, options);
    TaskGroup group(loop);
    group.spawn(produce(pipeline, bytes, {100000}, flow));
    group.spawn(consume(pipeline, flow));
    poll();
    while (!pool.jobs.empty()) {
      EXPECT_LE(pool.jobs.size(), 5);
      pool.run_job(random.below(pool.jobs.size()));
      poll();
    }
    EXPECT(flow.ended);
    group.spawn(pipeline.stop());
    poll();
  }
  REQUIRE_EQ(flow.chunks.size(), 21);
  for (std::size_t i = 0; i < flow.chunks.size(); ++i) EXPECT_EQ(flow.chunks[i].chunk.file_offset, i * 64 * kKiB);
}

TEST_CASE("a cancelled pipeline ends immediately, waits for the pool and leaks no memory") {
  asio::io_context context;
  Loop loop(context);
  HeldPool pool(loop);
  auto poll = [&context] {
    context.restart();
    context.poll();
  };
  Policy policy;
  policy.cut = CutPolicy::fixed(64 * kKiB);
  Pipeline::Options options;
  options.window = 3 * 140 * kKiB;
  ByteVector bytes(2 * kMiB, 7);
  Flow flow;
  Pipeline pipeline(loop, pool, policy, options);
  TaskGroup group(loop), stopping(loop);
  group.spawn(produce(pipeline, bytes, {100000}, flow));
  group.spawn(consume(pipeline, flow));
  poll();
  EXPECT_EQ(pool.jobs.size(), 3);
  group.cancel();
  poll();
  EXPECT_EQ(group.size(), 0);
  EXPECT(flow.produced.is(Code::cancelled));
  EXPECT(flow.consumed.is(Code::cancelled));
  stopping.spawn(pipeline.stop());
  stopping.cancel();
  poll();
  EXPECT_EQ(stopping.size(), 1);
  while (!pool.jobs.empty()) pool.run_job(0);
  poll();
  EXPECT_EQ(stopping.size(), 0);
}

TEST_CASE("an aborted stream is never accepted as complete") {
  asio::io_context context;
  Loop loop(context);
  HeldPool pool(loop);
  auto poll = [&context] {
    context.restart();
    context.poll();
  };
  Policy policy;
  policy.cut = CutPolicy::fixed(64 * kKiB);
  Pipeline::Options options;
  options.window = 3 * 140 * kKiB;
  ByteVector bytes(2 * kMiB, 7);
  Flow flow, late, other;
  Pipeline pipeline(loop, pool, policy, options);
  TaskGroup producer(loop), consumer(loop);
  producer.spawn(produce(pipeline, bytes, {100000}, flow));
  consumer.spawn(consume(pipeline, flow));
  poll();
  EXPECT(!pool.jobs.empty());
  producer.cancel();
  poll();
  EXPECT(flow.produced.is(Code::cancelled));
  // The consumer, which was not cancelled, gets the error, and so does an attempt to finish or continue the stream.
  EXPECT(flow.ended);
  EXPECT(flow.consumed.is(Code::cancelled));
  auto end = [](Pipeline& pipe, Flow& into) -> Task<void> { into.produced = co_await pipe.finish(); };
  producer.spawn(end(pipeline, late));
  poll();
  EXPECT(late.produced.is(Code::cancelled));
  producer.spawn(produce(pipeline, bytes, {100000}, other));
  poll();
  EXPECT(other.produced.is(Code::cancelled));
  while (!pool.jobs.empty()) pool.run_job(0);
  producer.spawn(pipeline.stop());
  poll();
  EXPECT_EQ(producer.size() + consumer.size(), 0);
}

TEST_CASE("delivered chunks count towards the window until they are released") {
  World world;
  Policy policy;
  policy.cut = CutPolicy::fixed(64 * kKiB);
  policy.compression = Compression::none;
  Pipeline::Options options;
  options.window = 4 * 66 * kKiB;
  SeededRandom random(12);
  ByteVector bytes = random_bytes(random, 20 * 64 * kKiB);
  Flow flow;
  std::deque<ReadyChunk> held;
  Pipeline pipeline(world.loop, world.pool, policy, options);
  TaskGroup group(world.loop);
  auto hoard = [](Pipeline& pipe, std::deque<ReadyChunk>& into, bool& ended) -> Task<void> {
    while (true) {
      auto next = co_await pipe.next();
      if (!next.ok() || !next->has_value()) break;
      into.push_back(std::move(**next));
    }
    ended = true;
  };
  group.spawn(produce(pipeline, bytes, {100000}, flow));
  group.spawn(hoard(pipeline, held, flow.ended));
  std::size_t taken = 0;
  for (; !flow.ended; ++taken) {
    world.poll();
    std::size_t memory = 0;
    for (const ReadyChunk& ready : held) memory += ready.chunk.memory;
    EXPECT_LE(memory, options.window);
    REQUIRE(!held.empty());
    if (taken == 0) EXPECT_EQ(held.size(), 4);
    held.pop_front();
    world.poll();
  }
  EXPECT_EQ(taken + held.size(), 20);
  group.spawn(pipeline.stop());
  world.poll();
}

TEST_CASE("with a window too small for one chunk the consumer can still hold one while it waits for the next") {
  World world;
  Policy policy;
  policy.cut = CutPolicy::fixed(64 * kKiB);
  Pipeline::Options options;
  options.window = 1;
  ByteVector bytes(10 * 64 * kKiB, 3);
  Flow flow;
  std::size_t count = 0;
  Pipeline pipeline(world.loop, world.pool, policy, options);
  TaskGroup group(world.loop);
  auto keep_last = [](Pipeline& pipe, std::size_t& taken) -> Task<void> {
    ReadyChunk last;
    while (true) {
      auto next = co_await pipe.next();
      if (!next.ok() || !next->has_value()) break;
      last = std::move(**next);
      ++taken;
    }
  };
  group.spawn(produce(pipeline, bytes, {1000}, flow));
  group.spawn(keep_last(pipeline, count));
  world.poll();
  EXPECT_EQ(count, 10);
  EXPECT(flow.produced.ok());
  group.spawn(pipeline.stop());
  world.poll();
}

TEST_CASE("the memory occupied by a chunk is known and close to its size, whatever the cuts") {
  World world;
  SeededRandom random(13);
  for (int round = 0; round < 30; ++round) {
    Policy policy = any_policy(random);
    Flow flow = through(world, policy, any_bytes(random, 200000), {70000});
    for (const ReadyChunk& ready : flow.chunks) {
      std::size_t stored = ready.chunk.stored.size();
      EXPECT_GE(ready.chunk.memory, stored);
      EXPECT_LE(ready.chunk.memory, 2 * stored);
    }
  }
}

TEST_CASE("several threads produce the same chunks as one") {
  SeededRandom random(4);
  ByteVector bytes = text_bytes(random, 3 * kMiB);
  ByteVector noise = random_bytes(random, 3 * kMiB);
  bytes.insert(bytes.end(), noise.begin(), noise.end());
  Policy policy;
  policy.cut = CutPolicy::content(64 * kKiB);
  auto chunk_ids = [](const Flow& flow) {
    std::vector<ChunkId> ids;
    for (const ReadyChunk& ready : flow.chunks) ids.push_back(ready.chunk.id);
    return ids;
  };
  World world;
  Flow expected = through(world, policy, bytes, {100000});

  asio::io_context context;
  auto guard = asio::make_work_guard(context);
  Loop loop(context);
  ThreadPool pool(loop, 3);
  Pipeline::Options options;
  options.window = 4 * kMiB;
  Flow flow;
  Pipeline pipeline(loop, pool, policy, options);
  TaskGroup group(loop);
  group.spawn(produce(pipeline, bytes, {100000}, flow));
  group.spawn(consume(pipeline, flow));
  while (group.size() > 0) context.run_one();
  group.spawn(pipeline.stop());
  while (group.size() > 0) context.run_one();
  EXPECT(flow.produced.ok());
  EXPECT(chunk_ids(flow) == chunk_ids(expected));
}

TEST_CASE("a window is empty after all results were released or discarded") {
  asio::io_context context;
  Loop loop(context);
  HeldPool pool(loop);
  auto poll = [&context] {
    context.restart();
    context.poll();
  };
  for (bool all_taken : {true, false}) {
    CAPTURE(all_taken);
    // A result counts for a tenth of its work.
    OrderedWindow<int> window(loop, pool, 1000, [](const int& value) { return static_cast<std::size_t>(value); });
    auto put_all = [](OrderedWindow<int>& into, Status& status) -> Task<void> {
      for (int i = 0; i < 5 && status.ok(); ++i) {
        auto work = [] { return 10; };
        std::move_only_function<int()> job(work);
        status = co_await into.put(100, std::move(job));
      }
      into.finish();
    };
    auto take = [](OrderedWindow<int>& from, std::size_t most, std::deque<WindowShare>& shares) -> Task<void> {
      while (shares.size() < most) {
        auto next = co_await from.next();
        if (!next.ok() || !next->has_value()) break;
        shares.push_back(std::move((*next)->share));
      }
    };
    Status status;
    std::deque<WindowShare> shares;
    TaskGroup group(loop);
    group.spawn(put_all(window, status));
    poll();
    EXPECT(status.ok());
    EXPECT_EQ(window.weight(), 500);
    while (!pool.jobs.empty()) pool.run_job(0);
    EXPECT_EQ(window.weight(), 50);
    group.spawn(take(window, all_taken ? 6 : 2, shares));
    poll();
    EXPECT_EQ(shares.size(), all_taken ? 5 : 2);
    EXPECT_EQ(window.weight(), 50);
    shares.pop_front();
    EXPECT_EQ(window.weight(), 40);
    group.spawn(window.drain());
    poll();
    EXPECT_EQ(group.size(), 0);
    EXPECT_EQ(window.weight(), all_taken ? 40 : 10);
    shares.clear();
    EXPECT_EQ(window.weight(), 0);
  }
}
