#include "tests/sim/campaign.h"

#include <csignal>

#include "tests/sim/drive.h"
#include "tests/sim/fabric.h"
#include "tests/unit/sim/support.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::sim;

namespace {

// Counts in a file and acknowledges each number. With `syncs` false it acknowledges before the data is durable.
Task<void> count(Env& env, bool syncs, int* promised) {
  for (int i = *promised + 1;; ++i) {
    Status kept = co_await put(env, "number", std::to_string(i), syncs, syncs);
    if (!kept.ok()) co_return;
    *promised = i;
    Status slept = co_await sleep_for(env, milliseconds(10));
    if (!slept.ok()) co_return;
  }
}

void counting(Run& run, bool syncs) {
  int promised = 0;
  World& world = run.make_world(WorldOptions());
  Machine& machine = world.add_machine();
  machine.start(program(count, syncs, &promised));
  FaultInjectorOptions fault_options;
  fault_options.pause_max = milliseconds(500);
  run.inject_faults(fault_options);
  world.run_for(seconds(10));
  run.stop_faults();
  machine.kill();
  auto found = world.run(machine, get, "number");
  int number = found.ok() ? std::atoi(found->c_str()) : 0;
  run.expect(number >= promised, FailureKind::safety,
             std::to_string(promised) + " was promised, " + std::to_string(number) + " is there");
}
void acknowledges_after_sync(Run& run) { counting(run, true); }
void acknowledges_without_sync(Run& run) { counting(run, false); }

void idle(Run& run) {
  World& world = run.make_world(WorldOptions());
  world.add_machine("lonely");
  run.inject_faults(FaultInjectorOptions());
  world.run_for(seconds(1));
}
void stuck(Run& run) {
  idle(run);
  run.expect(false, FailureKind::liveness, "nothing happens");
}
void broken(Run& run) {
  idle(run);
  CHECK(run.seed() == 0);
}
[[maybe_unused]] void segfault(Run& run) {
  idle(run);
  std::raise(SIGSEGV);
}
void forever(Run& run) {
  idle(run);
  while (true) ::usleep(1000);
}
void nondeterministic(Run& run) {
  static int times = 0;
  World& world = run.make_world(WorldOptions());
  world.note(EventKind::note, nullptr, "always");
  world.note(EventKind::note, nullptr, "this is time " + std::to_string(++times));
}

SeedResult run_one(void (*body)(Run&), bool twice = false) {
  CampaignOptions options;
  options.scenarios = {Scenario{"test", "", body}};
  options.twice = twice;
  options.limit = std::chrono::seconds(body == forever ? 1 : 60);
  SeedResult found;
  run_campaign(options, [&found](const SeedResult& result) { found = result; });
  return found;
}

}  // namespace

TEST_CASE("a program that acknowledges without a sync is detected, one that syncs is not") {
  CampaignOptions options;
  options.last = 10;
  options.jobs = 2;
  for (bool lies : {false, true}) {
    options.scenarios = {Scenario{"counting", "", lies ? acknowledges_without_sync : acknowledges_after_sync}};
    int safety = 0, clean = 0;
    run_campaign(options, [&](const SeedResult& result) {
      safety += result.outcome.failure == FailureKind::safety;
      clean += result.outcome.failure == FailureKind::none;
    });
    EXPECT_EQ(safety + clean, 10);
    EXPECT_EQ(safety > 0, lies);
  }
}

TEST_CASE("all kinds of results are distinguished, and the campaign continues after a failure") {
  EXPECT_EQ(run_one(idle).outcome.failure, FailureKind::none);
  EXPECT_EQ(run_one(stuck).outcome.failure, FailureKind::liveness);
  auto check = run_one(broken).outcome;
  EXPECT_EQ(check.failure, FailureKind::crash);
  EXPECT(check.text.contains("run.seed() == 0 at 1.000000000 of seed 1"));
  auto hung = run_one(forever).outcome;
  EXPECT_EQ(hung.failure, FailureKind::liveness);
  EXPECT(hung.text.contains("limit"));
}

TEST_CASE("a campaign up to the largest seed terminates") {
  CampaignOptions options;
  options.scenarios = {Scenario{"idle", "", idle}};
  options.last = ~std::uint64_t(0);
  options.first = options.last - 1;
  std::size_t seeds = 0;
  auto count_seed = [&](const SeedResult&) { REQUIRE(++seeds <= 2); };
  run_campaign(options, count_seed);
  EXPECT_EQ(seeds, 2);
}

