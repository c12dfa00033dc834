// The host of Raft groups, with real logs and connections in the simulated world.
#include "base/endian.h"
#include "base/yield.h"
#include "tests/scenarios/raft_node.h"
#include "tests/sim/drive.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::sim;
using namespace vnetfs::dht;
using groups::GroupId;

namespace {

constexpr GroupId kGroup = 7;

// Machines 1 to `nodes`; the group starts on the first one.
struct GroupRig {
  explicit GroupRig(std::uint64_t seed, std::size_t nodes = 3, std::size_t checkpoint_bytes = 64 * kKiB,
                    bool managed = false)
      : world(seed) {
    shared.managed = shared.created = managed;
    shared.checkpoint_bytes = checkpoint_bytes;
    shared.use(world);
    shared.nodes = nodes;
    shared.model(kGroup);
    for (std::size_t number = 1; number <= nodes; ++number) start_group_node(world.add_machine(), shared, number);
    REQUIRE(world.run_until([this] { return ready(); }, seconds(10)));
    auto body = [](Env&, groups::Host& host) -> Task<Status> {
      std::vector<GroupId> ids(1, kGroup);
      co_return co_await host.create(std::move(ids));
    };
    REQUIRE(world.run(world.machine(1), body, *host(1)).ok());
    REQUIRE(world.run_until([this] { return leader() == 1; }, seconds(10)));
  }
  ~GroupRig() {
    for (std::size_t number = 1; number <= shared.nodes; ++number) world.machine(number).kill();
  }

  GroupNode* node(std::size_t number) {
    Machine& machine = world.machine(number);
    return machine.running() ? &machine.as<GroupNode>() : nullptr;
  }
  groups::Host* host(std::size_t number) { return node(number) ? node(number)->host() : nullptr; }
  bool ready() {
    for (std::size_t number = 1; number <= shared.nodes; ++number)
      if (!host(number)) return false;
    return true;
  }
  // The machine that leads in the latest term; 0 if there is none.
  std::size_t leader() {
    std::size_t best = 0;
    raft::Term term = 0;
    for (std::size_t number = 1; number <= shared.nodes; ++number) {
      if (!host(number)) continue;
      auto view = host(number)->view(kGroup);
      if (view && view->role == raft::Role::leader && view->term > term && host(number)->may_read_now(kGroup)) {
        best = number;
        term = view->term;
      }
    }
    return best;
  }
  Status add_learner(std::size_t to) {
    auto body = [](Env& env, groups::Host& on, NodeId node) -> Task<Status> {
      co_return co_await on.add_learner(kGroup, node, env.now() + seconds(5));
    };
    std::size_t from = leader();
    return world.run(world.machine(from), body, *host(from), shared.id(to));
  }
  Status make_voters() {
    auto body = [](Env& env, groups::Host& on) -> Task<Status> {
      raft::Configuration target;
      target.voters = on.view(kGroup)->configuration.members();
      co_return co_await on.change(kGroup, std::move(target), env.now() + seconds(5));
    };
    std::size_t from = leader();
    return world.run(world.machine(from), body, *host(from));
  }
  void grow() {
    for (std::size_t number = 2; number <= shared.nodes; ++number) REQUIRE(add_learner(number).ok());
    REQUIRE(make_voters().ok());
  }
  Status propose(std::size_t on, std::size_t padding = 0) {
    auto body = [](Env& env, groups::Host& to, GroupModel& model, std::size_t more) -> Task<Status> {
      std::uint64_t command = model.new_command();
      ByteVector bytes(8 + more);
      store_le(bytes.data(), command);
      std::uint64_t before = model.last_acknowledged();
      auto answer = co_await to.propose(kGroup, std::move(bytes), env.now() + seconds(5));
      if (!answer.ok()) co_return answer.error();
      model.acknowledged(load_le<std::uint64_t>(answer->data()), command, before);
      co_return Status();
    };
    return world.run(world.machine(on), body, *host(on), shared.model(kGroup), padding);
  }
  bool all_caught_up() {
    std::uint64_t last = shared.model(kGroup).last_acknowledged();
    for (std::size_t number = 1; number <= shared.nodes; ++number)
      if (!node(number) || !node(number)->tally(kGroup) || node(number)->tally(kGroup)->last_index() < last)
        return false;
    return true;
  }

