// Pauses, epochs and abandoned transactions on nodes in the simulated world.
#include "dht/records_client/epoch_watch.h"

#include "tests/scenarios/records_node.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::dht;

namespace {

Task<Status> propose_pause(Env& env, groups::Host& host) {
  Command command;
  command.kind = CommandKind::pause;
  command.epoch = 1'000'000;
  auto paused = co_await host.propose(0, encode_command(command), env.now() + seconds(2));
  if (!paused.ok()) co_return paused.error();
  co_return Status();
}

Task<Result<net::ApplyCommandResponse>> apply_batch(Env& env, RecordsServer& server) {
  net::ApplyCommandRequest request;
  request.command = encode_command(Command());
  co_return co_await server.serve(std::move(request), env.now() + seconds(2));
}

// What a node leaves that fails after it has begun to keep an epoch.
Task<Status> leave_pending(Env&, Records& records) {
  Batch batch;
  Write& write = batch.writes.emplace_back();
  write.key = EpochCoordinator::pending_key();
  write.value = ByteVector(Id::kSize, 1);
  auto written = co_await records.commit(std::move(batch), seconds(5));
  if (!written.ok()) co_return written.error();
  co_return Status();
}

// What a prepare command leaves that arrives after its home has aborted the transaction and removed its record.
Task<Status> leave_intent(Env& env, RecordsClient& client, Key key) {
  Command command;
  command.kind = CommandKind::prepare;
  command.transaction.home = 1;
  command.transaction.operation.session = 1'000'000;
  command.batch.writes.push_back(Write{key, ByteVector(1, 1)});
  CO_RETURN_IF_ERROR(co_await client.operations().run(0, command, env.now() + seconds(5)));
  co_return Status();
}

// Three nodes. `leader` and state() concern partition 0.
struct WatchRig {
  explicit WatchRig(std::uint32_t partitions = 1) : world(1) {
    shared.use(world);
    shared.partitions = partitions;
    for (std::size_t number = 1; number <= shared.nodes; ++number) world.add_machine();
    for (std::size_t number = 1; number <= shared.nodes; ++number) {
      sim::RecordsSetup* all = &shared;
      world.machine(number).start([all, number](Env& env) -> std::unique_ptr<sim::Program> {
        return std::make_unique<sim::RecordsNode>(env, *all, number, 1);
      });
    }
    REQUIRE(world.run_until([this] { return shared.grown.size() == shared.partitions; }, seconds(30)));
    world.run_for(seconds(1));
    while (!node(leader).host()->may_read_now(0)) ++leader;
  }
  ~WatchRig() {
    for (std::size_t number = 1; number <= shared.nodes; ++number) world.machine(number).kill();
  }
  sim::RecordsNode& node(std::size_t number) { return world.machine(number).as<sim::RecordsNode>(); }
  const Partition& state(std::size_t number) {
    return static_cast<const PartitionMachine*>(node(number).host()->machine(0))->state();
  }
  bool paused(std::size_t number) { return state(number).epochs().paused_for() != 0; }
  Status pause() { return world.run(world.machine(leader), propose_pause, *node(leader).host()); }

  sim::RecordsSetup shared;
  sim::World world;
  std::size_t leader = 1;
};

}  // namespace

TEST_CASE("a replica that does not lead its partition redirects changes during a pause") {
  WatchRig rig;
  REQUIRE(rig.pause().ok());
  const std::size_t other = rig.leader % 3 + 1;
  REQUIRE(rig.world.run_until([&] { return rig.paused(other); }, milliseconds(400)));
  auto redirected = rig.world.run(rig.world.machine(other), apply_batch, rig.node(other).server());
  REQUIRE(redirected.ok());
  EXPECT(redirected->redirect.has_value());
  auto refused = rig.world.run(rig.world.machine(rig.leader), apply_batch, rig.node(rig.leader).server());
  EXPECT(refused.is(Code::busy));
}

TEST_CASE("a pause ends even if its beginning was not noticed") {
  WatchRig rig;
  for (std::size_t number = 1; number <= 3; ++number) rig.node(number).machines().on_pause(nullptr);
  REQUIRE(rig.pause().ok());
  EXPECT(rig.paused(rig.leader));
  EXPECT(rig.world.run_until([&] { return !rig.paused(rig.leader); }, 3 * kEpochsPeriod));
}

TEST_CASE("an epoch whose keeper has failed is given up, also if no other epoch is kept") {
  WatchRig rig;
  REQUIRE(rig.world.run(rig.world.machine(1), leave_pending, rig.node(1).records()).ok());
  auto pending = [&rig] {
    return bool(rig.state(rig.leader).get_cached(EpochCoordinator::pending_key()).value().record);
  };
  EXPECT(pending());
  EXPECT(rig.world.run_until([&] { return !pending(); }, seconds(60)));
}

TEST_CASE("an intent whose transaction is unknown at its home is dropped, although no client meets it") {
  WatchRig rig(2);
  Key key;
  while (partition_of(key.partition_key, 2) != 0) ++key.partition_key.bytes[0];
  auto leave = [&](Env& env) { return leave_intent(env, static_cast<RecordsClient&>(rig.node(1).records()), key); };
  REQUIRE(rig.world.run(rig.world.machine(1), leave).ok());
  REQUIRE_EQ(rig.state(rig.leader).intents().size(), 1);
  EXPECT(rig.world.run_until([&] { return rig.state(rig.leader).intents().empty(); }, 3 * kResolvePeriod));
  EXPECT(!rig.state(rig.leader).get_cached(key).value().record);
}
