// Read leases: the leader's table, the holder's, and both on nodes in the simulated world.
#include "dht/leases/held_read_leases.h"
#include "dht/leases/lease_table.h"
#include "tests/scenarios/records_node.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::dht;

namespace {

Id lease_key(std::uint8_t number) {
  Id key;
  key.bytes.fill(number);
  return key;
}

LeaseHolder lease_holder(std::uint8_t number) {
  LeaseHolder holder;
  holder.node = lease_key(number);
  return holder;
}

std::vector<LeaseTable::Recall> recall(LeaseTable& table, const Id& key, Instant now) {
  std::vector<LeaseTable::Recall> recalls;
  table.recall(key, now, recalls);
  return recalls;
}

const Id kKey = lease_key(1);
constexpr Instant kBegin = Instant(seconds(100));

}  // namespace

TEST_CASE("no lease is granted before earlier commands are applied") {
  LeaseTable table;
  EXPECT(table.grant(kKey, lease_holder(1), 7, 5, kBegin) == LeaseAnswer::later);
  EXPECT(table.knows(kKey));
  // Later commands are announced, so they do not matter.
  EXPECT(table.grant(kKey, lease_holder(1), 9, 6, kBegin) == LeaseAnswer::later);
  EXPECT(table.grant(kKey, lease_holder(1), 9, 7, kBegin) == LeaseAnswer::granted);
  EXPECT_EQ(table.leases(), 1);
}

TEST_CASE("no lease is granted while a command is being proposed, and until it is applied") {
  LeaseTable table;
  table.begin_write(kKey);
  table.begin_write(kKey);
  EXPECT(table.grant(kKey, lease_holder(1), 7, 7, kBegin) == LeaseAnswer::refused);
  table.end_write(kKey, 8);
  EXPECT(table.grant(kKey, lease_holder(1), 8, 8, kBegin) == LeaseAnswer::refused);
  table.end_write(kKey, 9);
  EXPECT(table.grant(kKey, lease_holder(1), 9, 8, kBegin) == LeaseAnswer::later);
  EXPECT(table.grant(kKey, lease_holder(1), 9, 9, kBegin) == LeaseAnswer::granted);
}

TEST_CASE("a change waits until all leases are returned or have ended") {
  LeaseTable table;
  for (std::uint8_t holder = 1; holder <= 2; ++holder)
    EXPECT(table.grant(kKey, lease_holder(holder), 1, 1, kBegin) == LeaseAnswer::granted);
  EXPECT(!table.held_until(lease_key(2), kBegin));
  EXPECT(table.held_until(kKey, kBegin) == kBegin + kLeaseEnd);
  auto recalls = recall(table, kKey, kBegin);
  REQUIRE_EQ(recalls.size(), 2);
  EXPECT(recall(table, kKey, kBegin).empty());
  // A lease that is being recalled is not extended.
  EXPECT(table.grant(kKey, lease_holder(1), 1, 1, kBegin + seconds(1)) == LeaseAnswer::refused);
  table.returned(recalls[0]);
  EXPECT(table.held_until(kKey, kBegin) == kBegin + kLeaseEnd);
  EXPECT(!table.held_until(kKey, kBegin + kLeaseEnd));
  EXPECT_EQ(table.leases(), 0);
}

TEST_CASE("the return of an earlier lease does not end a later one") {
  LeaseTable table;
  EXPECT(table.grant(kKey, lease_holder(1), 1, 1, kBegin) == LeaseAnswer::granted);
  auto recalls = recall(table, kKey, kBegin);
  REQUIRE_EQ(recalls.size(), 1);
  const Instant later = kBegin + seconds(5);
  EXPECT(table.grant(kKey, lease_holder(1), 1, 1, later) == LeaseAnswer::granted);
  table.returned(recalls[0]);
  EXPECT(table.held_until(kKey, later).has_value());
}

