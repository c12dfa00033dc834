// The reserve on a node's disk, and disks that disappear.
#include "node/server/disks/disk_monitor.h"

#include "base/limits.h"
#include "tests/scenarios/full_node.h"
#include "tests/sim/drive.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"

namespace vnetfs::node {

namespace {

// A process that watches the disk with the directory "data".
struct MonitorRig {
  MonitorRig() { machine.drive().set_capacity(kGiB); }
  ~MonitorRig() { machine.kill(); }

  void start() {
    machine.spawn(run(machine.env(), this));
    REQUIRE(world.run_until([this] { return monitor != nullptr; }, seconds(10)));
  }
  static Task<void> run(Env& env, MonitorRig* rig) {
    DiskMonitor watching(env, "data", "file");
    watching.on_gone = [rig](std::string why) { return rig->note(std::move(why)); };
    watching.stored = rig->stored;
    ByteVector content(100);
    Status ready = co_await env.disk().make_directories("data");
    if (ready.ok()) ready = co_await watching.open();
    CHECK(ready.ok());
    // On a full disk this works only with the space of the reserve.
    rig->written = co_await replace_file(env.disk(), "data/file", std::move(content));
    watching.start();
    rig->monitor = &watching;
    WaitPoint end(env.loop());
    (void)co_await end.wait();
    rig->monitor = nullptr;
    co_await watching.stop();
  }
  Task<void> note(std::string why) {
    last_words = std::move(why);
    co_return;
  }
  // Another file fills the disk except for so many bytes.
  void fill(std::uint64_t left) {
    auto body = [](Env& env, std::uint64_t bytes_left) -> Task<Status> {
      OpenOptions options;
      options.create = options.truncate = true;
      CO_ASSIGN_OR_RETURN(auto file, co_await env.disk().open("data/other", options));
      CO_ASSIGN_OR_RETURN(DiskSpace space, co_await env.disk().space("data"));
      co_return co_await file->allocate(0, space.available - bytes_left);
    };
    REQUIRE(world.run(machine, body, left).ok());
  }
  bool reserved() { return machine.drive().files().find("data/reserve").ok(); }

  sim::World world{1};
  sim::Machine& machine = world.add_machine();
  DiskMonitor* monitor = nullptr;
  std::function<std::uint64_t()> stored;
  std::uint64_t stored_bytes = 0;
  Status written;
  std::string last_words;
};

}  // namespace

TEST_CASE("the reserve is released when the disk is full, and taken again when there is space") {
  MonitorRig rig;
  rig.start();
  EXPECT(rig.reserved());
  EXPECT(!rig.monitor->nearly_full());
  const std::uint64_t reserve = rig.monitor->margins().reserve;
  rig.fill(rig.monitor->margins().metadata - 1);
  rig.world.run_for(seconds(3));
  EXPECT(rig.reserved());
  EXPECT(rig.monitor->nearly_full());
  EXPECT(!rig.monitor->full());
  rig.fill(0);
  rig.world.run_for(seconds(3));
  EXPECT(!rig.reserved());
  EXPECT(rig.monitor->full());
  // Its space does not count as free.
  EXPECT_EQ(rig.monitor->available(), 0);
  EXPECT_GE(rig.monitor->space().available, reserve);
  rig.fill(kGiB / 2);
  rig.world.run_for(seconds(3));
  EXPECT(rig.reserved());
  EXPECT(!rig.monitor->nearly_full());
}

TEST_CASE("the reserve grows with what the node stores, and its final size never counts as free") {
  MonitorRig rig;
  rig.stored = [&bytes = rig.stored_bytes] { return bytes; };
  rig.start();
  rig.world.run_for(seconds(3));
  const std::uint64_t available = rig.monitor->available(), small = rig.machine.drive().space().used;
  EXPECT_LT(small, 2 * kMiB);
  rig.stored_bytes = 100 * kGiB;
  rig.world.run_for(seconds(3));
  EXPECT_EQ(rig.machine.drive().space().used - small, rig.monitor->margins().reserve - 1 * kMiB);
  EXPECT_EQ(rig.monitor->available(), available);
}

TEST_CASE("a start on a full disk can write") {
  MonitorRig rig;
  rig.start();
  rig.fill(0);
  rig.machine.kill();
  rig.monitor = nullptr;
  REQUIRE(rig.reserved());
  rig.start();
  EXPECT(rig.written.ok());
  EXPECT(!rig.reserved());
}

TEST_CASE("a process whose disk is gone says so and ends, but not after a short interruption") {
  MonitorRig rig;
  rig.start();
  for (int i = 0; i < 3; ++i) {
    rig.machine.drive().set_broken(true);
    rig.world.run_for(seconds(12));
    rig.machine.drive().set_broken(false);
    rig.world.run_for(seconds(12));
  }
  REQUIRE(rig.machine.running());
  rig.machine.drive().set_broken(true);
  rig.world.run_for(seconds(30));
  EXPECT(!rig.machine.running());
  EXPECT_NE(rig.last_words.find("data has not been accessible"), std::string::npos);
  EXPECT_EQ(rig.machine.fail_stop_reason(), rig.last_words);
}

TEST_CASE("a process whose disk does not respond ends, but not after a short delay") {
  MonitorRig rig;
  rig.start();
  for (int i = 0; i < 3; ++i) {
    rig.machine.drive().hang();
    rig.world.run_for(seconds(45));
    rig.machine.drive().release();
    rig.world.run_for(seconds(5));
  }
  REQUIRE(rig.machine.running());
  rig.machine.drive().hang();
  rig.world.run_for(seconds(70));
  EXPECT(!rig.machine.running());
  EXPECT_NE(rig.last_words.find("data has not responded"), std::string::npos);
}

TEST_CASE("the other nodes report why a node has given up its disk") {
  sim::World world(1);
  sim::ClusterPlan plan;
  plan.partitions = 4;
  const AccessKeyText key = sim::start_cluster(world, plan);
  world.run_for(seconds(10));
  world.machine(3).keep_running(std::chrono::hours(1));
  // A node at rest does not probe its disk.
  world.machine(3).env().stay_awake(seconds(60));
  // Unlike a failed write to the log, this does not end the process at once.
  REQUIRE(world.run(world.machine(3), [](Env& env) { return env.disk().remove("data/chunks/STORE"); }).ok());
  world.run_for(seconds(60));
  auto ask = [](Env& env, sim::ClusterPlan of, AccessKeyText with) -> Task<Result<net::StatusReport>> {
    sim::FullClient client(env, of, with);
    const Status connected = co_await client.session.connect(seconds(10));
    EXPECT(connected.ok());
    auto report = co_await client.session.report(net::status::kDisks, seconds(10));
    co_await client.session.stop();
    co_return report;
  };
  const net::StatusReport report = world.run(world.add_machine(), ask, plan, key).value();
  REQUIRE_EQ(report.disks.size(), 2);
  for (const net::DiskReport& disk : report.disks) {
    REQUIRE_EQ(disk.failures.size(), 1);
    EXPECT(disk.failures[0].why.starts_with("data has not been accessible"));
  }
}

}  // namespace vnetfs::node
