// When jobs run, and when their errors become problems.
#include "node/server/jobs/job_scheduler.h"

#include "tests/sim/machine.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"

namespace vnetfs::node {

namespace {

// A scheduler with one job, whose result the test chooses.
struct JobRig {
  explicit JobRig(Job job = Job()) {
    job.name = "test";
    job.run_once = [this] { return run_once(); };
    job.resign = [this] { return resign(); };
    act([&] { handle = jobs.start(job); });
    world.run_for(milliseconds(10));
  }
  ~JobRig() { stop(); }

  void act(std::function<void()> action) {
    auto call = [](Env&, std::function<void()>* it) -> Task<Status> {
      (*it)();
      co_return Status();
    };
    REQUIRE(world.run(machine, call, &action).ok());
  }
  void stop() {
    auto call = [](Env&, JobScheduler* it) -> Task<Status> {
      co_await it->stop();
      co_return Status();
    };
    EXPECT(world.run(machine, call, &jobs).ok());
  }
  Task<JobRun> run_once() {
    ++runs;
    CO_RETURN_IF_ERROR(co_await sleep_for(env, takes));
    if (skips) co_return JobRun::skipped(kWhenWoken);
    co_return JobRun(period ? env.now() + *period : kWhenWoken, result);
  }
  Task<void> resign() {
    ++resignations;
    co_return;
  }
  void wake() {
    act([&] { handle.wake(); });
  }
  void lead(dht::PartitionNumber partition, bool leads) {
    act([&] { jobs.leadership_changed(partition, leads); });
  }
  void change(dht::PartitionNumber partition, RecordKind kind) {
    act([&] { jobs.records_changed(partition, dht::SectionSet().set(dht::section_of(std::uint8_t(kind)))); });
  }
  // Includes the runs since the previous call.
  int runs_after(Duration time) {
    world.run_for(time);
    return std::exchange(runs, 0);
  }
  net::JobReport report() const { return jobs.reports(NodeId()).at(0); }

