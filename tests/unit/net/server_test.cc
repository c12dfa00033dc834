#include "net/server.h"

#include "net/basic_service.h"
#include "net/messages/basic.h"
#include "tests/sim/fabric.h"
#include "tests/unit/net/node.h"
#include "tests/unit/net/pipe_world.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::net;
using namespace vnetfs::net::test;
using vnetfs::sim::Machine;
using vnetfs::sim::World;

namespace {

// A listener that returns the connections and errors that the test provides.
class ScriptedListener final : public Listener {
 public:
  struct Script {
    explicit Script(Loop& loop) : changed(loop) {}
    std::deque<Result<std::unique_ptr<Connection>>> next;
    Event changed;
    void add(Result<std::unique_ptr<Connection>> one) {
      next.push_back(std::move(one));
      changed.notify_all();
    }
  };
  explicit ScriptedListener(Script& script) : script_(script) {}
  Task<Result<std::unique_ptr<Connection>>> accept() override {
    while (script_.next.empty()) {
      if (closed_) co_return Code::closed;
      bool woken = co_await script_.changed.wait();
      if (!woken) co_return Code::cancelled;
    }
    auto one = std::move(script_.next.front());
    script_.next.pop_front();
    co_return one;
  }
  void close() override {
    closed_ = true;
    script_.changed.notify_all();
  }
  Address local() const override { return Address(); }

 private:
  Script& script_;
  bool closed_ = false;
};

class ScriptedNetwork final : public Network {
 public:
  explicit ScriptedNetwork(Loop& loop) : script(loop) {}
  Task<Result<std::unique_ptr<Connection>>> connect(Address) override { co_return Code::unreachable; }
  Result<std::unique_ptr<Listener>> listen(const Address&) override {
    std::unique_ptr<Listener> listener = std::make_unique<ScriptedListener>(script);
    return listener;
  }
  ScriptedListener::Script script;
};

// Accepts every caller as `peer`, when the test permits it.
class HeldHandshaker final : public Handshaker {
 public:
  explicit HeldHandshaker(Loop& loop) : go_on(loop) {}
  Task<Result<AuthenticatedConnection>> as_client(std::unique_ptr<Connection>, std::optional<NodeId>,
                                                  Purpose) override {
    co_return Code::internal;
  }
  Task<Result<AuthenticatedConnection>> as_server(std::unique_ptr<Connection> connection) override {
    ++begun;
    while (held) {
      bool woken = co_await go_on.wait();
      if (!woken) co_return Code::cancelled;
    }
    co_return AuthenticatedConnection(std::move(connection), peer);
  }
  void release() {
    held = false;
    go_on.notify_all();
  }
  bool held = true;
  int begun = 0;
  PeerInfo peer;
  Event go_on;
};

struct ServerRig {
  ServerRig()
      : network(world.loop()),
        handshaker(world.loop()),
        net_context(world, dispatcher),
        server(net_context, handshaker) {
    world.use(network);
    REQUIRE(server.listen(Address()).ok());
  }
  ~ServerRig() {
    world.tasks.spawn(server.stop());
    world.run_until_idle();
    world.advance(2 * kLinger);
  }
  void connect() {
    pipes.push_back(std::make_unique<Pipe>(world.loop()));
    network.script.add(std::move(pipes.back()->server));
    world.run_until_idle();
  }
  PipeWorld world;
  ScriptedNetwork network;
  HeldHandshaker handshaker;
  Dispatcher dispatcher;
  NetworkContext net_context;
  Server server;
  std::vector<std::unique_ptr<Pipe>> pipes;
};

}  // namespace

TEST_CASE("a connection that is lost while it is accepted does not stop the listener") {
  ServerRig rig;
  rig.handshaker.release();
  rig.network.script.add(Error(Code::closed, "the caller disconnected"));
  rig.network.script.add(Error(Code::unreachable, "no route"));
  rig.world.run_until_idle();
  rig.world.advance(3 * kAcceptRetry);
  rig.connect();
  EXPECT_EQ(rig.server.channels(), 1);
  EXPECT_EQ(rig.world.total("vortex_net_accept_failures_total"), 2);
}

TEST_CASE("a caller that is evicted, or whose key is revoked, during the handshake is refused") {
  NodeId evicted = id_of(7);
  Error reason(Code::permission_denied, "evicted");
  for (int way = 0; way < 5; ++way) {
    ServerRig rig;
    bool client = way >= 2;
    rig.handshaker.peer.role = client ? Role::client : Role::member;
    rig.handshaker.peer.id = client ? NodeId() : evicted;
    rig.handshaker.peer.credential = client ? "key-1" : "";
    rig.connect();
    REQUIRE(rig.server.handshakes() == 1);
    if (way == 0) rig.server.close_channels(evicted, reason);
    if (way == 1) rig.server.close_channels(id_of(8), reason);
    if (way == 2) rig.server.close_key("key-1", reason);
    if (way == 3) rig.server.close_key("key-2", reason);
    // More than can be remembered: all callers that may be affected are refused.
    for (std::size_t i = 0; way == 4 && i <= kRevocationsMax; ++i) rig.server.close_key("key-3", reason);
    rig.handshaker.release();
    rig.world.run_until_idle();
    bool let_in = way == 1 || way == 3;
    EXPECT_EQ(rig.server.channels(), let_in ? 1 : 0);
    // Later callers are not affected.
    rig.connect();
    EXPECT_EQ(rig.server.channels(), let_in ? 2 : 1);
  }
}

