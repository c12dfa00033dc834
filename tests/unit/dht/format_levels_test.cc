// Format levels in the data directory, in decisions and in handshakes; replicas that meet an unknown command.
#include "dht/cluster/decision_store.h"
#include "dht/cluster/node_state.h"
#include "net/hello.h"
#include "tests/sim/world.h"
#include "tests/support/local_records.h"
#include "tests/unit/dht/replica_rig.h"
#include "tests/unit/test.h"

namespace vnetfs::dht::levels_test {

namespace {

constexpr Duration kEnough = seconds(5);
constexpr net::LevelRange kOlder(1, 1), kNewer(1, 2), kNewest(2, 3);

Task<Status> open_promised_directory(Env& env) {
  NodeStore store(env, "data");
  CO_ASSIGN_OR_RETURN(NodeState state, co_await store.open(kNewer));
  state.cluster = env.random().id();
  state.promised_level = 2;
  CO_RETURN_IF_ERROR(co_await store.save(state));
  const auto older = co_await store.open(kOlder);
  const auto newest = co_await store.open(kNewest);
  EXPECT((older.is(Code::unsupported_version) && newest.is(Code::unsupported_version)));
  CO_ASSIGN_OR_RETURN(const NodeState opened, co_await store.open(kNewer));
  EXPECT_EQ(opened.boot_epoch, state.boot_epoch + 1);
  co_return Status();
}

Task<void> admit_older(Env& env, DecisionStore& decisions, bool& admitted) {
  const NodeLocation location{.encrypted = true};
  const auto decided = co_await decisions.admit(env.random().id(), location, 1, kEnough, kOlder);
  admitted = decided.ok();
  EXPECT((admitted || decided.is(Code::unsupported_version)));
}

Task<Result<bool>> race_for_level(Env& env, LocalPartitions* partitions) {
  LocalRecordsOptions slow;
  slow.delay_max = milliseconds(2);
  LocalRecords records(env, *partitions, slow);
  DecisionStore decisions(env, records);
  auto founding = decisions.initialize(env.random().id(), {}, {.version = 1}, {}, kEnough);
  CO_RETURN_IF_ERROR(co_await std::move(founding));
  CO_ASSIGN_OR_RETURN(const ClusterDecisions checked, co_await decisions.all(kEnough));
  bool admitted = false;
  TaskGroup joining(env.loop());
  joining.spawn(admit_older(env, decisions, admitted));
  (void)co_await sleep_for(env, milliseconds(env.random().below(10)));
  const auto raised = co_await decisions.raise_level(checked, 2, kEnough);
  co_await joining.join();
  EXPECT(admitted != raised.ok());
  co_return admitted;
}

Task<Status> meet_unknown_command(Env& env) {
  groups::ReplicaRig rig(env);
  rig.unknown_size = 13;
  CO_RETURN_IF_ERROR(co_await rig.open());
  rig.start();
  CO_RETURN_IF_ERROR(co_await rig.create(1));
  CO_RETURN_IF_ERROR(co_await rig.create(2));
  const Status unknown = co_await rig.propose(1, 13);
  const Status behind = co_await rig.propose(1, 100);
  const Status elsewhere = co_await rig.propose(2, 100);
  EXPECT((!unknown.ok() && !behind.ok() && elsewhere.ok()));
  EXPECT((rig.find(1)->view().stopped && rig.commands(1) == 0));
  co_await rig.stop();
  co_return Status();
}

Task<Status> continue_with_newer_program(Env& env) {
  groups::ReplicaRig rig(env);
  CO_RETURN_IF_ERROR(co_await rig.open());
  rig.start();
  auto applied = [&rig] { return rig.commands(1) == 1; };
  const bool continued = co_await rig.wait_until(applied);
  EXPECT(continued);
  co_await rig.stop();
  co_return Status();
}

}  // namespace

TEST_CASE("a program that lacks the level of a data directory does not change it") {
  sim::World world(1);
  EXPECT(world.run(world.add_machine(), open_promised_directory).ok());
}

TEST_CASE("either an older node is admitted or the level is raised, but never both") {
  std::set<bool> outcomes;
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    sim::World world(seed);
    LocalPartitions partitions;
    outcomes.insert(world.run(world.add_machine(), race_for_level, &partitions).value());
  }
  EXPECT_EQ(outcomes.size(), 2);
}

TEST_CASE("handshakes refuse older members and joiners, but no clients") {
  using enum net::CredentialKind;
  for (const auto kind : {cluster_secret, join_token, access_key, identity}) {
    EXPECT_EQ(net::check_peer_levels(kind, encode(kOlder), 2).ok(), (kind == access_key || kind == identity));
    EXPECT(net::check_peer_levels(kind, encode(std::pair(kNewer, std::string("later"))), 2).ok());
  }
}

TEST_CASE("an unknown command stops only its replica, and a newer program continues there") {
  sim::World world(1);
  sim::Machine& machine = world.add_machine();
  REQUIRE(world.run(machine, meet_unknown_command).ok());
  EXPECT(world.run(machine, continue_with_newer_program).ok());
}

}  // namespace vnetfs::dht::levels_test