TEST_CASE("a key that is changed often gets leases less and less often") {
  LeasePauses pauses;
  pauses.min = milliseconds(100);
  pauses.max = milliseconds(400);
  LeaseTable table(pauses);
  Instant now = kBegin;
  for (int expected : {100, 200, 400, 400}) {
    REQUIRE(table.grant(kKey, lease_holder(1), 1, 1, now) == LeaseAnswer::granted);
    REQUIRE_EQ(recall(table, kKey, now).size(), 1);
    auto held = recall(table, kKey, now);
    EXPECT(held.empty());
    now += milliseconds(expected);
    EXPECT(table.grant(kKey, lease_holder(2), 1, 1, now - milliseconds(1)) == LeaseAnswer::refused);
    LeaseTable::Recall returned;
    returned.key = kKey;
    returned.holder = lease_holder(1);
    for (returned.lease = 0; returned.lease < 10; ++returned.lease) table.returned(returned);
  }
  // After a quiet time it starts again with the shortest pause.
  now += seconds(2);
  table.sweep(now);
  EXPECT(table.empty());
}

TEST_CASE("the number of leases in a partition is limited") {
  LeaseTable table;
  LeaseHolder holder;
  for (std::uint64_t i = 0; i < kPartitionLeasesMax; ++i) {
    holder.process = i;
    REQUIRE(table.grant(kKey, holder, 1, 1, kBegin) == LeaseAnswer::granted);
  }
  EXPECT(table.grant(kKey, holder, 1, 1, kBegin) == LeaseAnswer::granted);
  holder.process = kPartitionLeasesMax;
  EXPECT(table.grant(kKey, holder, 1, 1, kBegin) == LeaseAnswer::refused);
  EXPECT(table.grant(lease_key(2), holder, 1, 1, kBegin) == LeaseAnswer::refused);
}

TEST_CASE("a lease is uninterrupted if it is extended before it ends") {
  HeldReadLeases leases;
  HeldReadLeases::Request request(leases);
  leases.take(request, kKey, kBegin + seconds(2), kBegin);
  const std::uint64_t first = leases.held(kKey, kBegin);
  EXPECT_NE(first, 0);
  leases.take(request, kKey, kBegin + seconds(3), kBegin + seconds(1));
  EXPECT_EQ(leases.held(kKey, kBegin + milliseconds(2999)), first);
  EXPECT_EQ(leases.held(kKey, kBegin + seconds(3)), 0);
  leases.take(request, kKey, kBegin + seconds(5), kBegin + seconds(3));
  EXPECT_NE(leases.held(kKey, kBegin + seconds(4)), first);
  // The response arrived after the lease had ended.
  leases.take(request, lease_key(2), kBegin + seconds(1), kBegin + seconds(1));
  EXPECT_EQ(leases.held(lease_key(2), kBegin), 0);
}

TEST_CASE("a lease is not taken from a response that may have crossed its recall") {
  HeldReadLeases leases;
  HeldReadLeases::Request before(leases);
  leases.recall(kKey);
  HeldReadLeases::Request after(leases);
  leases.take(before, kKey, kBegin + seconds(2), kBegin);
  EXPECT_EQ(leases.held(kKey, kBegin), 0);
  leases.take(after, kKey, kBegin + seconds(2), kBegin);
  EXPECT_NE(leases.held(kKey, kBegin), 0);
  leases.recall(kKey);
  EXPECT_EQ(leases.held(kKey, kBegin), 0);
}

TEST_CASE("only leases that are used are extended") {
  HeldReadLeases leases;
  HeldReadLeases::Request request(leases);
  for (std::uint8_t number = 1; number <= 3; ++number)
    leases.take(request, lease_key(number), kBegin + seconds(number), kBegin);
  leases.held(lease_key(3), kBegin + milliseconds(1500));
  EXPECT(leases.used_since(kBegin + seconds(1), kBegin + milliseconds(1500)) == std::vector<Id>(1, lease_key(3)));
  EXPECT_EQ(leases.size(), 2);
}

