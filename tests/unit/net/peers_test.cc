#include "net/peers.h"

#include "base/metrics.h"
#include "net/call_until_accepted.h"
#include "net/messages/members.h"
#include "net/typed_handlers.h"
#include "node/model/protocol/chunk_messages.h"
#include "tests/sim/fabric.h"
#include "tests/unit/net/node.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::net;
using namespace vnetfs::net::test;
using vnetfs::sim::Machine;
using vnetfs::sim::World;

namespace {

struct Pair {
  explicit Pair(std::uint64_t seed) : world(seed), a(world.add_machine()), b(world.add_machine()) {
    start_node(a);
    start_node(b);
  }
  NetProgram& at_a() { return a.as<NetProgram>(); }
  NetProgram& at_b() { return b.as<NetProgram>(); }
  std::uint64_t total(Machine& machine, std::string_view counter) { return machine.env().metrics().total(counter); }

  template <class Method = Echo>
  Result<Reply<Method>> call(typename Method::Request request, CallOptions options = CallOptions()) {
    auto body = [&](Env&) { return at_a().peers.call<Method>(target_of(b), std::move(request), std::move(options)); };
    return world.run(a, body);
  }
  Result<Reply<Echo>> echo(std::string_view text, Duration timeout = seconds(5)) {
    return call<Echo>(echo_request(text), CallOptions(timeout));
  }

  World world;
  Machine& a;
  Machine& b;
};

}  // namespace

TEST_CASE("a call connects on demand, and the connection is reused") {
  Pair pair(1);
  for (int i = 0; i < 5; ++i) {
    auto reply = pair.echo("hello");
    REQUIRE(reply.ok());
    EXPECT_EQ(as_text(reply->response.data), "hello");
  }
  EXPECT_EQ(pair.total(pair.a, "vortex_net_connections_made_total"), 1);
  EXPECT_EQ(pair.at_b().server.channels(), 1);
}

TEST_CASE("bulk data uses its own connection") {
  Pair pair(2);
  EXPECT(pair.echo("control").ok());
  CallOptions options(seconds(5), Buffer::allocate(1 << 20));
  EchoBulkRequest request;
  request.answer_bytes = 1000;
  auto reply = pair.call<EchoBulk>(request, std::move(options));
  REQUIRE(reply.ok());
  EXPECT_EQ(reply->response.received_bytes, 1 << 20);
  EXPECT_EQ(reply->payload.size(), 1000);
  EXPECT_EQ(pair.at_b().server.channels(), 2);
}

TEST_CASE("a node that restarted is called over a new connection") {
  Pair pair(3);
  EXPECT(pair.echo("before").ok());
  pair.b.restart();
  pair.world.run_for(seconds(1));
  EXPECT(pair.echo("after").ok());
  pair.b.stop();
  pair.world.run_for(seconds(1));
  EXPECT(!pair.b.running());
  EXPECT(pair.echo("no node there").is(Code::unreachable));
}

TEST_CASE("a call is repeated while the peer is overloaded, but not after other refusals") {
  Pair pair(31);
  int requests = 0;
  Error refusal = Error(Code::busy).with_retry_after(kBusyRetryMs);
  pair.at_b().dispatcher.on<NameProcess>([&](RequestContext&, NameProcessRequest&) -> Result<NameProcessResponse> {
    if (++requests <= 3) return refusal;
    return NameProcessResponse();
  });
  auto body = [&](Env& env) {
    return call_until_accepted<NameProcess>(env, pair.at_a().peers, target_of(pair.b), NameProcessRequest(),
                                            seconds(1));
  };
  EXPECT(pair.world.run(pair.a, body).ok());
  EXPECT_EQ(requests, 4);
  requests = 0;
  refusal = Error(Code::busy, "not decided yet");
  EXPECT(pair.world.run(pair.a, body).is(Code::busy));
  EXPECT_EQ(requests, 1);
  requests = -1000;
  refusal = Error(Code::busy).with_retry_after(kBusyRetryMs);
  EXPECT(pair.world.run(pair.a, body).is(Code::busy));
}

