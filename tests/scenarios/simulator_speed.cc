// Benchmarks of the simulator: 2,000 machines exchange requests and responses.
#include <ctime>

#include "base/task_group.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/processor_time.h"
#include "tests/scenarios/rpc_node.h"
#include "tests/sim/fabric.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::uint32_t kMachines = 2000;
constexpr std::uint32_t kPeersEach = 3;
constexpr std::uint16_t kRawPort = 7;
constexpr std::size_t kMessage = 64;
constexpr std::uint64_t kMessages = 1'000'000;
constexpr Duration kCrowdTimeout = seconds(60);
constexpr Duration kAllConnectWithin = milliseconds(500);

Address address_of(World& world, std::uint64_t number) { return world.machine(number).address(kRpcPort); }

// Every machine calls three others and is called by three.
std::uint64_t peer_of(std::uint32_t number, std::uint32_t which) {
  constexpr std::array<std::uint32_t, kPeersEach> kSteps = {1, 7, 501};
  return (number - 1 + kSteps[which]) % kMachines + 1;
}

Task<Status> send(Connection& connection, ByteView bytes) {
  std::span<const ByteView> pieces(&bytes, 1);
  co_return co_await connection.write(pieces);
}

Task<void> bounce(std::unique_ptr<Connection> connection) {
  std::array<std::uint8_t, kMessage> buffer;
  while (true) {
    auto size = co_await connection->read_some(buffer);
    if (!size.ok()) co_return;
    Status sent = co_await send(*connection, ByteView(buffer.data(), *size));
    if (!sent.ok()) co_return;
  }
}

Task<void> serve_raw(Env& env, TaskGroup& group) {
  Address at;
  at.port = kRawPort;
  auto listener = env.network().listen(at);
  CHECK(listener.ok());
  while (true) {
    auto connection = co_await (*listener)->accept();
    if (!connection.ok()) co_return;
    group.spawn(bounce(std::move(*connection)));
  }
}

Task<void> call_raw(Env& env, Address to, std::uint64_t* messages) {
  Instant begin = env.now() + kAllConnectWithin;
  auto connection = co_await env.network().connect(to);
  if (!connection.ok()) co_return;
  (void)co_await sleep_until(env, begin);
  std::array<std::uint8_t, kMessage> buffer{};
  while (true) {
    Status sent = co_await send(**connection, buffer);
    if (!sent.ok()) co_return;
    for (std::size_t got = 0; got < kMessage;) {
      auto size = co_await (*connection)->read_some(buffer);
      if (!size.ok()) co_return;
      got += *size;
    }
    *messages += 2;
  }
}

Task<void> raw_node(Env& env, World* world, std::uint32_t number, std::uint32_t, std::uint64_t* messages) {
  TaskGroup group(env.loop());
  group.spawn(serve_raw(env, group));
  for (std::uint32_t i = 0; i < kPeersEach; ++i) {
    Address to = world->machine(peer_of(number, i)).address(kRawPort);
    group.spawn(call_raw(env, to, messages));
  }
  WaitPoint wait_point(env.loop());
  co_await wait_point.wait();
  co_await group.stop();
}

Task<void> call_rpc(RpcNode& node, Address to, std::uint64_t* messages) {
  // The first call connects; the load starts when all machines have connected.
  Instant begin = node.env.now() + kAllConnectWithin;
  while (true) {
    net::CallOptions options(kCrowdTimeout);
    auto result = co_await node.peers.call<net::Echo>(net::Target(to), echo_request(kMessage), options);
    if (!result.ok()) co_return;
    *messages += 2;
    if (node.env.now() < begin) (void)co_await sleep_until(node.env, begin);
  }
}

// `calls`: number of calls in flight to each peer.
Task<void> rpc_node(Env& env, World* world, std::uint32_t number, std::uint32_t calls, std::uint64_t* messages) {
  RpcNode node(env, *world, number, RpcSettings());
  Status listening = node.listen();
  CHECK(listening.ok());
  TaskGroup group(env.loop());
  for (std::uint32_t i = 0; i < kPeersEach * calls; ++i)
    group.spawn(call_rpc(node, address_of(*world, peer_of(number, i % kPeersEach)), messages));
  WaitPoint wait_point(env.loop());
  co_await wait_point.wait();
  co_await group.stop();
  co_await node.stop();
}

using Node = Task<void> (*)(Env&, World*, std::uint32_t, std::uint32_t, std::uint64_t*);

void crowd(Run& run, Node node, std::uint32_t calls) {
  WorldOptions options;
  options.log_level = LogLevel::warn;
  World& world = run.make_world(options);
  std::uint64_t messages = 0;
  KilledAtEnd killed(world);
  for (std::uint32_t i = 1; i <= kMachines; ++i) world.add_machine();
  for (std::uint32_t i = 1; i <= kMachines; ++i) world.machine(i).start(program(node, &world, i, calls, &messages));
  // Wait until all are connected, so that only messages are measured.
  constexpr std::size_t kEnds = 2 * kMachines * kPeersEach;
  Fabric& network = world.network();
  world.run_for(kAllConnectWithin - milliseconds(1));
  run.expect(network.connections() == kEnds, FailureKind::liveness, "not all machines connected");
  world.run_for(milliseconds(2));
  double began = processor_seconds();
  std::uint64_t before = messages;
  world.run_until([&] { return messages - before >= kMessages; }, kCrowdTimeout);
  double seconds = processor_seconds() - began;
  run.measure("messages_per_second", static_cast<std::uint64_t>(static_cast<double>(messages - before) / seconds));
  run.expect(messages - before >= kMessages, FailureKind::liveness, "too few messages were delivered");
}

void crowd_raw(Run& run) { crowd(run, raw_node, 1); }
void crowd_rpc_one(Run& run) { crowd(run, rpc_node, 1); }
void crowd_rpc(Run& run) { crowd(run, rpc_node, 16); }

constexpr ScenarioKind kBenchmark = ScenarioKind::benchmark;
const Registration raw("simulator-speed-raw", "simulator speed: messages per second over plain connections, one core",
                       crowd_raw, kBenchmark);
const Registration one("simulator-speed-rpc-serial",
                       "simulator speed: RPC messages per second, one call in flight per connection", crowd_rpc_one,
                       kBenchmark);
const Registration rpc("simulator-speed-rpc",
                       "simulator speed: RPC messages per second, 16 calls in flight per connection", crowd_rpc,
                       kBenchmark);

}  // namespace

}  // namespace vnetfs::sim
