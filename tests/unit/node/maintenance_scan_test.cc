// Maintenance scans: a new leader scans a partition at once, and its counts stay valid until a relevant change.
#include "node/managers/maintenance/maintenance_scan.h"

#include "base/hash.h"
#include "tests/unit/base/manual_clock.h"
#include "tests/unit/net/fixed_random.h"
#include "tests/unit/node/file_rig.h"

namespace vnetfs::node {

namespace {

// A single node leads the partitions that the test selects.
class SomeLed final : public LedRecords {
 public:
  explicit SomeLed(dht::LocalPartitions& partitions) : partitions_(partitions) {}
  std::vector<dht::PartitionNumber> led() const override { return {here.begin(), here.end()}; }
  const dht::Partition* state(dht::PartitionNumber partition) const override {
    ++looks;
    return here.contains(partition) && !unready ? &partitions_.partition(partition) : nullptr;
  }

  std::vector<Newest> held() const override {
    std::vector<Newest> held;
    for (dht::PartitionNumber partition : led()) held.emplace_back(partition, partitions_.newest(partition));
    return held;
  }
  Instant next_check(Instant checked_at) const override {
    ++checks;
    return idle_tracker ? idle_tracker->next_check(checked_at) : checked_at;
  }

  std::set<dht::PartitionNumber> here;
  Rest rest;
  std::optional<dht::groups::IdleTracker> idle_tracker;
  mutable int checks = 0;
  bool unready = false;
  mutable std::size_t looks = 0;

 private:
  dht::LocalPartitions& partitions_;
};

struct MaintenanceRig {
  explicit MaintenanceRig(MaintenanceScanOptions options = MaintenanceScanOptions())
      : led(rig.partitions), maintenance(rig.machine.env(), led, rig.placement, rig.keeper, options) {
    auto start = [](Env&, MaintenanceRig* of) -> Task<Status> {
      of->maintenance.start(of->jobs);
      co_return Status();
    };
    REQUIRE(rig.world.run(rig.machine, start, this).ok());
  }
  ~MaintenanceRig() {
    auto stop = [](Env&, MaintenanceRig* of) -> Task<Status> {
      co_await of->jobs.stop();
      co_await of->maintenance.stop();
      co_return Status();
    };
    EXPECT(rig.world.run(rig.machine, stop, this).ok());
  }
  std::size_t uncounted() const {
    MaintenanceScanner::Progress progress = maintenance.progress();
    return progress.led - progress.current;
  }