TEST_CASE("connection attempts are delayed longer after each failure, and the error says so") {
  Pair pair(4);
  pair.b.kill();
  int downs = 0;
  pair.at_a().peers.on_down([&downs](const NodeId&, const Error&) { ++downs; });
  for (int i = 0; i < 1000; ++i) {
    auto reply = pair.echo("?");
    REQUIRE(reply.is(Code::unreachable));
    pair.world.run_for(milliseconds(20));
  }
  std::uint64_t attempts = pair.total(pair.a, "vortex_net_connect_failures_total");
  EXPECT_GE(attempts, 5);
  EXPECT_LE(attempts, 12);
  EXPECT_EQ(downs, static_cast<int>(attempts));
  auto refused = pair.echo("?");
  EXPECT_GT(refused.error().retry_after_ms(), 0);
  start_node(pair.b);
  pair.world.run_for(kBackoffMax * 2);
  EXPECT(pair.echo("back").ok());
}

TEST_CASE("a new address is tried immediately") {
  Pair pair(5);
  Machine& c = pair.world.add_machine();
  pair.b.kill();
  EXPECT(pair.echo("?").is(Code::unreachable));
  c.start([](Env& env) -> std::unique_ptr<sim::Program> { return std::make_unique<NetProgram>(env, 2); });
  auto body = [&](Env&) {
    return pair.at_a().peers.call<Echo>(Target(id_of(2), c.address(kPort)), echo_request("moved"));
  };
  EXPECT(pair.world.run(pair.a, body).ok());
}

TEST_CASE("another node at the address is not mistaken for the intended one") {
  Pair pair(6);
  auto body = [&](Env&) {
    return pair.at_a().peers.call<Echo>(Target(id_of(9), pair.b.address(kPort)), echo_request("?"));
  };
  EXPECT(pair.world.run(pair.a, body).is(Code::unauthenticated));
}

TEST_CASE("a call ends at its deadline even if the other side has disappeared") {
  Pair pair(7);
  EXPECT(pair.echo("there").ok());
  pair.world.network().cut(pair.a, pair.b);
  Duration before = pair.world.now();
  EXPECT(pair.echo("lost", milliseconds(700)).is(Code::timed_out));
  EXPECT_LE(pair.world.now() - before, milliseconds(750));
  pair.world.network().heal_all();
  EXPECT(pair.echo("found", seconds(60)).ok());
}

TEST_CASE("a call to a node that others consider dead soon finds out whether it is") {
  Pair pair(15);
  auto slowly = [](Env& env) -> Task<Result<TouchChunkResponse>> {
    Status slept = co_await sleep_for(env, seconds(20));
    co_return TouchChunkResponse();
  };
  Env& env = pair.b.env();
  pair.at_b().dispatcher.on<TouchChunk>([slowly, &env](RequestContext, TouchChunkRequest) { return slowly(env); });
  const CallOptions patiently(seconds(60));
  for (const bool dead : {false, true}) {
    pair.world.after(seconds(1), [&pair, dead] {
      if (dead) pair.b.power_cut();
      pair.at_a().peers.check_alive(target_of(pair.b).id);
    });
    const Duration began = pair.world.now();
    EXPECT_EQ(pair.call<TouchChunk>(TouchChunkRequest(), patiently).ok(), !dead);
    // Including one more connection attempt.
    if (dead) EXPECT_LT(pair.world.now() - began, seconds(1) + kSuspectPingTimeout + kConnectTimeout + seconds(1));
  }
}

TEST_CASE("a client gives a handshake more time after one has timed out, and a member does not") {
  for (const bool client : {false, true}) {
    Pair pair(16);
    pair.at_a().net_context.extends_handshakes = client;
    pair.world.run_for(seconds(1));
    pair.b.pause();
    const Duration began = pair.world.now();
    EXPECT(pair.echo("first", seconds(60)).is(Code::unreachable));
    EXPECT_LT(pair.world.now() - began, kConnectTimeout + seconds(1));
    pair.world.run_for(seconds(1));
    pair.world.after(seconds(10), [&pair] { pair.b.resume(); });
    EXPECT_EQ(pair.echo("second", seconds(60)).ok(), client);
    pair.world.run_for(seconds(10));
  }
}