  GroupSetup shared;
  World world;
};

}  // namespace

TEST_CASE("a group grows from one node to three, loses its leader and continues") {
  GroupRig rig(1);
  REQUIRE(rig.propose(1).ok());
  rig.grow();
  for (int i = 0; i < 20; ++i) REQUIRE(rig.propose(1).ok());
  EXPECT(rig.world.run_until([&rig] { return rig.all_caught_up(); }, seconds(5)));
  rig.world.machine(1).kill();
  REQUIRE(rig.world.run_until([&rig] { return rig.leader() > 1; }, seconds(5)));
  std::size_t second = rig.leader();
  REQUIRE(rig.propose(second).ok());
  rig.world.machine(1).start();
  EXPECT(rig.world.run_until([&rig] { return rig.all_caught_up(); }, seconds(10)));
}

TEST_CASE("a follower that lost entries that it had acknowledged is reported and replaced") {
  std::size_t reports = 0;
  GroupRig rig(1, 3, 64 * kMiB, true);
  auto voters = [&rig] {
    const std::size_t leader = rig.leader();
    return leader == 0 ? std::vector<raft::Replica>() : rig.host(leader)->view(kGroup)->configuration.voters;
  };
  REQUIRE(rig.world.run_until([&] { return voters().size() == 3; }, seconds(60)));
  rig.world.run_for(seconds(30));  // until the leadership is where it stays
  const std::size_t leader = rig.leader(), number = leader % 3 + 1;
  Machine& follower = rig.world.machine(number);
  auto replica = [&]() -> std::optional<raft::Replica> {
    for (const raft::Replica& voter : voters())
      if (voter.node == rig.shared.id(number)) return voter;
    return std::nullopt;
  };
  const raft::Replica before = *replica();
  const Backup old = follower.drive().back_up();
  for (int i = 0; i < 10; ++i) REQUIRE(rig.propose(leader).ok());
  REQUIRE(rig.world.run_until([&rig] { return rig.all_caught_up(); }, seconds(5)));
  rig.world.run_for(seconds(1));
  rig.world.trace().set_sink(
      [&reports](std::string_view line) { reports += line.contains("lost entries that it had acknowledged"); });
  follower.power_cut();
  follower.drive().restore(old);
  follower.start();
  REQUIRE(rig.propose(leader).ok());
  EXPECT(rig.world.run_until([&] { return replica() && *replica() != before; }, seconds(60)));
  EXPECT_GT(reports, 0);
  EXPECT(rig.world.run_until([&rig] { return rig.all_caught_up(); }, seconds(10)));
}

namespace {
constexpr GroupId kOther = 8;

// Prevents the creation of log segments.
void refuse_segments(Machine& machine) {
  DiskFault fault;
  fault.effect = DiskEffect::no_space;
  fault.op = DiskOp::allocate;
  fault.path = "wal/";
  fault.count = 1'000'000'000;
  machine.drive().fail(fault);
}

// Flips a bit in the owner's first record of the first log segment.
bool damage_first_record(Machine& machine, std::uint64_t owner) {
  const std::string path = "meta/wal/000000.wal";
  auto bytes = machine.drive().peek(path);
  if (!bytes.ok()) return false;
  for (std::size_t at = 0; at + 48 <= bytes->size(); at += 8) {
    const std::uint8_t* header = bytes->data() + at;
    if (load_le<std::uint64_t>(header + 8) != owner || load_le<std::uint64_t>(header + 16) != 1 || header[6] != 1)
      continue;
    return machine.drive().flip_bit(path, at + 41, 1).ok();
  }
  return false;
}
}  // namespace