  FileRig rig;
  SomeLed led;
  JobScheduler jobs{rig.machine.env(), rig.machine.env().metrics()};
  MaintenanceScanner maintenance;
};

dht::Member member(std::size_t number) {
  dht::Member it;
  it.id = sha256(as_bytes("member" + std::to_string(number)));
  it.address = Address{"10.0.0." + std::to_string(number), 7400};
  it.boot_epoch = 1;
  it.state = dht::MembershipState::active;
  it.decision_version = 1;
  it.capacity = kGiB;
  return it;
}

}  // namespace

TEST_CASE("a partition that was just taken over is scanned immediately, independently of the others") {
  MaintenanceScanOptions options;
  options.period = std::chrono::minutes(10);
  MaintenanceRig all(options);
  REQUIRE(all.rig.partitions.count() >= 8);
  all.led.here = {0, 1};
  all.rig.world.run_for(seconds(3));
  REQUIRE_EQ(all.uncounted(), 0);
  for (dht::PartitionNumber taken = 2; taken < 8; ++taken) {
    all.led.here.insert(taken);
    EXPECT_EQ(all.uncounted(), 1);
    all.rig.world.run_for(milliseconds(300));
    EXPECT_EQ(all.uncounted(), 0);
  }
  // Another leader may have written to a partition that was lost and regained.
  all.led.here.erase(3);
  all.rig.world.run_for(milliseconds(300));
  all.led.here.insert(3);
  EXPECT_EQ(all.uncounted(), 1);
  all.rig.world.run_for(milliseconds(300));
  EXPECT_EQ(all.uncounted(), 0);
}

TEST_CASE("the scanner sleeps while the replicas are idle, and their first change wakes it") {
  const MaintenanceScanOptions options;
  MaintenanceRig all(options);
  all.led.idle_tracker.emplace(all.led.rest).on_resume = [&all] { all.maintenance.wake(); };
  auto change = [](Env& env, SomeLed* led) -> Task<Status> {
    led->idle_tracker->note_change(env.now());
    co_return Status();
  };
  for (dht::PartitionNumber taken = 0; taken < 4; ++taken) {
    all.rig.world.run_for(seconds(10) + taken * milliseconds(500));
    all.led.checks = 0;
    all.rig.world.run_for(seconds(10));
    EXPECT_LT(all.led.checks, 20);
    all.led.here.insert(taken);
    REQUIRE(all.rig.world.run(all.rig.machine, change, &all.led).ok());
    all.rig.world.run_for(milliseconds(300));
    EXPECT_EQ(all.uncounted(), 0);
  }
}

TEST_CASE("a partition that cannot be scanned yet is retried soon, but not continuously") {
  MaintenanceScanOptions options;
  options.period = std::chrono::minutes(10);
  MaintenanceRig all(options);
  all.led.here = {0};
  all.led.unready = true;
  all.rig.world.run_for(seconds(12));
  EXPECT_EQ(all.uncounted(), 1);
  EXPECT_GT(all.led.looks, 20);
  EXPECT_LT(all.led.looks, 500);
  all.led.unready = false;
  all.rig.world.run_for(milliseconds(300));
  EXPECT_EQ(all.uncounted(), 0);
}

TEST_CASE("all partitions are scanned again when members change, and a single one when it is marked") {
  MaintenanceScanOptions options;
  options.period = std::chrono::minutes(10);
  MaintenanceRig all(options);
  all.led.here = {0, 1, 2};
  std::vector<dht::PartitionNumber> looked;
  all.maintenance.on_needs(
      [&looked](dht::PartitionNumber partition, std::vector<RepairTask>) { looked.push_back(partition); });
  all.rig.world.run_for(seconds(3));
  EXPECT(looked == std::vector<dht::PartitionNumber>({0, 1, 2}));
  looked.clear();
  ++all.rig.placement.changed;
  EXPECT_EQ(all.uncounted(), 3);
  all.rig.world.run_for(milliseconds(300));
  EXPECT_EQ(all.uncounted(), 0);
  EXPECT_EQ(looked.size(), 3);
  looked.clear();
  all.maintenance.prioritize(1);
  all.rig.world.run_for(milliseconds(300));
  EXPECT(looked == std::vector<dht::PartitionNumber>({1}));
}

TEST_CASE("repeated member updates do not invalidate the counts, but deaths do") {
  dht::MemberDirectory directory;
  for (std::size_t number = 1; number <= 3; ++number) REQUIRE(directory.merge(member(number)).ok());
  ManualClock clock;
  MemberPlacement places(clock, directory);
  std::uint64_t before = places.changes();
  dht::Member it = member(2);
  for (it.incarnation = 1; it.incarnation < 20; ++it.incarnation) {
    it.health = it.incarnation % 2 == 0 ? dht::Health::suspect : dht::Health::alive;
    it.address.port = static_cast<std::uint16_t>(7400 + it.incarnation);
    REQUIRE(directory.merge(it).ok());
    EXPECT_EQ(places.changes(), before);
  }
  auto raised = [&] {
    std::uint64_t now = places.changes();
    return std::exchange(before, now) < now;
  };
  it.health = dht::Health::dead;
  REQUIRE(directory.merge(it).ok());
  EXPECT(raised());
  directory.set_lost(it.id, true);
  EXPECT(raised());
  it.health = dht::Health::alive;
  ++it.incarnation;
  REQUIRE(directory.merge(it).ok());
  EXPECT(raised());
  it.state = dht::MembershipState::draining;
  ++it.decision_version;
  REQUIRE(directory.merge(it).ok());
  EXPECT(raised());
  REQUIRE(directory.merge(member(4)).ok());
  EXPECT(raised());
  EXPECT(!raised());
}

TEST_CASE("a member that died long before this node started is no sign of a large failure") {
  dht::MemberDirectory directory;
  for (std::size_t number = 1; number <= 5; ++number) {
    dht::Member it = member(number);
    if (number <= 3) it.health = dht::Health::dead;
    REQUIRE(directory.merge(it).ok());
  }
  ManualClock clock;
  clock.time += std::chrono::hours(3);
  const Instant long_ago = clock.time - std::chrono::hours(2);
  auto told = [&](const NodeId& node) -> std::optional<Instant> {
    if (node == member(3).id) return std::nullopt;
    return long_ago;
  };
  MemberPlacement places(clock, directory, told);
  EXPECT_EQ(places.silent(), 1);
  EXPECT_EQ(places.members(), 3);
}

TEST_CASE("only recent deaths are a sign of a large failure") {
  dht::MemberDirectory directory;
  for (std::size_t number = 1; number <= 9; ++number) REQUIRE(directory.merge(member(number)).ok());
  ManualClock clock;
  MemberPlacement places(clock, directory);
  EXPECT_EQ(places.silent(), 0);
  auto dies = [&](std::size_t number) {
    dht::Member it = member(number);
    it.health = dht::Health::dead;
    REQUIRE(directory.merge(it).ok());
    (void)places.changes();
  };
  // One after another, and never replaced.
  for (std::size_t number = 1; number <= 4; ++number) {
    dies(number);
    EXPECT_EQ(places.silent(), 1);
    EXPECT_EQ(places.members(), 10 - number);
    clock.time += std::chrono::minutes(61);
  }
  EXPECT_EQ(places.silent(), 0);
  EXPECT_EQ(places.members(), 5);
  for (std::size_t number = 5; number <= 7; ++number) dies(number);
  EXPECT_EQ(places.silent(), 3);
  EXPECT_EQ(places.members(), 5);
  dht::Member back = member(1);
  ++back.incarnation;
  REQUIRE(directory.merge(back).ok());
  EXPECT_EQ(places.members(), 6);
}

TEST_CASE("ages are measured slightly too short and never too long, from a few samples, over any time") {
  VersionHistory ages;
  net::test::FixedRandom random(7);
  const Instant begun = Instant(std::chrono::hours(5));
  std::map<dht::Version, Instant> written;
  dht::Version version = 0;
  Instant now = begun;
  for (int step = 0; step < 40'000; ++step) {
    now += milliseconds(1000 + random.below(500));
    version += random.below(3);
    ages.record(now, version);
    written.emplace(version, now);
    for (Duration age : {Duration(seconds(30)), Duration(std::chrono::minutes(10)), Duration(std::chrono::hours(1))}) {
      dht::Version old = ages.unchanged_for(age, now);
      auto after = written.upper_bound(old);
      // Whatever is reported as old has existed for that time; whatever has existed slightly longer is reported as old.
      if (old > 0) EXPECT(now - written.at(old) >= age);
      bool late = after != written.end() && now - after->second > age + age / 8 + seconds(2);
      EXPECT(!late);
    }
  }
  EXPECT_LT(ages.size(), 400);
  EXPECT_EQ(VersionHistory().unchanged_for(seconds(1), now), 0);
}

}  // namespace vnetfs::node