TEST_CASE("a request lost with a reused connection is sent again if that is safe") {
  Pair pair(8);
  for (int i = 0; i < 20; ++i) {
    REQUIRE(pair.echo("x").ok());
    pair.world.run_for(seconds(2));
    pair.world.network().reset(pair.a, pair.b);
    auto reply = pair.echo("after a reset", seconds(30));
    INFO((reply.ok() ? std::string() : reply.error().to_string()));
    EXPECT(reply.ok());
  }
}

TEST_CASE("idle connections are closed, and unused peers are removed") {
  Pair pair(9);
  EXPECT(pair.echo("x").ok());
  pair.world.run_for(kIdleTimeout - seconds(20));
  EXPECT_EQ(pair.at_a().peers.connections(), 1);
  pair.world.run_for(seconds(40));
  EXPECT_EQ(pair.at_a().peers.connections(), 0);
  EXPECT_EQ(pair.at_b().server.channels(), 0);
  pair.world.run_for(kIdleTimeout);
  EXPECT_EQ(pair.at_a().peers.known(), 0);
  EXPECT_EQ(pair.world.network().connections(), 0);
  EXPECT(pair.echo("again").ok());
}

TEST_CASE("a connection without authentication is closed after a timeout and cannot keep others out") {
  Pair pair(10);
  Machine& attacker = pair.world.add_machine();
  auto hold = [](Env& env, Address at) -> Task<void> {
    std::vector<std::unique_ptr<Connection>> held;
    for (std::size_t i = 0; i < 2 * kHandshakesMax; ++i) {
      auto connection = co_await env.network().connect(at);
      if (connection.ok()) held.push_back(std::move(*connection));
    }
    (void)co_await sleep_for(env, std::chrono::hours(1));
  };
  attacker.spawn(hold(attacker.env(), pair.b.address(kPort)));
  bool most_seen = false;
  for (int i = 0; i < 100; ++i) {
    pair.world.run_for(milliseconds(5));
    EXPECT_LE(pair.at_b().server.handshakes(), kHandshakesMax + 1);
    most_seen = most_seen || pair.at_b().server.handshakes() >= kHandshakesMax;
    if (i % 10 == 0) EXPECT(pair.echo("honest").ok());
  }
  EXPECT(most_seen);
  pair.world.run_for(kHandshakeTimeout + seconds(1));
  EXPECT_EQ(pair.at_b().server.handshakes(), 0);
}

TEST_CASE("a crash during many calls leaks nothing") {
  for (std::uint64_t seed = 20; seed < 30; ++seed) {
    Pair pair(seed);
    auto chatter = [](NetProgram& node, Target to) -> Task<void> {
      while (true) {
        auto reply = co_await node.peers.call<Echo>(to, echo_request("x"), CallOptions(milliseconds(300)));
        if (reply.is(Code::cancelled) || reply.is(Code::closed)) break;
        Status slept = co_await sleep_for(node.env(), milliseconds(1));
        if (!slept.ok()) break;
      }
    };
    for (int i = 0; i < 20; ++i) pair.a.spawn(chatter(pair.at_a(), target_of(pair.b)));
    pair.world.run_for(milliseconds(100));
    pair.b.power_cut();
    pair.world.run_for(milliseconds(500));
    pair.b.start();
    pair.world.run_for(seconds(2));
    pair.a.kill();
    pair.world.run_for(seconds(1));
    EXPECT_EQ(pair.at_b().net_context.load.all().requests, 0);
    EXPECT_EQ(pair.at_b().server.channels(), 0);
  }
}