TEST_CASE("a node refuses the metadata of another node without changing it") {
  GroupRig rig(1, 1);
  REQUIRE(rig.propose(1).ok());
  rig.world.machine(1).kill();
  start_group_node(rig.world.machine(1), rig.shared, 2);
  rig.world.run_for(seconds(2));
  EXPECT(rig.world.machine(1).fail_stop_reason().contains("another node"));
  rig.world.machine(1).kill();
  start_group_node(rig.world.machine(1), rig.shared, 1);
  REQUIRE(rig.world.run_until([&rig] { return rig.leader() == 1; }, seconds(10)));
  EXPECT(rig.propose(1).ok());
}

TEST_CASE("groups truncate a log that cannot grow, and continue") {
  GroupRig rig(1, 1, 64 * kMiB);
  refuse_segments(rig.world.machine(1));
  for (int i = 0; i < 300; ++i) {
    CAPTURE(i);
    REQUIRE(rig.propose(1, 16 * kKiB).ok());
  }
}

namespace {
std::size_t files_of_log(GroupRig& rig) {
  auto files = [](Env& env) -> Task<Result<std::vector<DirectoryEntry>>> {
    co_return co_await env.disk().list("meta/wal");
  };
  return rig.world.run(rig.world.machine(1), files).value().size();
}

Task<void> propose_in_vain(Env& env, groups::Host& to, GroupModel& model) {
  ByteVector command(150 * kKiB);
  store_le(command.data(), model.new_command());
  auto answer = co_await to.propose(kGroup, std::move(command), env.now() + seconds(5));
  EXPECT(answer.is(Code::outcome_unknown));
}

void begin_other(GroupRig& rig) {
  rig.shared.model(kOther);
  auto create = [](Env&, groups::Host& host) -> Task<Status> {
    std::vector<GroupId> ids(1, kOther);
    co_return co_await host.create(std::move(ids));
  };
  REQUIRE(rig.world.run(rig.world.machine(1), create, *rig.host(1)).ok());
}

std::uint64_t counted(GroupRig& rig, std::size_t number, std::string_view counter) {
  return rig.world.machine(number).env().metrics().total(counter);
}
}  // namespace

TEST_CASE("an idle log releases its space") {
  GroupRig rig(1, 1, 64 * kMiB);
  const std::size_t before = files_of_log(rig);
  for (int i = 0; i < 100; ++i) REQUIRE(rig.propose(1, 150 * kKiB).ok());
  EXPECT_GT(files_of_log(rig), before + 10);
  rig.world.run_for(seconds(40));
  EXPECT_EQ(files_of_log(rig), before);
}

TEST_CASE("on a busy node an idle group does not make the log grow") {
  GroupRig rig(1, 1, 1 * kMiB);
  begin_other(rig);
  std::size_t most = 0;
  for (int i = 0; i < 400; ++i) {
    REQUIRE(rig.propose(1, 150 * kKiB).ok());
    rig.world.run_for(milliseconds(50));
    most = std::max(most, files_of_log(rig));
  }
  // 59 segments were written. Above half of the maximum of 64, the log would be truncated in any case.
  EXPECT_LT(most, 28);
}

TEST_CASE("on a nearly full disk, a busy node truncates its log as soon as that frees space") {
  GroupRig rig(1, 1, 1 * kMiB);
  begin_other(rig);
  rig.shared.disks_nearly_full = true;
  std::size_t most = 0;
  for (int i = 0; i < 150; ++i) {
    REQUIRE(rig.propose(1, 150 * kKiB).ok());
    rig.world.run_for(milliseconds(50));
    most = std::max(most, files_of_log(rig));
  }
  // 22 segments were written. An idle group needs the first one until it is checkpointed.
  EXPECT_LT(most, 10);
}