  sim::World world{1};
  sim::Machine& machine = world.add_machine();
  Env& env = machine.env();
  JobScheduler jobs{env, env.metrics()};
  JobHandle handle;
  Status result;
  std::optional<Duration> period;
  Duration takes{0};
  bool skips = false;
  int runs = 0, resignations = 0;
};

}  // namespace

TEST_CASE("a job without work runs only when it is woken, also if that happens during a run") {
  JobRig rig;
  EXPECT_EQ(rig.runs_after(seconds(3600)), 1);
  rig.takes = seconds(10);
  rig.wake();
  EXPECT_EQ(rig.runs_after(seconds(1)), 1);
  rig.wake();
  rig.wake();
  EXPECT_EQ(rig.runs_after(seconds(5)), 0);
  EXPECT_EQ(rig.runs_after(seconds(3600)), 1);
}

TEST_CASE("only its sections in partitions that the node leads wake a job, once for many changes") {
  JobRig rig(Job{.woken_by = {RecordKind::trash}});
  rig.lead(1, true);
  EXPECT_EQ(rig.runs_after(seconds(2)), 2);
  rig.change(2, RecordKind::trash);
  rig.change(1, RecordKind::entry);
  rig.lead(2, false);
  EXPECT_EQ(rig.runs_after(seconds(2)), 0);
  for (int i = 0; i < 10; ++i) rig.change(1, RecordKind::trash);
  EXPECT_EQ(rig.runs_after(seconds(2)), 1);
}

TEST_CASE("the fallback pass of a job counts work that nothing has announced") {
  JobRig rig(Job{.woken_by = {RecordKind::trash}});
  EXPECT_EQ(rig.runs_after(JobScheduler::kFallbackEvery * 3 / 2), 2);
  rig.period = seconds(1);
  std::uint64_t missed = 0;
  SUBCASE("announced") { rig.lead(1, true); }
  SUBCASE("not announced") { missed = 1; }
  EXPECT_GT(rig.runs_after(JobScheduler::kFallbackEvery), 10);
  EXPECT_EQ(rig.env.metrics().total("vortex_job_missed_wakeups_total"), missed);
}

TEST_CASE("the job of a partition runs only on its leader, and resigns once for each leadership") {
  JobRig rig(Job{.leader_of = 3});
  rig.result = Code::damaged;
  rig.lead(2, true);
  EXPECT_EQ(rig.runs_after(seconds(100)), 0);
  rig.lead(3, true);
  EXPECT_GT(rig.runs_after(seconds(100)), 0);
  EXPECT(rig.report().failing);
  rig.lead(3, false);
  EXPECT_EQ(rig.runs_after(seconds(100)), 0);
  EXPECT_EQ(rig.resignations, 1);
  EXPECT(rig.jobs.reports(NodeId()).empty());
  rig.lead(3, true);
  EXPECT_GT(rig.runs_after(seconds(5)), 0);
  EXPECT(!rig.report().failing);
  rig.stop();
  EXPECT_EQ(rig.resignations, 2);
}

TEST_CASE("errors of a job are a problem only if they last, and the last one stays visible") {
  JobRig rig;
  Duration tolerated = seconds(50);
  SUBCASE("of a disk") { rig.result = Error(Code::io_error, "why"); }
  SUBCASE("of an outage") {
    rig.result = Error(Code::timed_out, "why");
    tolerated = seconds(850);
  }
  rig.wake();
  rig.world.run_for(tolerated);
  EXPECT(rig.jobs.problems().empty());
  rig.world.run_for(seconds(120));
  rig.skips = true;
  rig.world.run_for(seconds(60));
  REQUIRE_EQ(rig.jobs.problems().size(), 1);
  EXPECT_EQ(rig.jobs.problems()[0].text, "the background job test keeps failing: why");
  rig.skips = false;
  rig.result = Status();
  rig.wake();
  rig.world.run_for(seconds(1));
  EXPECT(rig.jobs.problems().empty());
  EXPECT_EQ(rig.report().error, "why");
  EXPECT_GT(rig.report().success_ns, rig.report().error_ns);
}

TEST_CASE("a failed job is retried less and less often, unless it names its next run") {
  JobRig rig;
  rig.result = Code::unreachable;
  rig.wake();
  EXPECT_GT(rig.runs_after(seconds(8)), 7);
  EXPECT_LT(rig.runs_after(seconds(600)), 60);
  EXPECT_GT(rig.runs_after(10 * JobScheduler::kBackoffMax), 8);
  rig.period = seconds(1);
  EXPECT_GT(rig.runs_after(seconds(100)), 60);
}

TEST_CASE("a run without progress is a problem until it continues or ends") {
  JobRig rig(Job{.stalled_after = seconds(100)});
  auto stalled_after = [&rig](Duration time) {
    rig.world.run_for(time);
    EXPECT_EQ(rig.jobs.problems().empty(), !rig.report().stalled);
    return rig.report().stalled;
  };
  EXPECT(!stalled_after(seconds(1000)));
  rig.takes = seconds(400);
  rig.wake();
  EXPECT(!stalled_after(seconds(90)));
  for (int step = 0; step < 2; ++step) {
    rig.act([&] { rig.handle.note_progress(); });
    EXPECT(!stalled_after(seconds(90)));
    EXPECT(stalled_after(seconds(20)));
  }
  EXPECT(!stalled_after(seconds(100)));
}

TEST_CASE("a slow job does not delay another one, and its cancellation is no error") {
  JobRig rig;
  rig.takes = seconds(3600);
  rig.wake();
  EXPECT_EQ(rig.runs_after(seconds(1)), 2);
  rig.takes = Duration(0);
  rig.period = seconds(1);
  rig.act([&] { rig.jobs.start({.name = "other", .run_once = [&rig] { return rig.run_once(); }}); });
  EXPECT_GT(rig.runs_after(seconds(10)), 8);
  rig.stop();
  EXPECT_LT(rig.world.now(), seconds(60));
  EXPECT_EQ(rig.report().failures, 0);
}

}  // namespace vnetfs::node
