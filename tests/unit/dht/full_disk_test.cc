// Groups of three nodes, one of which has a full disk.
#include "base/endian.h"
#include "tests/scenarios/raft_node.h"
#include "tests/sim/drive.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::sim;
using namespace vnetfs::dht;
using groups::GroupId;

namespace {

constexpr GroupId kGroups = 6;

// Clients write to all groups all the time; managers distribute members and leaders.
struct Cluster {
  explicit Cluster(std::uint64_t seed) : world(seed) {
    shared.use(world);
    shared.clients = shared.managed = true;
    for (GroupId group = 1; group <= kGroups; ++group) static_cast<void>(shared.model(group));
    for (std::size_t number = 1; number <= shared.nodes; ++number)
      start_group_node(world.add_machine(), shared, number);
  }
  ~Cluster() {
    for (std::size_t number = 1; number <= shared.nodes; ++number) world.machine(number).kill();
  }

  std::optional<groups::GroupView> view(std::size_t number, GroupId group) {
    groups::Host* host = world.machine(number).as<GroupNode>().host();
    return host ? host->view(group) : std::nullopt;
  }
  std::size_t leads(std::size_t number) {
    std::size_t count = 0;
    for (GroupId group = 1; group <= kGroups; ++group) {
      auto here = view(number, group);
      count += here && here->role == raft::Role::leader && here->configuration.voters.size() == 3;
    }
    return count;
  }
  bool balanced() { return leads(1) == 2 && leads(2) == 2 && leads(3) == 2; }
  // Whether leadership transfers have ended as well.
  bool comes_to_rest() {
    for (int tries = 0; tries < 20; ++tries) {
      if (!world.run_until([this] { return balanced(); }, seconds(60))) return false;
      const std::vector<raft::Term> before = terms();
      world.run_for(seconds(5));
      if (balanced() && terms() == before) return true;
    }
    return false;
  }
  std::vector<raft::Term> terms() {
    std::vector<raft::Term> all;
    for (GroupId group = 1; group <= kGroups; ++group)
      all.push_back(std::max(view(2, group)->term, view(3, group)->term));
    return all;
  }
  GroupId led_by(std::size_t number) {
    for (GroupId group = 1; group <= kGroups; ++group)
      if (view(number, group)->role == raft::Role::leader) return group;
    return 0;
  }
  static Task<void> propose_one(Env& env, groups::Host& host, GroupModel& model, GroupId group, Status& told) {
    ByteVector command(8);
    store_le(command.data(), model.new_command());
    auto answer = co_await host.propose(group, std::move(command), env.now() + seconds(5));
    if (!answer.ok()) told = answer.error();
  }
  // Proposes this many commands at once and returns the result of the last one.
  Status propose(GroupId group, std::size_t number, std::size_t count = 1) {
    auto body = [](Env& env, groups::Host& host, GroupModel& model, GroupId to, std::size_t many) -> Task<Status> {
      std::vector<Status> told(many);
      TaskGroup tasks(env.loop());
      for (Status& status : told) tasks.spawn(propose_one(env, host, model, to, status));
      co_await tasks.join();
      co_return told.back();
    };
    Machine& machine = world.machine(number);
    return world.run(machine, body, *machine.as<GroupNode>().host(), shared.model(group), group, count);
  }
  std::uint64_t messages_of(std::size_t number) {
    return world.machine(number).env().metrics().counter("vortex_raft_messages_sent_total", "").value();
  }
  // Whether every group accepts a command within this time.
  bool all_go_on(Duration time) {
    std::vector<std::uint64_t> before;
    for (GroupId group = 1; group <= kGroups; ++group) before.push_back(shared.model(group).last_acknowledged());
    return world.run_until(
        [&] {
          for (GroupId group = 1; group <= kGroups; ++group)
            if (shared.model(group).last_acknowledged() <= before[group - 1]) return false;
          return true;
        },
        time);
  }

  GroupSetup shared;
  World world;
};

void fill_disk(Machine& machine) {
  for (DiskOp op : {DiskOp::write, DiskOp::allocate}) {
    DiskFault fault;
    fault.effect = DiskEffect::no_space;
    fault.op = op;
    fault.count = 1'000'000'000;
    machine.drive().fail(fault);
  }
}

}  // namespace

