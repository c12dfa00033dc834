#include "net/channel.h"

#include "net/basic_service.h"
#include "net/messages/basic.h"
#include "tests/unit/net/node.h"
#include "tests/unit/net/pipe_world.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::net;
using namespace vnetfs::net::test;

namespace {

// Two connected channels.
struct ChannelPair {
  explicit ChannelPair(PipeWorld& w, Dispatcher& at_server, Role client_role = Role::client)
      : world(w),
        net_context(w, at_server),
        pipe(w.loop()),
        client(w, net_context, std::move(pipe.client), Role::member),
        server(w, net_context, std::move(pipe.server), client_role) {}
  PipeWorld& world;
  NetworkContext net_context;
  Pipe pipe;
  RunningChannel client, server;
};

Buffer ramp(std::size_t size) {
  Buffer buffer = Buffer::allocate(size);
  for (std::size_t i = 0; i < size; ++i) buffer.writable()[i] = static_cast<std::uint8_t>(i * 7 + i / 251);
  return buffer;
}

// Stores the result of a call that was started without a coroutine.
template <class Method>
struct Collected final : TypedCall<Method> {
  std::optional<Result<Reply<Method>>> result;
  void done(Result<Reply<Method>> r) override { result.emplace(std::move(r)); }
};

// A handler that blocks until it is released, and counts how its calls ended.
struct BlockingHandler {
  explicit BlockingHandler(Loop& loop) : event(loop) {}
  Event event;
  int entered = 0, cancelled = 0;
  Task<Result<Reply<Echo>>> pass(RequestContext context, EchoRequest request) {
    ++entered;
    bool woken = co_await event.wait();
    if (!woken) {
      ++cancelled;
      co_return Code::cancelled;
    }
    EchoResponse response;
    response.data = std::move(request.data);
    co_return Reply<Echo>(std::move(response), std::move(context.payload));
  }
};

struct GatedDispatcher {
  explicit GatedDispatcher(BlockingHandler& handler) {
    dispatcher.on<Echo>([&handler](RequestContext context, EchoRequest request) {
      return handler.pass(std::move(context), std::move(request));
    });
  }
  Dispatcher dispatcher;
};

}  // namespace

TEST_CASE("a call is answered with the response and its payload") {
  PipeWorld world;
  Dispatcher dispatcher;
  serve_basics(dispatcher);
  ChannelPair pair(world, dispatcher);
  for (std::size_t size : {0, 1, 5000, 3000000}) {
    CallOptions options(seconds(1), ramp(size));
    auto reply = world.run(pair.client->call<Echo>(echo_request("moon"), std::move(options)));
    REQUIRE(reply.ok());
    EXPECT_EQ(as_text(reply->response.data), "moon");
    EXPECT(equal(reply->payload, ramp(size)));
  }
}

TEST_CASE("both ends call over one connection") {
  PipeWorld world;
  Dispatcher dispatcher;
  serve_basics(dispatcher);
  ChannelPair pair(world, dispatcher);
  auto back = world.run(pair.server->call<Echo>(echo_request("back")));
  REQUIRE(back.ok());
  EXPECT_EQ(as_text(back->response.data), "back");
}

TEST_CASE("notices are executed in order with calls, and get neither a response nor an error") {
  PipeWorld world;
  Dispatcher dispatcher;
  std::string executed;
  dispatcher.on<Echo>([&executed](RequestContext&, EchoRequest& request) -> Result<EchoResponse> {
    executed += as_text(request.data);
    if (request.data.empty()) return Code::invalid_argument;
    return EchoResponse();
  });
  ChannelPair pair(world, dispatcher);
  for (const char* text : {"a", "", "b"}) REQUIRE(pair.client->notify<Echo>(echo_request(text), Buffer()).ok());
  REQUIRE(world.run(pair.client->call<Echo>(echo_request("c"))).ok());
  EXPECT_EQ(executed, "abc");
  EXPECT_EQ(world.total("vortex_net_frames_received_total"), 5);
  EXPECT((pair.client->idle() && pair.server->idle()));
}

TEST_CASE("frames arrive completely, however the reads are split") {
  for (std::size_t split : {1, 2, 7, 55, 56, 57, 1000}) {
    PipeWorld world;
    Dispatcher dispatcher;
    serve_basics(dispatcher);
    ChannelPair pair(world, dispatcher);
    pair.pipe.to_server->split = [split](std::size_t) { return split; };
    pair.pipe.to_client->split = [split](std::size_t) { return split; };
    CallOptions options(seconds(1), ramp(3000));
    auto reply = world.run(pair.client->call<Echo>(echo_request("in pieces"), std::move(options)));
    REQUIRE(reply.ok());
    EXPECT(equal(reply->payload, ramp(3000)));
  }
}

