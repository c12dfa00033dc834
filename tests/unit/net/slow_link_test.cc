// Timeouts and windows on connections that make slow progress.
#include "net/request_renewal.h"
#include "tests/unit/net/pipe_world.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::net;
using namespace vnetfs::net::test;

namespace {

struct SlowTransfer {
  using Request = Empty;
  using Response = Empty;
  static constexpr MethodInfo kInfo =
      VORTEX_METHOD_INFO(999, SlowTransfer, kKiB, kPayloadMax, kPayloadMax, frame, true, client, bulk);
};

// Two channels, between which the test carries the bytes.
struct SlowPair {
  SlowPair() {
    dispatcher.on<SlowTransfer>(&SlowPair::serve, this);
    near.to_server->capacity = far.to_client->capacity = 16 * kKiB;
  }
  Task<Result<Reply<SlowTransfer>>> serve(RequestContext request, Empty) {
    const RequestRenewal renewal(world, request, [this] { return std::min(world.now(), works_until); });
    if (world.now() < responds_at) CO_RETURN_IF_ERROR(co_await sleep_until(world, responds_at));
    co_return Reply<SlowTransfer>(Empty(), std::move(request.payload));
  }
  void call(std::size_t size) {
    const CallOptions options(seconds(5), Buffer::copy_of(ByteVector(size, 1)));
    world.tasks.spawn(PipeWorld::deliver(client->call<SlowTransfer>(Empty(), options), reply));
  }
  static void carry(PipeLane& from, PipeLane& to, std::size_t bytes) {
    const auto end = from.bytes.begin() + static_cast<std::ptrdiff_t>(std::min(bytes, from.bytes.size()));
    to.bytes.insert(to.bytes.end(), from.bytes.begin(), end);
    from.bytes.erase(from.bytes.begin(), end);
    from.changed.notify_all();
    to.changed.notify_all();
  }
  void run_for(Duration time, std::size_t bytes_per_second) {
    for (const Instant end = world.now() + time; !reply && world.now() < end; world.advance(milliseconds(250))) {
      carry(*near.to_server, *far.to_server, bytes_per_second / 4);
      carry(*far.to_client, *near.to_client, bytes_per_second / 4);
      world.run_until_idle();
    }
  }

  PipeWorld world;
  Instant works_until, responds_at;
  std::optional<Result<Reply<SlowTransfer>>> reply;
  Dispatcher dispatcher;
  NetworkContext context{world, dispatcher};
  Pipe near{world.loop()}, far{world.loop()};
  RunningChannel client{world, context, std::move(near.client), Role::member};
  RunningChannel server{world, context, std::move(far.server), Role::client};
};

}  // namespace

TEST_CASE("a call outlasts its timeout while its request and its response advance") {
  SlowPair pair;
  pair.call(400 * kKiB);
  pair.run_for(seconds(90), 4 * kKiB);
  EXPECT_EQ(pair.context.link.window(Direction::send, seconds(1), 0, kGiB), 4 * kKiB);
  pair.run_for(seconds(120), 4 * kKiB);
  EXPECT_EQ(pair.context.link.window(Direction::receive, seconds(1), 0, kGiB), 4 * kKiB);
  REQUIRE(pair.reply.has_value());
  EXPECT(pair.reply->ok());
}

TEST_CASE("a call times out when its transfer stalls in either direction") {
  for (const Duration moves : {seconds(10), seconds(35)}) {
    SlowPair pair;
    pair.call(100 * kKiB);
    pair.run_for(moves, 4 * kKiB);
    EXPECT(!pair.reply);
    pair.run_for(seconds(21), 0);
    REQUIRE(pair.reply.has_value());
    EXPECT(pair.reply->is(Code::timed_out));
  }
}

TEST_CASE("a handler renews its request only while it makes progress") {
  for (const bool stalls : {false, true}) {
    SlowPair pair;
    pair.responds_at = pair.world.now() + seconds(60);
    pair.works_until = pair.responds_at - seconds(stalls ? 10 : 0);
    pair.call(1);
    pair.run_for(seconds(62), 4 * kKiB);
    REQUIRE(pair.reply.has_value());
    EXPECT((stalls ? pair.reply->is(Code::timed_out) : pair.reply->ok()));
  }
}

TEST_CASE("the rates of connections add up, and are forgotten after a while") {
  PipeWorld world;
  LinkMeter link(world);
  for (int i = 0; i < 100; ++i) {
    world.advance(milliseconds(125));
    for (int connection = 0; connection < 2; ++connection) link.add(Direction::receive, {1000, milliseconds(125)});
  }
  EXPECT_EQ(link.window(Direction::receive, seconds(1), 0, kGiB), 16'000);
  EXPECT_EQ(link.window(Direction::send, seconds(1), 0, kGiB), kGiB);
  world.advance(seconds(61));
  EXPECT_EQ(link.window(Direction::receive, seconds(1), 0, kGiB), kGiB);
}

TEST_CASE("a fast link does not excuse a peer that sends slowly") {
  PipeWorld world;
  LinkMeter link(world);
  for (int i = 0; i < 8; ++i) {
    world.advance(milliseconds(4));
    link.add(Direction::receive, {4 * kMiB, milliseconds(4)});
  }
  const Instant begun = world.now();
  for (int i = 0; i < 10; ++i) {
    world.advance(milliseconds(100));
    link.add(Direction::receive, {1000, milliseconds(100)});
  }
  EXPECT(link.explains_wait_until(begun, world.now()) < begun + milliseconds(200));
}
