#include "tests/sim/world.h"

#include <openssl/rand.h>

#include <algorithm>

#include "base/deadline.h"
#include "base/log.h"
#include "tests/sim/drive.h"
#include "tests/sim/fabric.h"
#include "tests/sim/fault_injector.h"
#include "tests/unit/sim/echo.h"
#include "tests/unit/sim/support.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::sim;

namespace {

constexpr std::uint64_t kHashOfSeed42 = 8707761628877724960u;

// Uses disk, network, pool, clock and buggify once each.
Task<Status> with_everything(Env& env, Address peer) {
  auto answer = co_await with_timeout<std::string>(env, seconds(1), ask(env, peer, std::string(300, 'x')));
  if (env.buggify("with everything")) co_return Code::busy;
  std::string text = answer.ok() ? *answer : answer.error().to_string();
  CO_RETURN_IF_ERROR(co_await put(env, "file" + std::to_string(env.random().below(5)), text, true, true));
  auto work = [] { return 1; };
  co_await env.pool().run(work);
  co_return Status();
}

Task<void> everything(Env& env, Address peer) {
  while (true) {
    (void)co_await with_everything(env, peer);
    Status slept = co_await sleep_for(env, microseconds(env.random().below(5000)));
    if (!slept.ok()) co_return;
  }
}

struct RunSummary {
  std::uint64_t hash = 0, events = 0;
  std::size_t faults = 0;
};

// Runs four machines that use all interfaces, with all kinds of faults.
RunSummary faulty_run(std::uint64_t seed) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.network.read_splits = 0.3;
  options.network.trace_content = true;
  options.buggify_sites = 0.5;
  World world(seed, options);
  for (int i = 0; i < 4; ++i) world.add_machine();
  for (std::size_t i = 1; i <= 4; ++i) {
    Address next = world.machine(i % 4 + 1).address(kEchoPort);
    world.machine(i).keep_running(milliseconds(100));
    world.machine(i).start(program(everything, next));
    world.machine(i).spawn(echo_server(world.machine(i).env()));
  }
  FaultInjectorOptions fault_options;
  fault_options.pause_max = milliseconds(300);
  fault_options.lasts_max = seconds(1);
  fault_options.down_max = 3;
  fault_options.clock_rate = fault_options.lose_disk = fault_options.flip_bits = fault_options.disk_errors =
      fault_options.disk_broken = 1;
  FaultInjector injector(world, fault_options);
  injector.begin();
  world.run_for(seconds(20));
  RunSummary summary;
  summary.hash = world.trace().hash();
  summary.events = world.trace().events();
  summary.faults = injector.done().faults.size();
  return summary;
}

struct Tick final : ScheduledEvent {
  void fire() override { fired->push_back(number); }
  int number = 0;
  std::vector<int>* fired = nullptr;
};

}  // namespace