TEST_CASE(
    "a node with a full disk transfers its leaderships and receives none, and has its share again when there is "
    "space") {
  Cluster cluster(1);
  REQUIRE(cluster.comes_to_rest());
  fill_disk(cluster.world.machine(1));
  EXPECT(cluster.world.run_until([&] { return cluster.leads(1) == 0; }, seconds(2)));
  EXPECT(cluster.all_go_on(seconds(2)));
  EXPECT_EQ(cluster.leads(2) + cluster.leads(3), kGroups);
  // Without writes its logs are hardly behind, and it leads fewer groups than the others, which have shared the rest.
  cluster.shared.quiet = true;
  cluster.world.run_for(seconds(3));
  const std::vector<raft::Term> terms = cluster.terms();
  cluster.world.run_for(seconds(20));
  EXPECT(cluster.terms() == terms);
  EXPECT_EQ(cluster.leads(1), 0);
  cluster.shared.quiet = false;
  EXPECT(cluster.all_go_on(seconds(2)));
  cluster.world.machine(1).drive().clear_faults();
  EXPECT(cluster.world.run_until([&] { return cluster.balanced(); }, seconds(60)));
}

TEST_CASE("if all disks are full, leaders stay and answer reads") {
  Cluster cluster(2);
  REQUIRE(cluster.comes_to_rest());
  for (std::size_t number = 1; number <= 3; ++number) fill_disk(cluster.world.machine(number));
  cluster.world.run_for(seconds(2));
  const std::vector<raft::Term> terms = cluster.terms();
  std::vector<std::uint64_t> reads;
  for (GroupId group = 1; group <= kGroups; ++group) reads.push_back(cluster.shared.model(group).reads());
  cluster.world.run_for(seconds(20));
  EXPECT(cluster.terms() == terms);
  for (GroupId group = 1; group <= kGroups; ++group)
    EXPECT_GT(cluster.shared.model(group).reads(), reads[group - 1] + 100);
}

TEST_CASE(
    "a leader with a full disk does not refuse writes permanently while other nodes have space, even after a long idle "
    "time") {
  Cluster cluster(3);
  REQUIRE(cluster.comes_to_rest());
  cluster.shared.quiet = true;
  cluster.world.run_for(seconds(1));
  fill_disk(cluster.world.machine(1));
  const GroupId group = cluster.led_by(1);
  REQUIRE(cluster.propose(group, 1).ok());
  cluster.world.run_for(seconds(5));
  REQUIRE(cluster.view(1, group)->role == raft::Role::leader);
  EXPECT(cluster.propose(group, 1, 2).is(Code::busy));
}

TEST_CASE("a follower that had a full disk for long reports its position once") {
  Cluster cluster(4);
  REQUIRE(cluster.comes_to_rest());
  cluster.shared.quiet = true;
  cluster.world.run_for(seconds(1));
  fill_disk(cluster.world.machine(1));
  const GroupId group = cluster.led_by(2);
  REQUIRE(cluster.propose(group, 2).ok());
  cluster.world.run_for(seconds(300));
  const std::uint64_t before = cluster.messages_of(1);
  cluster.world.machine(1).drive().clear_faults();
  cluster.world.run_for(seconds(2));
  EXPECT_EQ(cluster.view(1, group)->applied, cluster.view(2, group)->applied);
  EXPECT_LT(cluster.messages_of(1) - before, 50);
}

TEST_CASE("a node that stops transfers no leadership to a node with a full disk") {
  Cluster cluster(6);
  // Otherwise it would not be the first choice.
  REQUIRE(cluster.shared.id(1) < cluster.shared.id(3));
  REQUIRE(cluster.comes_to_rest());
  cluster.shared.quiet = true;
  cluster.world.run_for(seconds(1));
  fill_disk(cluster.world.machine(1));
  REQUIRE(cluster.propose(cluster.led_by(2), 2).ok());
  cluster.world.run_for(seconds(2));
  cluster.world.machine(2).stop();
  EXPECT(cluster.world.run_until([&] { return cluster.leads(3) == 4; }, milliseconds(100)));
}