TEST_CASE("small messages that are ready together are sent in one write") {
  PipeWorld world;
  Dispatcher dispatcher;
  serve_basics(dispatcher);
  ChannelPair pair(world, dispatcher);
  world.run_until_idle();
  std::uint64_t before = world.total("vortex_net_writes_total");
  std::vector<std::unique_ptr<Collected<Echo>>> calls;
  for (int i = 0; i < 500; ++i) {
    calls.push_back(std::make_unique<Collected<Echo>>());
    REQUIRE(pair.client->start(*calls.back(), echo_request("x")).ok());
  }
  world.run_until_idle();
  for (const auto& call : calls) REQUIRE(call->result->ok());
  EXPECT_LE(world.total("vortex_net_writes_total") - before, 8);
}

TEST_CASE("a handler's error reaches the caller with code, text and retry hint") {
  PipeWorld world;
  Dispatcher dispatcher;
  dispatcher.on<Echo>([](RequestContext&, EchoRequest&) -> Result<EchoResponse> {
    return Error(Code::not_leader, "ask m3").with_retry_after(120);
  });
  ChannelPair pair(world, dispatcher);
  auto reply = world.run(pair.client->call<Echo>(echo_request("?")));
  REQUIRE(reply.is(Code::not_leader));
  EXPECT_EQ(reply.error().message(), "ask m3");
  EXPECT_EQ(reply.error().retry_after_ms(), 120);
}

VORTEX_MESSAGE_TAG(2000, LaterEcho, EchoRequest, EchoResponse, kFrameBodyMax, 0, 0, frame, true, client, normal)

