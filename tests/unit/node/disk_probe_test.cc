// How often a hard disk is probed while it streams, and how soon its faults are found then.
#include "node/server/disks/disk_probe.h"

#include "base/limits.h"
#include "base/task_group.h"
#include "node/server/disks/disk_monitor.h"
#include "tests/sim/drive.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"

namespace vnetfs::node {

namespace {

// A process that probes and monitors its disk, and reads large ranges from it without a pause.
struct StreamRig {
  StreamRig() {
    drive.set_seek_time(milliseconds(8));
    machine.spawn(run(machine.env(), this));
    world.run_for(seconds(3));
    REQUIRE(probe != nullptr);
  }
  ~StreamRig() { machine.kill(); }

  static Task<void> run(Env& env, StreamRig* rig) {
    WatchedDisk disk(env);
    OpenOptions options;
    options.create = true;
    const Status made = co_await disk.make_directories("data");
    auto file = co_await disk.open("data/segment", options);
    CHECK(made.ok() && file.ok());
    const Status allocated = co_await (*file)->allocate(0, kMiB);
    CHECK(allocated.ok());
    DiskProbe probing(env, "data/probe", &disk);
    rig->probe = &probing;
    DiskMonitor monitor(env, "data", "segment");
    monitor.hard_disk = &disk;
    monitor.start();
    TaskGroup tasks(env.loop());
    tasks.spawn(probing.run());
    ByteVector bytes(kMiB);
    const std::array<ByteView, 1> page = {ByteView(bytes).first(4 * kKiB)};
    for (Status slept; slept.ok(); slept = co_await sleep_for(env, milliseconds(10))) {
      env.stay_awake();
      if (std::exchange(rig->write, false)) (void)(co_await (*file)->write_at(0, page)).ok();
      ++rig->reads;
      (void)(co_await (*file)->read_at(0, MutableBytes(bytes).first(rig->read_bytes))).ok();
    }
    co_await tasks.stop();
    co_await monitor.stop();
  }
  std::uint64_t probes_in(Duration time) {
    const std::uint64_t before = drive.syncs();
    world.run_for(time);
    return drive.syncs() - before;
  }
  bool finds_fault_within(Duration time) {
    return world.run_until([this] { return !probe->status().ok() || probe->latency() > kSlowDiskMin; }, time);
  }

  sim::World world{1};
  sim::Machine& machine = world.add_machine();
  sim::Drive& drive = machine.drive();
  DiskProbe* probe = nullptr;
  std::size_t read_bytes = kMiB;
  std::uint64_t reads = 0;
  bool write = false;
};

constexpr Duration kSoon = milliseconds(1300);

}  // namespace

TEST_CASE("a hard disk is probed every ten seconds while it only streams, and else every second") {
  StreamRig rig;
  EXPECT_EQ(rig.probes_in(seconds(20)), 2);
  rig.read_bytes = 4 * kKiB;
  EXPECT_GE(rig.probes_in(seconds(20)), 18);
}

TEST_CASE("little else touches a hard disk that streams, and its process still ends when it is gone") {
  StreamRig rig;
  const auto others = [&rig] { return rig.drive.accesses() - rig.reads; };
  const std::uint64_t before = others();
  rig.world.run_for(seconds(60));
  // A probe takes four calls, and a read of the monitor two.
  EXPECT_LE(others() - before, 6 * 4 + 2 * 2);
  rig.drive.set_broken(true);
  rig.world.run_for(seconds(22));
  EXPECT(!rig.machine.running());
}

TEST_CASE("a fault that concerns a stream is found as soon as without one") {
  StreamRig rig;
  REQUIRE(!rig.finds_fault_within(seconds(2)));
  SUBCASE("reads hang") { rig.drive.hang(sim::Drive::Calls::reads); }
  SUBCASE("reads fail") { rig.drive.set_broken(true); }
  SUBCASE("reads are slow") { rig.drive.set_seek_time(milliseconds(120)); }
  EXPECT(rig.finds_fault_within(kSoon));
}

TEST_CASE("a fault of writes is found during a stream, and soon if there is a write") {
  StreamRig rig;
  SUBCASE("writes hang") { rig.drive.hang(sim::Drive::Calls::changes); }
  SUBCASE("writes fail") { rig.drive.set_read_only(true); }
  REQUIRE(!rig.finds_fault_within(seconds(2)));
  rig.write = true;
  EXPECT(rig.finds_fault_within(kSoon));
}

TEST_CASE("slow probes are not reported any longer when the disk streams again") {
  StreamRig rig;
  rig.drive.set_seek_time(milliseconds(400));
  rig.world.run_for(seconds(5));
  const auto is_probed = [&rig, syncs = rig.drive.syncs()] { return rig.drive.syncs() > syncs; };
  REQUIRE(rig.world.run_until(is_probed, seconds(3)));
  rig.drive.set_seek_time(milliseconds(8));
  REQUIRE(rig.probe->latency() > kSlowDiskMin);
  rig.world.run_for(seconds(3));
  EXPECT(!rig.finds_fault_within(seconds(15)));
}

TEST_CASE("a disk that refuses writes is found by a stream that never ends") {
  StreamRig rig;
  rig.drive.set_read_only(true);
  EXPECT(rig.finds_fault_within(seconds(11)));
}

}  // namespace vnetfs::node