namespace {

// One partition on nodes 1 to 3. Node 4 only holds leases and changes records.
struct LeasesRig {
  explicit LeasesRig(std::uint64_t seed) : world(seed) {
    shared.use(world);
    shared.nodes = 4;
    shared.partitions = 1;
    for (std::size_t number = 1; number <= shared.nodes; ++number) world.add_machine();
    for (std::size_t number = 1; number <= shared.nodes; ++number) {
      sim::RecordsSetup* all = &shared;
      world.machine(number).start([all, number](Env& env) -> std::unique_ptr<sim::Program> {
        return std::make_unique<sim::RecordsNode>(env, *all, number, 1);
      });
    }
    REQUIRE(world.run_until([this] { return shared.grown.size() == 1; }, seconds(30)));
    world.run_for(seconds(1));
  }
  ~LeasesRig() {
    for (std::size_t number = 1; number <= shared.nodes; ++number) world.machine(number).kill();
  }
  sim::RecordsNode& node(std::size_t number) { return world.machine(number).as<sim::RecordsNode>(); }
  std::size_t leader() {
    for (std::size_t number = 1; number <= 3; ++number)
      if (world.machine(number).running() && node(number).host()->may_read_now(0)) return number;
    return 0;
  }
  Status acquire(std::size_t holder) {
    auto body = [](Env&, ReadLeases& leases) -> Task<Status> {
      co_return co_await leases.acquire(std::vector<Id>(1, kKey), seconds(5));
    };
    return world.run(world.machine(holder), body, *node(holder).leases());
  }
  // Returns how long it took.
  Duration change(std::size_t from) {
    auto body = [](Env&, Records& records) -> Task<Status> {
      Batch batch;
      Write& write = batch.writes.emplace_back();
      write.key.partition_key = kKey;
      write.value = ByteVector(1, 1);
      auto made = co_await records.commit(std::move(batch), seconds(20));
      if (!made.ok()) co_return made.error();
      co_return Status();
    };
    const Duration began = world.now();
    EXPECT(world.run(world.machine(from), body, node(from).records()).ok());
    return world.now() - began;
  }

  sim::RecordsSetup shared;
  sim::World world;
};

}  // namespace

TEST_CASE("a change waits until a lease is returned, or has ended") {
  LeasesRig rig(1);
  REQUIRE(rig.change(1) < milliseconds(500));  // opens a session
  REQUIRE(rig.acquire(4).ok());
  EXPECT_NE(rig.node(4).leases()->held(kKey), 0);
  EXPECT(rig.change(1) < milliseconds(200));
  EXPECT_EQ(rig.node(4).leases()->held(kKey), 0);

  rig.world.run_for(seconds(2));
  REQUIRE(rig.acquire(4).ok());
  rig.world.machine(4).pause();
  const Duration waited = rig.change(1);
  EXPECT(waited > seconds(2));
  EXPECT(waited < seconds(3));
  rig.world.machine(4).resume();
  EXPECT_EQ(rig.node(4).leases()->held(kKey), 0);
}

TEST_CASE("a lease is extended while it is used") {
  LeasesRig rig(2);
  REQUIRE(rig.acquire(4).ok());
  const std::uint64_t lease = rig.node(4).leases()->held(kKey);
  for (int i = 0; i < 10; ++i) {
    rig.world.run_for(seconds(1));
    EXPECT_EQ(rig.node(4).leases()->held(kKey), lease);
  }
}

TEST_CASE("a new leader waits for the end of its predecessor's leases") {
  LeasesRig rig(3);
  REQUIRE(rig.change(4) < milliseconds(500));
  REQUIRE(rig.acquire(4).ok());
  const std::size_t first = rig.leader();
  REQUIRE(first != 0);
  rig.world.machine(first).kill();
  REQUIRE(rig.world.run_until([&rig] { return rig.leader() != 0; }, seconds(10)));
  const Duration waited = rig.change(4);
  EXPECT(waited > seconds(2));
  EXPECT(waited < seconds(4));
  EXPECT(rig.change(4) < milliseconds(500));
}

TEST_CASE("a new leader does not wait for leases that its predecessor has released") {
  LeasesRig rig(4);
  REQUIRE(rig.change(4) < milliseconds(500));
  REQUIRE(rig.acquire(4).ok());
  const std::size_t first = rig.leader();
  REQUIRE(first != 0);
  auto release = [](Env& env, LeaseServer& server) -> Task<Status> {
    co_return co_await server.release(0, env.now() + seconds(1));
  };
  REQUIRE(rig.world.run(rig.world.machine(first), release, *rig.node(first).lease_server()).ok());
  EXPECT_EQ(rig.node(4).leases()->held(kKey), 0);
  rig.world.machine(first).kill();
  REQUIRE(rig.world.run_until([&rig] { return rig.leader() != 0; }, seconds(10)));
  EXPECT(rig.change(4) < milliseconds(500));
}