TEST_CASE("an unknown method and one that the caller may not use are answered with an error") {
  PipeWorld world;
  Dispatcher dispatcher;
  ChannelPair pair(world, dispatcher);
  auto reply = world.run(pair.client->call<Echo>(echo_request("?")));
  EXPECT(reply.is(Code::unknown_method));
  EXPECT(world.run(pair.client->call<LaterEcho>(echo_request(std::string(200'000, '?')))).is(Code::unknown_method));
  EXPECT(pair.client->open());
  EXPECT(may_call(Role::member, Caller::client));
  EXPECT(may_call(Role::client, Caller::admin, true));
  EXPECT(!may_call(Role::client, Caller::admin));
  EXPECT(!may_call(Role::joiner, Caller::admin, true));
  EXPECT(!may_call(Role::client, Caller::member));
  EXPECT(!may_call(Role::client, Caller::joiner));
  EXPECT(!may_call(Role::unauthenticated, Caller::joiner));
}

TEST_CASE("a deadline passes on both sides, and the handler is cancelled") {
  PipeWorld world;
  BlockingHandler handler(world.loop());
  GatedDispatcher gated(handler);
  ChannelPair pair(world, gated.dispatcher);
  Collected<Echo> call;
  REQUIRE(pair.client->start(call, echo_request("slow"), milliseconds(100)).ok());
  world.run_until_idle();
  EXPECT_EQ(handler.entered, 1);
  world.advance(milliseconds(99));
  EXPECT(!call.result);
  EXPECT_EQ(handler.cancelled, 0);
  world.advance(milliseconds(2));
  REQUIRE(call.result);
  EXPECT(call.result->is(Code::timed_out));
  EXPECT_EQ(handler.cancelled, 1);
  EXPECT_EQ(pair.server->requests_in_flight(), 0);
}

TEST_CASE("a request that arrives after its deadline is not executed") {
  PipeWorld world;
  BlockingHandler handler(world.loop());
  GatedDispatcher gated(handler);
  NetworkContext net_context(world, gated.dispatcher);
  Pipe pipe(world.loop());
  RunningChannel server(world, net_context, std::move(pipe.server), Role::client);
  SendQueue send_queue;
  FrameHeader header;
  header.kind = Kind::request;
  header.method = Echo::kInfo.number;
  header.request_id = 7;
  header.deadline_ms = 50;
  header.flags = kFlagPayloadChecksum;
  REQUIRE(send_queue.add(Priority::normal, header, echo_request("late"), 100, ramp(3000)).ok());
  SendQueue::Batch batch;
  send_queue.take(batch);
  ByteVector bytes;
  for (ByteView piece : batch.pieces()) bytes.insert(bytes.end(), piece.begin(), piece.end());
  auto send = [&](std::size_t from, std::size_t to) {
    ByteView piece = ByteView(bytes).subspan(from, to - from);
    REQUIRE(world.run(pipe.client->write(std::span<const ByteView>(&piece, 1))).ok());
  };
  send(0, 2000);
  world.advance(milliseconds(51));
  send(2000, bytes.size());
  EXPECT_EQ(handler.entered, 0);
  EXPECT_EQ(world.total("vortex_net_requests_expired_total"), 1);
  EXPECT(server->idle());
}

TEST_CASE("cancelling the caller cancels the handler") {
  PipeWorld world;
  BlockingHandler handler(world.loop());
  GatedDispatcher gated(handler);
  ChannelPair pair(world, gated.dispatcher);
  TaskGroup callers(world.loop());
  std::optional<Result<Reply<Echo>>> result;
  callers.spawn(PipeWorld::deliver(pair.client->call<Echo>(echo_request("never")), result));
  world.run_until_idle();
  EXPECT_EQ(handler.entered, 1);
  callers.cancel();
  world.run_until_idle();
  REQUIRE(result);
  EXPECT(result->is(Code::cancelled));
  EXPECT_EQ(handler.cancelled, 1);
  EXPECT(pair.client->idle());
  EXPECT(pair.server->idle());
  EXPECT(pair.client->open());
}

TEST_CASE("when the connection ends, calls fail according to what is known about them, and handlers are cancelled") {
  PipeWorld world;
  BlockingHandler handler(world.loop());
  GatedDispatcher gated(handler);
  ChannelPair pair(world, gated.dispatcher);
  Collected<Echo> executed, unsent;
  REQUIRE(pair.client->start(executed, echo_request("executed")).ok());
  world.run_until_idle();
  REQUIRE(pair.client->start(unsent, echo_request("unsent")).ok());
  SUBCASE("by a goodbye with the last request that the server received") {
    pair.server->close(Error(Code::closed, "maintenance"));
    world.run_until_idle();
    REQUIRE(executed.result);
    EXPECT(executed.result->is(Code::closed));
    EXPECT_EQ(executed.result->error().message(), "closed by the peer: maintenance");
    REQUIRE(unsent.result);
    EXPECT(unsent.result->is(Code::unreachable));
  }
  SUBCASE("by the caller, before the second call was written") {
    pair.client->close(Error(Code::closed, "enough"));
    world.run_until_idle();
    EXPECT(executed.result->is(Code::closed));
    EXPECT(unsent.result->is(Code::unreachable));
  }
  EXPECT_EQ(handler.entered, 1);
  EXPECT_EQ(handler.cancelled, 1);
  EXPECT(pair.client.ended());
  EXPECT(pair.server.ended());
  Collected<Echo> after;
  EXPECT(pair.client->start(after, echo_request("after")).is(Code::unreachable));
}

TEST_CASE("requests beyond the window wait, and those that may not wait are refused") {
  PipeWorld world;
  BlockingHandler handler(world.loop());
  GatedDispatcher gated(handler);
  ChannelPair pair(world, gated.dispatcher);
  std::vector<std::unique_ptr<Collected<Echo>>> calls;
  for (std::size_t i = 0; i < kConnectionRequestsMax; ++i) {
    calls.push_back(std::make_unique<Collected<Echo>>());
    REQUIRE(pair.client->start(*calls.back(), echo_request("x")).ok());
  }
  Collected<Echo> refused;
  EXPECT(pair.client->start(refused, echo_request("x")).is(Code::busy));
  std::optional<Result<Reply<Echo>>> waited, too_late;
  world.tasks.spawn(PipeWorld::deliver(pair.client->call<Echo>(echo_request("waits")), waited));
  CallOptions short_options(milliseconds(10));
  world.tasks.spawn(
      PipeWorld::deliver(pair.client->call<Echo>(echo_request("gives up"), std::move(short_options)), too_late));
  world.run_until_idle();
  EXPECT_EQ(handler.entered, static_cast<int>(kConnectionRequestsMax));
  world.advance(milliseconds(11));
  REQUIRE(too_late);
  EXPECT(too_late->is(Code::timed_out));
  handler.event.notify_one();
  world.run_until_idle();
  EXPECT_EQ(handler.entered, static_cast<int>(kConnectionRequestsMax) + 1);
  handler.event.notify_all();
  world.run_until_idle();
  REQUIRE(waited);
  EXPECT(waited->ok());
  EXPECT(pair.client->idle());
}

TEST_CASE("a stream of calls sets one timer per timeout interval, not one per call") {
  PipeWorld world;
  Dispatcher dispatcher;
  serve_basics(dispatcher);
  ChannelPair pair(world, dispatcher);
  world.run_until_idle();
  std::size_t before = world.clock().timers_set;
  for (int i = 0; i < 1000; ++i) {
    auto reply = world.run(pair.client->call<Echo>(echo_request("x"), CallOptions(seconds(1))));
    REQUIRE(reply.ok());
    world.advance(milliseconds(1));
  }
  EXPECT_LE(world.clock().timers_set - before, 4);
}

TEST_CASE("a silent peer is pinged and then closed; one that answers is kept") {
  PipeWorld world;
  Dispatcher dispatcher;
  ChannelPair pair(world, dispatcher);
  world.advance(std::chrono::minutes(10));
  EXPECT(pair.client->open());
  pair.pipe.to_client->capacity = 0;
  world.advance(kPingAfter + kPingTimeout + seconds(1));
  EXPECT(!pair.client->open());
  EXPECT_EQ(pair.client->close_reason().message(), "the peer does not respond");
  EXPECT(pair.client.ended());
  EXPECT(pair.server.ended());
}

TEST_CASE("after a pause of this process, a peer that has answered is kept and one that has not is closed") {
  for (bool answers : {true, false}) {
    PipeWorld world;
    Dispatcher dispatcher;
    ChannelPair pair(world, dispatcher);
    auto lane = pair.pipe.to_client;
    lane->capacity = 0;
    world.advance(kPingAfter);
    REQUIRE(pair.client->open());
    if (answers) lane->capacity = 1000;
    // The answer has arrived but was not read before the timeout.
    lane->changed.notify_all();
    world.oversleep(2 * kPingTimeout);
    EXPECT(pair.client->open());
    world.advance(2 * kDeadlineRecheck);
    EXPECT_EQ(pair.client->open(), answers);
  }
}

TEST_CASE("after a pause of this process, a completed write does not count as a peer that does not read") {
  for (bool reads : {true, false}) {
    PipeWorld world;
    Dispatcher dispatcher;
    serve_basics(dispatcher);
    ChannelPair pair(world, dispatcher);
    auto lane = pair.pipe.to_server;
    lane->capacity = 0;
    Collected<Echo> call;
    REQUIRE(pair.client->start(call, echo_request("x"), std::chrono::minutes(10), ramp(1000)).ok());
    world.run_until_idle();
    if (reads) lane->capacity = 10'000;
    lane->changed.notify_all();
    world.oversleep(kWriteTimeout + kDeadlineRecheck);
    world.advance(kDeadlineRecheck);
    EXPECT_EQ(pair.client->open(), reads);
  }
}

TEST_CASE("the deadline of a request is limited to one hour") {
  PipeWorld world;
  std::optional<Instant> deadline;
  Dispatcher dispatcher;
  dispatcher.on<Echo>([&deadline](RequestContext& context, EchoRequest&) -> Result<EchoResponse> {
    deadline = context.deadline;
    return EchoResponse();
  });
  NetworkContext net_context(world, dispatcher);
  Pipe pipe(world.loop());
  RunningChannel server(world, net_context, std::move(pipe.server), Role::client);
  SendQueue send_queue;
  FrameHeader header;
  header.kind = Kind::request;
  header.method = Echo::kInfo.number;
  header.request_id = 1;
  header.deadline_ms = ~std::uint32_t(0);
  REQUIRE(send_queue.add(Priority::normal, header, echo_request("x"), 100, Buffer()).ok());
  SendQueue::Batch batch;
  send_queue.take(batch);
  REQUIRE(world.run(pipe.client->write(batch.pieces())).ok());
  REQUIRE(deadline);
  EXPECT_EQ(*deadline - world.now(), kCallTimeoutMax);
}

TEST_CASE("frames carry the negotiated version, and other versions are refused") {
  constexpr std::uint8_t kLater = kVersion + 1;
  for (std::uint8_t at_server : {kLater, kVersion}) {
    PipeWorld world;
    Dispatcher dispatcher;
    serve_basics(dispatcher);
    NetworkContext net_context(world, dispatcher);
    Pipe pipe(world.loop());
    RunningChannel client(world, net_context, std::move(pipe.client), Role::member, kLater);
    RunningChannel server(world, net_context, std::move(pipe.server), Role::client, at_server);
    auto reply = world.run(client->call<Echo>(echo_request("x")));
    EXPECT_EQ(reply.ok(), at_server == kLater);
    if (at_server == kLater) continue;
    REQUIRE(!server->open());
    EXPECT(server->close_reason().is(Code::unsupported_version));
  }
}

TEST_CASE("messages above the size limit are refused before they are sent") {
  PipeWorld world;
  Dispatcher dispatcher;
  serve_basics(dispatcher);
  ChannelPair pair(world, dispatcher);
  EchoRequest large;
  large.data.resize(Echo::kInfo.body_max);
  auto reply = world.run(pair.client->call<Echo>(std::move(large)));
  EXPECT(reply.is(Code::too_large));
  EXPECT(world.run(pair.client->call<Echo>(echo_request("still fine"))).ok());
}