TEST_CASE("a connection that is no longer needed is closed, one in use is not") {
  Pair pair(31);
  EXPECT(pair.echo("there").ok());
  Target to = target_of(pair.b);
  EXPECT(pair.at_a().peers.connected(to));
  pair.at_a().peers.close_if_idle(to);
  pair.world.run_for(seconds(2));
  EXPECT(!pair.at_a().peers.connected(to));
  EXPECT_EQ(pair.at_b().server.channels(), 0);
  EXPECT(pair.echo("again").ok());
}

TEST_CASE("both ends are notified of the authenticated peer") {
  World world(32);
  Machine& a = world.add_machine();
  Machine& b = world.add_machine();
  NetProgram& at_a = start_node(a);
  NetProgram& at_b = start_node(b);
  std::vector<NodeId> seen_by_a, seen_by_b;
  at_a.net_context.on_proven([&](const PeerInfo& peer) { seen_by_a.push_back(peer.id); });
  at_b.net_context.on_proven([&](const PeerInfo& peer) { seen_by_b.push_back(peer.id); });
  auto body = [&](Env&) { return at_a.peers.call<Echo>(target_of(b), echo_request("hello")); };
  EXPECT(world.run(a, body).ok());
  EXPECT_EQ(seen_by_a, std::vector<NodeId>(1, id_of(2)));
  EXPECT_EQ(seen_by_b, std::vector<NodeId>(1, id_of(1)));
}

TEST_CASE("unused connections are closed after the configured time") {
  Pair pair(33);
  pair.at_a().peers.set_idle_close(seconds(2));
  EXPECT(pair.echo("there").ok());
  pair.world.run_for(seconds(5));
  EXPECT(!pair.at_a().peers.connected(target_of(pair.b)));
}

TEST_CASE("a node that is removed while it is being called is not connected") {
  Pair pair(11);
  std::optional<Result<Reply<Echo>>> result;
  auto calling = pair.at_a().peers.call<Echo>(target_of(pair.b), echo_request("x"));
  auto deliver = [](Task<Result<Reply<Echo>>> task, std::optional<Result<Reply<Echo>>>* out) -> Task<void> {
    auto reply = co_await std::move(task);
    out->emplace(std::move(reply));
  };
  pair.a.spawn(deliver(std::move(calling), &result));
  pair.world.run_for(microseconds(1));
  REQUIRE(!result);
  pair.at_a().peers.close(id_of(pair.b.number()), Error(Code::permission_denied, "evicted"));
  pair.world.run_for(seconds(1));
  REQUIRE(result);
  EXPECT(result->is(Code::permission_denied));
  EXPECT_EQ(pair.at_a().peers.connections(), 0);
  EXPECT_EQ(pair.at_b().server.channels(), 0);
}

TEST_CASE("a node is called over a new connection even if a handler of the old one ignores its cancellation") {
  World world(12);
  Machine& a = world.add_machine();
  Machine& b = world.add_machine();
  start_node(a);
  start_node(b);
  NetProgram& at_a = a.as<NetProgram>();
  NetProgram& at_b = b.as<NetProgram>();
  // b calls a back for every request, and a's handler does not finish.
  WaitPoint stuck(a.env().loop());
  auto stay = [](WaitPoint& wait_point) -> Task<Result<SyncChunksResponse>> {
    co_await wait_point.wait_uncancellable();
    co_return SyncChunksResponse();
  };
  at_a.dispatcher.on<SyncChunks>([&stuck, stay](RequestContext, SyncChunksRequest) { return stay(stuck); });
  auto ask_back = [](Channel& channel) -> Task<Result<TouchChunkResponse>> {
    auto reply = co_await channel.call<SyncChunks>(SyncChunksRequest());
    co_return TouchChunkResponse();
  };
  at_b.dispatcher.on<TouchChunk>(
      [ask_back](RequestContext context, TouchChunkRequest) { return ask_back(*context.channel); });
  auto ask = [&](Env&) {
    return at_a.peers.call<TouchChunk>(target_of(b), TouchChunkRequest(), CallOptions(milliseconds(500)));
  };
  EXPECT(!world.run(a, ask).ok());
  REQUIRE(stuck.has_waiter());
  world.run_for(2 * kStableConnectionAge);
  world.network().reset(a, b);
  world.run_for(milliseconds(100));
  auto echo = [&](Env&) {
    return at_a.peers.call<Echo>(target_of(b), echo_request("again"), CallOptions(milliseconds(500)));
  };
  EXPECT(world.run(a, echo).ok());
  EXPECT_EQ(at_a.peers.connections(), 2);
  stuck.wake();
  world.run_for(seconds(1));
  EXPECT_EQ(at_a.peers.connections(), 1);
}