TEST_CASE("events fire in order of time and, for equal times, of insertion") {
  EventQueue event_queue;
  std::vector<int> fired;
  std::vector<std::unique_ptr<Tick>> ticks;
  Dice dice(1);
  std::vector<std::pair<Duration, int>> expected;
  for (int i = 0; i < 2000; ++i) {
    auto& tick = ticks.emplace_back(std::make_unique<Tick>());
    tick->number = i;
    tick->fired = &fired;
    Duration at(dice.below(300));
    event_queue.arm(*tick, at);
    expected.emplace_back(at, i);
  }
  // Half of them are changed: some are cancelled, others are moved and come last at their new time.
  std::vector<std::pair<Duration, int>> moved;
  for (int i = 0; i < 2000; i += 4) {
    event_queue.disarm(*ticks[static_cast<std::size_t>(i)]);
    ticks[static_cast<std::size_t>(i + 1)].reset();
    Duration at(dice.below(300));
    event_queue.arm(*ticks[static_cast<std::size_t>(i + 2)], at);
    moved.emplace_back(at, i + 2);
  }
  std::erase_if(expected, [](const auto& entry) { return entry.second % 4 != 3; });
  expected.insert(expected.end(), moved.begin(), moved.end());
  std::stable_sort(expected.begin(), expected.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
  EXPECT_EQ(event_queue.size(), expected.size());
  while (!event_queue.empty()) event_queue.pop().fire();
  std::vector<int> numbers;
  for (const auto& [at, number] : expected) numbers.push_back(number);
  EXPECT(fired == numbers);
}

TEST_CASE("the same seed always gives the same run, and another seed a different one") {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    RunSummary first = faulty_run(seed);
    RunSummary second = faulty_run(seed);
    EXPECT_EQ(first.hash, second.hash);
    EXPECT_EQ(first.events, second.events);
    EXPECT_GT(first.faults, 50);
    EXPECT_GT(first.events, 10'000);
    EXPECT_NE(faulty_run(seed + 100).hash, first.hash);
  }
}

// Update this value when the simulator's behaviour or order of events changes. A value that depends on the compiler,
// the optimization or a sanitizer is a defect.
TEST_CASE("a seed gives the same run in every build") { EXPECT_EQ(faulty_run(42).hash, kHashOfSeed42); }

TEST_CASE("tracing does not change the run") {
  auto run = [](bool text) {
    World world(7);
    std::size_t lines = 0;
    if (text) world.trace().set_sink([&lines](std::string_view) { ++lines; });
    Machine& machine = world.add_machine();
    machine.env().log().info("test", "a record", Field("number", 1));
    CHECK(world.run(machine, put, "f", "x", true, true).ok());
    EXPECT_EQ(lines > 0, text);
    return world.trace().hash();
  };
  EXPECT_EQ(run(false), run(true));
}

TEST_CASE("world events take place at their times, periodic ones until the end") {
  World world(1);
  std::vector<std::int64_t> seen;
  world.at(seconds(2), [&] { seen.push_back(to_ms(world.now())); });
  world.after(seconds(1), [&] { seen.push_back(to_ms(world.now())); });
  int checks = 0;
  world.every(milliseconds(500), [&checks] { ++checks; });
  world.run_for(seconds(3));
  EXPECT(seen == std::vector<std::int64_t>{1000, 2000});
  EXPECT_EQ(checks, 6);
  EXPECT_EQ(world.now(), seconds(3));
}

TEST_CASE("a violation ends the run and records its time") {
  WorldOptions options;
  options.collect_violations = true;
  World world(1, options);
  world.every(seconds(1), [&world] {
    if (world.now() >= seconds(3)) world.violation(FailureKind::liveness, "nothing moves");
  });
  world.run_for(seconds(100));
  EXPECT_EQ(world.now(), seconds(3));
  REQUIRE_EQ(world.violations().size(), 1);
  EXPECT_EQ(world.failure(), FailureKind::liveness);
}

TEST_CASE("buggify is off by default; if enabled, the seed selects the sites") {
  int active = 0, fired = 0;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    WorldOptions options;
    options.buggify_sites = 0.25;
    options.buggify_fires = 0.1;
    World world(seed, options);
    Env& env = world.add_machine().env();
    for (int i = 0; i < 100; ++i) fired += env.buggify("a site");
    active += static_cast<int>(world.buggified().size());
  }
  EXPECT_GT(active, 25);
  EXPECT_LT(active, 75);
  EXPECT_GT(fired, active * 5);
  EXPECT_LT(fired, active * 20);
  World quiet(1);
  Env& env = quiet.add_machine().env();
  for (int i = 0; i < 1000; ++i) EXPECT(!env.buggify("a site"));
}

TEST_CASE("OpenSSL's randomness comes from the seed while a world exists, otherwise from the system") {
  auto draw = [] {
    std::array<std::uint8_t, 32> bytes{};
    CHECK(RAND_bytes(bytes.data(), static_cast<int>(bytes.size())) == 1);
    return bytes;
  };
  auto draw_in_world = [&draw](std::uint64_t seed) {
    World world(seed);
    return draw();
  };
  EXPECT(draw_in_world(1) == draw_in_world(1));
  EXPECT(draw_in_world(1) != draw_in_world(2));
  EXPECT(draw() != draw());
}

TEST_CASE("pool work starts in order, completes in any order, and never immediately") {
  World world(1);
  Machine& machine = world.add_machine();
  std::vector<int> started, ended;
  for (int i = 0; i < 50; ++i) {
    auto work = [&started, i] { started.push_back(i); };
    auto done = [&ended, i] { ended.push_back(i); };
    machine.env().pool().submit(work, done);
  }
  EXPECT(started.empty());
  world.run_for(seconds(1));
  EXPECT_EQ(ended.size(), 50);
  EXPECT(std::is_sorted(started.begin(), started.end()));
  EXPECT(!std::is_sorted(ended.begin(), ended.end()));
}