TEST_CASE("undecided commands stay in the log, which does not grow without writes") {
  GroupRig rig(1, 3, 64 * kMiB);
  rig.grow();
  rig.world.machine(2).kill();
  rig.world.machine(3).kill();
  for (int i = 0; i < 25; ++i)
    rig.world.machine(1).spawn(propose_in_vain(rig.world.machine(1).env(), *rig.host(1), rig.shared.model(kGroup)));
  for (int start = 0; start < 2; ++start) {
    CAPTURE(start);
    rig.world.run_for(seconds(40));
    const std::size_t before = files_of_log(rig);
    EXPECT_GT(before, 3);
    rig.world.run_for(std::chrono::hours(1));
    EXPECT_LE(files_of_log(rig), before);
    rig.world.machine(1).power_cut();
    rig.world.machine(1).start();
  }
}

TEST_CASE("a node with many writes is not considered idle") {
  GroupRig rig(1, 1, 64 * kMiB);
  rig.world.run_for(seconds(25));
  const std::uint64_t before = counted(rig, 1, "vortex_raft_checkpoints_total");
  std::uint64_t commands = 0;
  SUBCASE("few large commands") {
    for (; commands < 160; ++commands) {
      REQUIRE(rig.propose(1, 150 * kKiB).ok());
      rig.world.run_for(milliseconds(200));
    }
  }
  SUBCASE("many small commands at once") {
    for (; commands < 1500; ++commands) {
      REQUIRE(rig.propose(1, 8 * kKiB).ok());
      rig.world.run_for(milliseconds(2));
    }
  }
  EXPECT_LT(counted(rig, 1, "vortex_raft_checkpoints_total"), before + commands / 10);
}

TEST_CASE("proposals that keep coming without a pause are sent together") {
  GroupRig rig(1);
  rig.grow();
  for (int i = 0; i < 3; ++i) REQUIRE(rig.propose(1).ok());
  auto body = [](Env& env, groups::Host& host, GroupModel& model) -> Task<Status> {
    auto propose = [](groups::Host& to, std::uint64_t command, Instant deadline) -> Task<void> {
      ByteVector bytes(8);
      store_le(bytes.data(), command);
      const auto answer = co_await to.propose(kGroup, std::move(bytes), deadline);
      EXPECT(answer.ok());
    };
    TaskGroup clients(env.loop());
    for (int turn = 0; turn < 20; ++turn) {
      for (int i = 0; i < 3; ++i) clients.spawn(propose(host, model.new_command(), env.now() + seconds(5)));
      co_await yield(env.loop());
    }
    co_await clients.join();
    co_return Status();
  };
  const std::uint64_t before = counted(rig, 1, "vortex_raft_frames_sent_total");
  REQUIRE(rig.world.run(rig.world.machine(1), body, *rig.host(1), rig.shared.model(kGroup)).ok());
  EXPECT_LE(counted(rig, 1, "vortex_raft_frames_sent_total") - before, 8u);
}

TEST_CASE("a damaged part of the log does not prevent other groups from writing, and stays damaged") {
  GroupRig rig(1, 1, 64 * kMiB);
  begin_other(rig);
  REQUIRE(rig.propose(1).ok());
  rig.world.machine(1).kill();
  REQUIRE(damage_first_record(rig.world.machine(1), kOther + 1));
  for (int start = 0; start < 2; ++start) {
    CAPTURE(start);
    rig.world.machine(1).start();
    REQUIRE(rig.world.run_until([&rig] { return rig.leader() == 1; }, seconds(10)));
    REQUIRE(rig.host(1)->view(kOther).has_value());
    EXPECT(rig.host(1)->view(kOther)->damaged);
    refuse_segments(rig.world.machine(1));
    for (int i = 0; i < 300; ++i) REQUIRE(rig.propose(1, 16 * kKiB).ok());
    rig.world.machine(1).drive().clear_faults();
    rig.world.machine(1).kill();
  }
}