TEST_CASE("the number of connections never exceeds the limit, even if all are in use") {
  sim::WorldOptions options;
  options.log_level = LogLevel::warn;
  World world(13, options);
  Machine& a = world.add_machine();
  Machine& b = world.add_machine();
  start_node(a);
  start_node(b);
  NetProgram& at_a = a.as<NetProgram>();
  NetProgram& at_b = b.as<NetProgram>();
  auto stay = [](Env& env) -> Task<Result<TouchChunkResponse>> {
    Status slept = co_await sleep_for(env, std::chrono::hours(1));
    co_return TouchChunkResponse();
  };
  at_b.dispatcher.on<TouchChunk>([&at_b, stay](RequestContext, TouchChunkRequest) { return stay(at_b.env()); });
  // Each port counts as a separate peer.
  constexpr std::size_t kPortsTried = kLinksMax + 200;
  std::vector<std::unique_ptr<Server>> servers;
  auto call = [](Peers& peers, Address at, std::size_t* busy) -> Task<void> {
    auto reply = co_await peers.call<TouchChunk>(Target(at), TouchChunkRequest(), CallOptions(seconds(30)));
    if (reply.is(Code::busy)) ++*busy;
  };
  auto open = [](NetProgram& node, Address at, std::vector<std::unique_ptr<Server>>* all) -> Task<void> {
    all->push_back(std::make_unique<Server>(node.net_context, node.handshaker));
    REQUIRE(all->back()->listen(at).ok());
    co_return;
  };
  std::size_t busy = 0, most = 0;
  for (std::size_t i = 0; i < kPortsTried; ++i) {
    Address at = b.address(static_cast<std::uint16_t>(10'000 + i));
    b.spawn(open(at_b, at, &servers));
    a.spawn(call(at_a.peers, at, &busy));
    if (i % 20 == 19) world.run_for(milliseconds(20));
    most = std::max(most, at_a.peers.connections());
  }
  world.run_for(seconds(2));
  EXPECT_EQ(at_a.peers.connections(), kLinksMax);
  EXPECT_LE(most, kLinksMax);
  EXPECT_EQ(busy, kPortsTried - kLinksMax);
  auto stop_all = [](std::vector<std::unique_ptr<Server>>* all) -> Task<void> {
    for (auto& one : *all) co_await one->stop();
  };
  b.spawn(stop_all(&servers));
  world.run_for(seconds(40));
}

TEST_CASE("a limited number of calls wait for a connection") {
  World world(12);
  Machine& a = world.add_machine();
  Machine& off = world.add_machine();
  start_node(a);
  off.power_cut();
  Peers& peers = a.as<NetProgram>().peers;
  struct Count {
    std::size_t busy = 0, others = 0;
  } count;
  auto call = [](Peers& from, Target to, Count* ends) -> Task<void> {
    auto reply = co_await from.call<Echo>(std::move(to), EchoRequest(), CallOptions(seconds(2)));
    ++(reply.is(Code::busy) ? ends->busy : ends->others);
  };
  for (std::size_t i = 0; i < kWaitingCallsMax + 10; ++i) a.spawn(call(peers, target_of(off), &count));
  world.run_for(seconds(1));
  EXPECT_EQ(count.busy, 10);
  EXPECT_EQ(count.others, 0);
  world.run_for(seconds(5));
  EXPECT_EQ(count.others, kWaitingCallsMax);
}