TEST_CASE("revoking an access key closes its connections and no others") {
  ServerRig rig;
  rig.handshaker.release();
  for (const char* key : {"key-1", "key-2", "key-1"}) {
    rig.handshaker.peer.role = Role::client;
    rig.handshaker.peer.credential = key;
    rig.connect();
  }
  rig.handshaker.peer.role = Role::joiner;
  rig.connect();
  REQUIRE(rig.server.channels() == 4);
  rig.server.close_key("key-1", Error(Code::permission_denied, "revoked"));
  rig.world.advance(2 * kLinger);
  EXPECT_EQ(rig.server.channels(), 2);
}

TEST_CASE("handshakes start at a limited rate, and unknown callers do not delay members") {
  PipeWorld world;
  MemberHosts members;
  HandshakeLimiter limiter(world, members);
  members.add("10.0.0.1");
  std::size_t started_count = 0;
  auto try_start = [&](const std::string& host) {
    HandshakeLimiter::Host& host_entry = limiter.add(host);
    bool started = limiter.try_start(host_entry) == HandshakeLimiter::Wait::none;
    limiter.remove(host_entry);
    return started;
  };
  for (int round = 0; round < 10; ++round) {
    for (int i = 0; i < 2000; ++i)
      started_count += try_start("192.168." + std::to_string(round) + "." + std::to_string(i % 200));
    EXPECT(try_start("10.0.0.1"));
    world.advance(milliseconds(100));
  }
  EXPECT_LE(static_cast<double>(started_count), kUnknownHostHandshakesAtOnce + kUnknownHostHandshakesPerSecond);
  started_count = 0;
  for (int i = 0; i < 5000; ++i) started_count += try_start("10.0.0.1");
  EXPECT_LE(static_cast<double>(started_count), kHostHandshakesAtOnce);
  // All addresses of one IPv6 network count as one host.
  started_count = 0;
  for (int i = 0; i < 5000; ++i) started_count += try_start("2001:db8::" + std::to_string(i % 1000));
  EXPECT_LE(static_cast<double>(started_count), kHostHandshakesAtOnce);
  for (std::size_t i = 0; i < 2 * kHostsMax; ++i) try_start("host-" + std::to_string(i));
  EXPECT_LE(limiter.hosts(), kHostsMax);
}

TEST_CASE("an unknown caller that has to wait counts once towards the limit of its host") {
  PipeWorld world;
  MemberHosts members;
  HandshakeLimiter limiter(world, members);
  std::vector<HandshakeLimiter::Host*> hosts;
  for (int i = 0; i < 10; ++i) hosts.push_back(&limiter.add("192.168.0." + std::to_string(i)));
  for (std::size_t i = 0; limiter.try_start(*hosts[i % 10]) == HandshakeLimiter::Wait::none; ++i) {
  }
  HandshakeLimiter::Host& late = limiter.add("10.0.0.1");
  HandshakeLimiter::Wait wait = limiter.try_start(late);
  REQUIRE(wait == HandshakeLimiter::Wait::shared_limit);
  std::optional<Status> waited;
  world.tasks.spawn(PipeWorld::deliver(limiter.wait_for_limits(late, wait), waited));
  world.advance(milliseconds(10));
  REQUIRE(waited);
  REQUIRE(waited->ok());
  // Within these 10 ms more connections arrived than one host may open.
  std::size_t left = 0;
  while (late.tokens.try_take(1)) ++left;
  EXPECT_EQ(left, static_cast<std::size_t>(kHostHandshakesAtOnce));
  limiter.remove(late);
  for (HandshakeLimiter::Host* host : hosts) limiter.remove(*host);
}

TEST_CASE("a flood of connections from one host does not keep members out, whether they were connected before or not") {
  World world(11);
  Machine& node = world.add_machine();
  Machine& known = world.add_machine();
  Machine& unknown = world.add_machine();
  Machine& attacker = world.add_machine();
  start_node(node);
  start_node(known);
  auto call = [&node](NetProgram& from) {
    return [&node, &from](Env&) {
      return from.peers.call<Echo>(target_of(node), echo_request("member"), CallOptions(seconds(2)));
    };
  };
  REQUIRE(world.run(known, call(known.as<NetProgram>())).ok());
  auto flood = [](Env& env, Address at) -> Task<void> {
    std::deque<std::unique_ptr<Connection>> held;
    while (true) {
      auto connection = co_await env.network().connect(at);
      if (connection.is(Code::cancelled)) co_return;
      // A handshake that looks valid and is never finished.
      ByteVector bytes(10);
      ByteView piece(bytes);
      if (connection.ok()) {
        Status written = co_await (*connection)->write(std::span<const ByteView>(&piece, 1));
        held.push_back(std::move(*connection));
      }
      if (held.size() > 100) held.pop_front();
      Status slept = co_await sleep_for(env, milliseconds(2));
      if (!slept.ok()) co_return;
    }
  };
  for (int i = 0; i < 10; ++i) attacker.spawn(flood(attacker.env(), node.address(kPort)));
  world.run_for(seconds(3));
  EXPECT_GE(node.env().metrics().total("vortex_net_handshakes_delayed_total"), 1);
  EXPECT_GE(node.env().metrics().total("vortex_net_handshakes_cancelled_total"), 1);
  known.restart();
  start_node(unknown);
  world.run_for(milliseconds(100));
  EXPECT(world.run(known, call(known.as<NetProgram>())).ok());
  EXPECT(world.run(unknown, call(unknown.as<NetProgram>())).ok());
}