namespace {
// Changes the members to those on these machines, all of which have replicas.
Status change_to(GroupRig& rig, const std::vector<std::size_t>& numbers) {
  auto body = [](Env& env, groups::Host& on, std::set<NodeId> nodes) -> Task<Status> {
    raft::Configuration target;
    for (const raft::Replica& member : on.view(kGroup)->configuration.members())
      if (nodes.contains(member.node)) target.voters.push_back(member);
    co_return co_await on.change(kGroup, std::move(target), env.now() + seconds(5));
  };
  std::set<NodeId> nodes;
  for (std::size_t number : numbers) nodes.insert(rig.shared.id(number));
  const std::size_t from = rig.leader();
  return rig.world.run(rig.world.machine(from), body, *rig.host(from), nodes);
}

// Moves the group to machines 2 and 4, led by 4, while machine 3 is down and assumes that it is on 1, 2 and 3.
void leave_out_third(GroupRig& rig) {
  REQUIRE(rig.propose(1).ok());
  REQUIRE(rig.add_learner(2).ok());
  REQUIRE(rig.add_learner(3).ok());
  REQUIRE(change_to(rig, {1, 2, 3}).ok());
  REQUIRE(rig.world.run_until([&rig] { return rig.node(3)->tally(kGroup)->last_index() > 0; }, seconds(5)));
  rig.world.machine(3).kill();
  // The lease now needs a heartbeat that machine 2 has acknowledged.
  REQUIRE(rig.world.run_until([&rig] { return rig.leader() == 1; }, seconds(5)));
  REQUIRE(change_to(rig, {1, 2}).ok());
  REQUIRE(rig.add_learner(4).ok());
  REQUIRE(change_to(rig, {1, 2, 4}).ok());
  auto hand_over = [](Env& env, groups::Host& on, NodeId to) -> Task<Status> {
    co_return co_await on.transfer(kGroup, to, env.now() + seconds(5));
  };
  REQUIRE(rig.world.run(rig.world.machine(1), hand_over, *rig.host(1), rig.shared.id(4)).ok());
  REQUIRE(rig.world.run_until([&rig] { return rig.leader() == 4; }, seconds(5)));
  REQUIRE(change_to(rig, {2, 4}).ok());
}

std::size_t directories_of_replicas(Machine& machine, World& world) {
  auto body = [](Env& env) -> Task<Result<std::vector<DirectoryEntry>>> {
    co_return co_await env.disk().list("meta/ck");
  };
  auto entries = world.run(machine, body);
  return entries.ok() ? entries->size() : 1000;
}
}  // namespace

TEST_CASE("a replica that was removed by members that have left themselves is told so, and leaves no data behind") {
  GroupRig rig(1, 4);
  leave_out_third(rig);
  rig.world.machine(3).start();
  REQUIRE(rig.world.run_until([&rig] { return rig.host(3) != nullptr; }, seconds(5)));
  rig.world.run_for(seconds(10));
  REQUIRE(rig.host(3)->view(kGroup).has_value());
  rig.host(3)->ask_for_dismissal(kGroup, rig.shared.id(4));
  rig.world.run_for(seconds(3));
  EXPECT(!rig.host(3)->view(kGroup).has_value());
  EXPECT_EQ(directories_of_replicas(rig.world.machine(3), rig.world), 0);
}

TEST_CASE("a damaged replica that the group has replaced is removed too") {
  GroupRig rig(2, 4);
  leave_out_third(rig);
  REQUIRE(damage_first_record(rig.world.machine(3), kGroup + 1));
  rig.world.machine(3).start();
  REQUIRE(rig.world.run_until([&rig] { return rig.host(3) != nullptr; }, seconds(5)));
  REQUIRE(rig.host(3)->view(kGroup).has_value());
  EXPECT(rig.host(3)->view(kGroup)->damaged);
  rig.world.run_for(seconds(2));
  rig.host(3)->ask_for_dismissal(kGroup, rig.shared.id(4));
  rig.world.run_for(seconds(3));
  EXPECT(!rig.host(3)->view(kGroup).has_value());
  EXPECT_EQ(directories_of_replicas(rig.world.machine(3), rig.world), 0);
}