#ifndef __SANITIZE_ADDRESS__
TEST_CASE("a crash by a signal ends only its seed, not the campaign") {
  std::signal(SIGSEGV, SIG_DFL);
  auto crash = run_one(segfault).outcome;
  EXPECT_EQ(crash.failure, FailureKind::crash);
  EXPECT(crash.text.contains("Segmentation"));
}
#endif

TEST_CASE("two runs of one seed that differ are reported with the first event that differs") {
  EXPECT_EQ(run_one(idle, true).outcome.failure, FailureKind::none);
  auto outcome = run_one(nondeterministic, true).outcome;
  EXPECT_EQ(outcome.failure, FailureKind::crash);
  EXPECT(outcome.text.contains("event 2: 0.000000000 world note this is time 3"));
}

TEST_CASE("a fault plan in JSON is restored unchanged, and errors in it are reported") {
  auto plan = FaultPlan::parse(R"([
    {"at_ms": 1500, "action": "kill", "machine": "m1", "for_ms": 250.5},
    {"at_ms": 2000, "action": "partition", "group": ["m1", "m2"]},
    {"at_ms": 2500, "action": "disk-call", "machine": "m1", "op": "sync", "effect": "power-cut", "skip": 3}])");
  REQUIRE(plan.ok());
  REQUIRE_EQ(plan->faults.size(), 3);
  EXPECT_EQ(plan->faults[0].at, milliseconds(1500));
  EXPECT_EQ(plan->faults[0].lasts, microseconds(250'500));
  EXPECT_EQ(plan->faults[1].group.size(), 2);
  EXPECT_EQ(FaultPlan::parse(plan->to_json())->to_json(), plan->to_json());
  for (const char* wrong :
       {"{}", "[1]", "[{\"machine\": \"m1\"}]", "[{\"action\": true}]", "[{\"at_ms\": -1}]", "nonsense"})
    EXPECT(FaultPlan::parse(wrong).is(Code::bad_config));

  World world(1);
  world.add_machine();
  world.add_machine();
  for (const Fault& fault : plan->faults) EXPECT(check(world, fault).ok());
  for (const char* wrong :
       {R"([{"action": "kil", "machine": "m1"}])", R"([{"action": "kill", "machine": "m9"}])",
        R"([{"action": "kill", "machine": "m1", "factor": 2}])",
        R"([{"action": "reset", "machine": "m1", "to": "m2", "for_ms": 5}])",
        R"([{"action": "cut", "machine": "m1", "to": "m1"}])",
        R"([{"action": "disk-call", "machine": "m1", "op": "pray"}])", R"([{"action": "partition"}])"}) {
    auto parsed = FaultPlan::parse(wrong);
    REQUIRE(parsed.ok());
    EXPECT(check(world, parsed->faults[0]).is(Code::invalid_argument));
  }
}

TEST_CASE("a plan injects its faults at their times and ends them, and recovery ends the rest") {
  World world(1);
  Machine& one = world.add_machine();
  Machine& two = world.add_machine();
  one.env();
  two.env();
  auto plan = FaultPlan::parse(R"([
    {"at_ms": 1000, "action": "kill", "machine": "m1", "for_ms": 1000},
    {"at_ms": 1000, "action": "clog", "machine": "m1", "to": "m2", "for_ms": 500},
    {"at_ms": 1200, "action": "power-cut", "machine": "m2"},
    {"at_ms": 1200, "action": "cut", "machine": "m2", "to": "m1"},
    {"at_ms": 1200, "action": "disk-full", "machine": "m1"}])");
  REQUIRE(start(world, *plan).ok());
  world.run_for(milliseconds(999));
  EXPECT(one.running());
  world.run_for(milliseconds(2));
  EXPECT(!one.running());
  EXPECT(world.network().link(one, two).clogged());
  world.run_for(seconds(1));
  EXPECT(one.running());
  EXPECT(!world.network().link(one, two).clogged());
  EXPECT(!two.powered());
  EXPECT(world.run(one, put, "f", "x", true, true).is(Code::no_space));
  recover(world);
  EXPECT(two.running());
  EXPECT(world.network().link(two, one).open());
  EXPECT(world.run(one, put, "f", "x", true, true).ok());
}

TEST_CASE("the faults that were injected can be replayed as a plan with the same result") {
  Run::Settings settings;
  settings.seed = 5;
  Run run(settings);
  acknowledges_after_sync(run);
  settings.plan = run.faults();
  EXPECT_GT(settings.plan->faults.size(), 10);
  Run again(settings);
  acknowledges_after_sync(again);
  EXPECT_EQ(again.outcome().hash, run.outcome().hash);
}
