#include <list>
#include <memory>
#include <optional>
#include <vector>

#include "net/basic_service.h"
#include "net/messages/basic.h"
#include "tests/unit/net/pipe_world.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::net;
using namespace vnetfs::net::test;

namespace {
struct HeldCall final : TypedCall<Echo> {
  void done(Result<Reply<Echo>>) override {}
};
}  // namespace

TEST_CASE("a window that is exactly full accepts nothing more") {
  PipeWorld world;
  Dispatcher dispatcher;
  NetworkContext net_context(world, dispatcher);
  Pipe pipe(world.loop());
  pipe.to_server->capacity = 0;
  RunningChannel client(world, net_context, std::move(pipe.client), Role::member);
  std::vector<std::unique_ptr<HeldCall>> calls;
  EchoRequest request;
  std::size_t frame = kFrameHeaderSize + 4;
  std::size_t left = kConnectionBytesMax;
  while (left > 0) {
    std::size_t size = std::min(left, kPayloadMax);
    calls.push_back(std::make_unique<HeldCall>());
    REQUIRE(client->start(*calls.back(), request, seconds(1), Buffer::allocate(size)).ok());
    left = left - size > frame ? left - size - frame : 0;
  }
  for (int i = 0; i < 20; ++i) {
    HeldCall more;
    EXPECT(client->start(more, request, seconds(1), Buffer::allocate(kPayloadMax)).is(Code::busy));
  }
}

TEST_CASE("a caller that receives one of two simultaneous answers can cancel the other call") {
  PipeWorld world;
  Dispatcher dispatcher;
  serve_basics(dispatcher);
  NetworkContext net_context(world, dispatcher);
  Pipe pipe(world.loop());
  RunningChannel client(world, net_context, std::move(pipe.client), Role::member);
  RunningChannel server(world, net_context, std::move(pipe.server), Role::client);
  auto body = [](Channel& channel, Loop& loop) -> Task<bool> {
    EchoRequest request;
    Reply<Echo> reply;
    const Exchange exchange(request, reply);
    auto first = std::make_unique<AwaitedCall>(loop, exchange);
    auto second = std::make_unique<AwaitedCall>(loop, exchange);
    Status started = channel.start(*first, exchange.method, exchange.request, seconds(1), Buffer());
    Status also = channel.start(*second, exchange.method, exchange.request, seconds(1), Buffer());
    if (!first->finished()) co_await first->wait();
    co_return started.ok() && also.ok() && first->take().ok();
  };
  EXPECT(world.run(body(*client, world.loop())));
}

namespace {
// A caller whose window is full of calls to a peer that does not read.
struct FullWindow {
  explicit FullWindow(std::size_t payload) {
    pipe.to_server->capacity = 0;
    client.emplace(world, net_context, std::move(pipe.client), Role::member);
    for (;; payload /= 2) {
      while ((*client)->has_space(payload)) start(payload, seconds(25));
      if (payload == 0) break;
    }
  }
  void start(std::size_t payload, Duration timeout) {
    calls.push_back(std::make_unique<HeldCall>());
    Buffer bytes = payload > 0 ? Buffer::allocate(payload) : Buffer();
    REQUIRE((*client)->start(*calls.back(), EchoRequest(), timeout, std::move(bytes)).ok());
  }
  // Starts a call that has to wait.
  void call(std::size_t data, Duration timeout) {
    EchoRequest request;
    request.data.resize(data);
    waiting.emplace_back();
    world.tasks.spawn(
        PipeWorld::deliver((*client)->call<Echo>(std::move(request), CallOptions(timeout)), waiting.back()));
    world.run_until_idle();
  }
  std::list<std::optional<Result<Reply<Echo>>>> waiting;
  PipeWorld world;
  Dispatcher dispatcher;
  NetworkContext net_context{world, dispatcher};
  Pipe pipe{world.loop()};
  std::optional<RunningChannel> client;
  std::vector<std::unique_ptr<HeldCall>> calls;
};
}  // namespace

TEST_CASE("space that is offered to a caller whose deadline has just passed goes to the next one") {
  FullWindow full(0);
  full.calls.pop_back();
  full.start(0, seconds(1));
  full.call(1, seconds(1));
  full.call(1, seconds(20));
  REQUIRE((*full.client)->calls_in_flight() == kConnectionRequestsMax);
  // The deadlines of a call and of the first waiting caller pass before any task runs.
  full.world.oversleep(seconds(1));
  REQUIRE(full.waiting.front());
  EXPECT(full.waiting.front()->is(Code::timed_out));
  EXPECT_EQ((*full.client)->calls_in_flight(), kConnectionRequestsMax);
}

TEST_CASE("space that a caller could not use goes to the next one") {
  FullWindow full(0);
  full.call(Echo::kInfo.body_max, seconds(20));  // too large, which is only detected when it is sent
  full.call(1, seconds(20));
  full.calls.pop_back();
  full.world.run_until_idle();
  REQUIRE(full.waiting.front());
  EXPECT(full.waiting.front()->is(Code::too_large));
  EXPECT_EQ((*full.client)->calls_in_flight(), kConnectionRequestsMax);
}

TEST_CASE("space freed by one large call is used by many small ones") {
  FullWindow full(kPayloadMax);
  std::size_t before = (*full.client)->calls_in_flight();
  for (int i = 0; i < 10; ++i) full.call(1, seconds(20));
  REQUIRE((*full.client)->calls_in_flight() == before);
  full.calls.front().reset();
  full.world.run_until_idle();
  EXPECT_EQ((*full.client)->calls_in_flight(), before - 1 + 10);
}

TEST_CASE("a caller that waits again keeps its place before later ones") {
  std::optional<Status> earlier;
  FullWindow full(0);
  const Instant called = full.world.now();
  full.world.advance(seconds(1));
  full.call(1, seconds(20));
  full.world.tasks.spawn(PipeWorld::deliver((*full.client)->wait_for_space(0, called + seconds(20), called), earlier));
  full.world.run_until_idle();
  full.calls.pop_back();
  full.world.run_until_idle();
  EXPECT((earlier && earlier->ok()));
}

TEST_CASE("heartbeats do not wait until other calls have ended") {
  FullWindow full(0);
  EXPECT(!(*full.client)->has_space(0, Priority::normal));
  EXPECT((*full.client)->has_space(0, Priority::control));
  full.call(1, seconds(20));
  EXPECT((*full.client)->has_space(0, Priority::control));
}