namespace {
// Writes so much that the log repeatedly discards entries that an absent member needs.
void write_much(GroupRig& rig, Duration pause) {
  for (int i = 0; i < 300; ++i) {
    REQUIRE(rig.world.run_until([&rig] { return rig.leader() != 0; }, seconds(10)));
    REQUIRE(rig.propose(rig.leader(), 150 * kKiB).ok());
    rig.world.run_for(pause);
  }
}
}  // namespace

TEST_CASE("a member that received an outdated snapshot gets the following entries") {
  GroupRig rig(3);
  rig.grow();
  rig.world.machine(3).kill();
  write_much(rig, Duration(0));
  rig.world.machine(3).start();
  REQUIRE(rig.world.run_until([&rig] { return rig.host(3) != nullptr; }, seconds(10)));
  rig.world.machine(3).drive().set_slowness(300);
  write_much(rig, milliseconds(10));
  rig.world.machine(3).drive().set_slowness(1);
  EXPECT(rig.world.run_until([&rig] { return rig.all_caught_up(); }, seconds(30)));
}

namespace {
// Keeps machine 3 down for so long that it fetches a snapshot, and waits until it has received `bytes`.
void fetch_snapshot(GroupRig& rig, std::uint64_t bytes) {
  rig.grow();
  rig.world.machine(3).kill();
  write_much(rig, Duration(0));
  REQUIRE_EQ(rig.leader(), 1);
  rig.world.machine(3).start();
  REQUIRE(rig.world.run_until([&] { return counted(rig, 1, "vortex_raft_snapshot_sent_bytes_total") >= bytes; },
                              seconds(20)));
  REQUIRE_EQ(counted(rig, 3, "vortex_raft_snapshots_installed_total"), 0);
}
}  // namespace

TEST_CASE("a member that restarts the transfer of a snapshot gets one from the same leader") {
  GroupRig rig(4);
  fetch_snapshot(rig, 2'000);
  const raft::Term term = rig.host(1)->view(kGroup)->term;
  rig.world.machine(3).restart();
  EXPECT(rig.world.run_until([&rig] { return rig.all_caught_up(); }, seconds(30)));
  EXPECT_EQ(rig.host(1)->view(kGroup)->term, term);
}

TEST_CASE("entries written during the transfer of a snapshot are kept for the member that fetches it") {
  GroupRig rig(5);
  fetch_snapshot(rig, 1);
  rig.world.machine(3).drive().hang();
  for (int i = 0; i < 140; ++i) REQUIRE(rig.propose(1, 150 * kKiB).ok());
  rig.world.machine(3).drive().release();
  EXPECT(rig.world.run_until([&rig] { return rig.all_caught_up(); }, seconds(30)));
  rig.world.run_for(seconds(1));
  EXPECT_EQ(counted(rig, 3, "vortex_raft_snapshots_installed_total"), 1);
}

TEST_CASE("a node that is shut down while it installs a snapshot keeps its replica") {
  GroupRig rig(6);
  fetch_snapshot(rig, 1);
  Machine& third = rig.world.machine(3);
  auto sent = [&rig] { return counted(rig, 1, "vortex_raft_snapshot_sent_bytes_total"); };
  third.restart();
  third.drive().set_slowness(100);
  // Each shutdown comes a little later after the first piece of the snapshot, until the installation is faster.
  int shutdowns = 0;
  for (Duration later{}; !rig.all_caught_up(); later += milliseconds(5)) {
    third.stop();
    REQUIRE(rig.world.run_until([&third] { return !third.running(); }, seconds(20)));
    third.start();
    REQUIRE(rig.world.run_until([&rig] { return rig.host(3) != nullptr; }, seconds(20)));
    REQUIRE(rig.host(3)->view(kGroup).has_value());
    REQUIRE(!rig.host(3)->view(kGroup)->damaged);
    const auto before = sent();
    REQUIRE(rig.world.run_until([&] { return sent() > before || rig.all_caught_up(); }, seconds(20)));
    rig.world.run_for(later);
    ++shutdowns;
  }
  EXPECT_GT(shutdowns, 5);
}
