// Handshakes over a simulated network: time limits, separate clusters, and determinism.
#include "base/deadline.h"
#include "tests/sim/world.h"
#include "tests/unit/net/handshake_rig.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::net;
using namespace vnetfs::net::test;

namespace {
constexpr std::uint16_t kListenPort = 7400;
constexpr Duration kTimeout = seconds(5);

// The cluster and identity of a machine.
struct Settings {
  std::uint64_t cluster = 1;
  std::uint64_t seed = 1;
  Transport transport = Transport::tls;
};

// The results of all handshakes.
struct Count {
  int accepted = 0, refused = 0, mixed = 0, timed_out = 0;
};

struct Node {
  Node(Env& env, Settings settings) : credentials(make_cluster(settings.cluster), make_secret(1)) {
    local.identity = make_identity(settings.seed);
    local.transport = settings.transport;
    handshaker.emplace(env.random(), local, credentials, PresentedCredential());
  }
  LocalEndpoint local;
  MemoryCredentials credentials;
  std::optional<SecureHandshaker> handshaker;
};

Task<void> accept_one(Env& env, Settings settings, std::unique_ptr<Connection> connection, Count* count) {
  Node node(env, settings);
  auto authenticated = co_await with_timeout(env, kTimeout, node.handshaker->as_server(std::move(connection)));
  if (authenticated.is(Code::timed_out)) ++count->timed_out;
  if (!authenticated.ok()) co_return;
  if (authenticated->peer.cluster != make_cluster(settings.cluster)) ++count->mixed;
  std::array<std::uint8_t, 1> end;
  auto left = co_await authenticated->connection->read_some(end);
  authenticated->connection->close();
}

Task<void> serve(Env& env, Settings settings, Count* count) {
  TaskGroup group(env.loop());
  Address any;
  any.port = kListenPort;
  auto listener = env.network().listen(any);
  REQUIRE(listener.ok());
  while (true) {
    auto connection = co_await (*listener)->accept();
    if (!connection.ok()) break;
    group.spawn(accept_one(env, settings, std::move(*connection), count));
  }
  co_await group.stop();
}

Task<bool> call(Env& env, Settings settings, Address to, std::uint64_t cluster_there, Count* count) {
  Node node(env, settings);
  auto connection = co_await env.network().connect(to);
  if (!connection.ok()) co_return false;
  auto authenticated = co_await with_timeout(
      env, kTimeout, node.handshaker->as_client(std::move(*connection), std::nullopt, Purpose::bulk));
  if (!authenticated.ok()) {
    ++count->refused;
    EXPECT_EQ(authenticated.is(Code::wrong_cluster), settings.cluster != cluster_there);
    co_return false;
  }
  ++count->accepted;
  if (settings.cluster != cluster_there) ++count->mixed;
  authenticated->connection->close();
  co_return true;
}

// Every machine calls every other one. Returns the hash of the world's trace.
std::uint64_t call_all(std::uint64_t seed, Transport transport, Count& count) {
  sim::WorldOptions options;
  options.network.read_splits = 0.5;
  options.network.trace_content = true;
  sim::World world(seed, options);
  constexpr std::uint64_t kMachines = 6;
  auto settings_of = [transport](std::uint64_t number) {
    Settings settings;
    settings.cluster = 1 + number % 2;
    settings.seed = number;
    settings.transport = transport;
    return settings;
  };
  for (std::uint64_t i = 1; i <= kMachines; ++i) {
    sim::Machine& machine = world.add_machine();
    machine.start(sim::program(serve, settings_of(i), &count));
  }
  for (std::uint64_t i = 1; i <= kMachines; ++i)
    for (std::uint64_t j = 1; j <= kMachines; ++j)
      if (i != j)
        world.run(world.machine(i), call, settings_of(i), world.machine(j).address(kListenPort), settings_of(j).cluster,
                  &count);
  world.run_for(seconds(10));
  return world.trace().hash();
}

// Sends one byte at a time, but never the last one.
Task<bool> drip(Env& env, Address to, ByteVector bytes) {
  auto connection = co_await env.network().connect(to);
  REQUIRE(connection.ok());
  for (std::uint8_t byte : bytes) {
    ByteView piece(&byte, 1);
    Status written = co_await (*connection)->write(std::span<const ByteView>(&piece, 1));
    if (!written.ok()) co_return true;
    Status slept = co_await sleep_for(env, seconds(1));
    if (!slept.ok()) co_return false;
  }
  co_return false;
}

}  // namespace

TEST_CASE("two clusters on one network never mix, and the refusals say why") {
  for (Transport transport : {Transport::tls, Transport::plain}) {
    Count count;
    call_all(1, transport, count);
    EXPECT_EQ(count.accepted, 12);
    EXPECT_EQ(count.refused, 18);
    EXPECT_EQ(count.mixed, 0);
  }
}

TEST_CASE("the handshakes of a seed have the same bytes and times in every run") {
  for (Transport transport : {Transport::tls, Transport::plain}) {
    Count count;
    std::uint64_t once = call_all(7, transport, count);
    EXPECT_EQ(call_all(7, transport, count), once);
    EXPECT_NE(call_all(8, transport, count), once);
  }
}

TEST_CASE("a caller that sends its first message byte by byte is refused at the deadline, while others are served") {
  for (std::uint8_t first : {std::uint8_t(0x16), std::uint8_t('V')}) {
    sim::World world(3);
    Settings settings;
    settings.transport = Transport::plain;
    Count count;
    sim::Machine& node = world.add_machine();
    sim::Machine& slow = world.add_machine();
    sim::Machine& honest = world.add_machine();
    node.start(sim::program(serve, settings, &count));
    ByteVector bytes = {first, 3, 1, 0x20, 0};
    if (first == 'V') bytes = {'V', 'X', 'N', 'H', 1, 0, 200, 0};
    bytes.resize(60);
    auto dripping = [](Env& env, Address to, ByteVector what, bool* cut) -> Task<void> {
      *cut = co_await drip(env, to, std::move(what));
    };
    bool cut = false;
    slow.spawn(dripping(slow.env(), node.address(kListenPort), bytes, &cut));
    world.run_for(seconds(2));
    settings.seed = 2;
    EXPECT(world.run(honest, call, settings, node.address(kListenPort), settings.cluster, &count));
    EXPECT(!cut);
    world.run_for(seconds(10));
    EXPECT_EQ(count.timed_out, 1);
    EXPECT(cut);
  }
}
