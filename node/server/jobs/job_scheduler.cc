#include "node/server/jobs/job_scheduler.h"

#include <algorithm>

#include "base/log.h"
#include "node/server/jobs/job_health.h"

namespace vnetfs::node {

// The task and the timer of one job.
class JobRunner {
 public:
  JobRunner(JobScheduler& scheduler, Job job)
      : scheduler_(scheduler),
        env_(scheduler.env_),
        job_(std::move(job)),
        health_(env_, scheduler.metrics_, job_.name),
        due_(env_.now() + job_.first_after),
        waiting_(env_.loop()) {
    for (const RecordKind kind : job_.woken_by) sections_.set(dht::section_of(static_cast<std::uint8_t>(kind)));
  }

  Task<void> run();
  void wake(Duration within) { wake_at(env_.now() + within); }
  // Jobs with the same delay wake together.
  void wake_for(dht::PartitionNumber partition) {
    if (job_.leader_of.value_or(partition) == partition) wake_at(rounded_up(env_.now() + Duration(1), job_.delay));
  }
  void note_progress();
  bool follows_leadership() const { return job_.leader_of || sections_.any(); }
  bool runs_here() const { return !job_.leader_of || scheduler_.led_.contains(*job_.leader_of); }
  dht::SectionSet sections() const { return sections_; }
  const net::JobReport& report() const { return health_.report(); }

 private:
  // The backoff is the time for which the job has failed, divided by this. So a short outage delays the job little.
  static constexpr int kBackoffDivisor = 8;

  void wake_at(Instant at);
  // Returns false if the task is cancelled.
  Task<bool> wait_until_due();
  Task<JobRun> run_watched();
  void check_progress();
  void set_stalled(bool stalled);
  void finish(const JobRun& ended, bool was_woken);
  Task<void> resign();

  JobScheduler& scheduler_;
  Env& env_;
  const Job job_;
  dht::SectionSet sections_;
  JobHealth health_;
  Instant due_;
  Instant woken_for_ = kWhenWoken;  // the earliest time that a wake-up has requested since the last run began
  bool idle_ = false;               // due_ is the time of a fallback pass
  bool has_run_ = false;            // since it last resigned
  Instant progressed_at_;
  TimerId watchdog_ = kNoTimer;  // set during a run, unless that is stalled
  WaitPoint waiting_;
};

void JobRunner::wake_at(Instant at) {
  if (at < woken_for_) waiting_.wake();
  woken_for_ = std::min(woken_for_, at);
}

// Waits at least once, so that a job that is always due lets other tasks run. Rest delays no requested run.
Task<bool> JobRunner::wait_until_due() {
  Rest& rest = env_.loop().rest();
  RoutineTimer timer(env_.clock(), rest, [this] { waiting_.wake(); });
  do {
    const Instant at = std::min(due_, woken_for_);
    if (at != kWhenWoken) timer.set(at, std::min(rest.tick_from(at), woken_for_));
    const bool woken = co_await waiting_.wait();
    if (!woken || scheduler_.tasks_.cancelled()) co_return false;
  } while (env_.now() < std::min(due_, woken_for_));
  co_return true;
}

Task<void> JobRunner::run() {
  while (true) {
    const bool is_due = co_await wait_until_due();
    if (!is_due) break;
    const bool was_woken = std::exchange(woken_for_, kWhenWoken) != kWhenWoken;
    if (!runs_here()) {
      co_await resign();
      continue;
    }
    has_run_ = true;
    const JobRun ended = co_await run_watched();
    if (scheduler_.tasks_.cancelled()) break;
    finish(ended, was_woken || woken_for_ != kWhenWoken);
  }
  co_await resign();
}

Task<JobRun> JobRunner::run_watched() {
  CHECK_MSG(watchdog_ == kNoTimer && !report().stalled, "the watchdog has outlived the previous run");
  progressed_at_ = env_.now();
  check_progress();
  JobRun ended = co_await job_.run_once();
  if (watchdog_ != kNoTimer) env_.clock().cancel(std::exchange(watchdog_, kNoTimer));
  set_stalled(false);
  co_return ended;
}

void JobRunner::check_progress() {
  const Instant limit = progressed_at_ + job_.stalled_after;
  const bool stalled = env_.now() >= limit;
  watchdog_ = stalled ? kNoTimer : env_.clock().call_at(limit, [this] { check_progress(); });
  set_stalled(stalled);
}

void JobRunner::note_progress() {
  progressed_at_ = env_.now();
  if (report().stalled) check_progress();
}

void JobRunner::set_stalled(bool stalled) {
  if (stalled == report().stalled) return;
  health_.set_stalled(stalled);
  if (scheduler_.on_report) scheduler_.on_report(report());
}

void JobRunner::finish(const JobRun& ended, bool was_woken) {
  if (ended.status) health_.record(*ended.status);
  if (ended.status && scheduler_.on_report) scheduler_.on_report(report());
  if (idle_ && !was_woken && report().failures == 0 && ended.next != kWhenWoken) {
    scheduler_.missed_wakeups_.add();
    env_.log().warn("jobs", "a background job has found work that did not wake it", Field("job", job_.name));
  }
  const bool failed = ended.status && !ended.status->ok();
  due_ = ended.next.value_or(kWhenWoken);
  if (failed && due_ == kWhenWoken)
    due_ =
        env_.now() + std::max(job_.delay, std::min(health_.failed_for() / kBackoffDivisor, JobScheduler::kBackoffMax));
  idle_ = due_ == kWhenWoken && sections_.any();
  if (idle_) due_ = env_.now() + JobScheduler::kFallbackEvery;
}

Task<void> JobRunner::resign() {
  due_ = kWhenWoken;
  health_.forget_failures();
  if (std::exchange(has_run_, false) && job_.resign) co_await job_.resign();
}

void JobHandle::wake(Duration within) const {
  if (runner_) runner_->wake(within);
}

void JobHandle::note_progress() const {
  if (runner_) runner_->note_progress();
}

JobScheduler::JobScheduler(Env& env, Metrics& metrics)
    : env_(env),
      metrics_(metrics),
      missed_wakeups_(metrics.counter("vortex_job_missed_wakeups_total",
                                      "Times that a background job found work late, because nothing woke it")),
      tasks_(env.loop()) {}

JobScheduler::~JobScheduler() = default;

JobHandle JobScheduler::start(Job job) {
  CHECK(job.delay > Duration(0));
  CHECK_MSG(job.stalled_after > Duration(0), "every run would be reported as stalled");
  for (const auto& other : runners_) CHECK(other->report().name != job.name);
  JobRunner& runner = *runners_.emplace_back(std::make_unique<JobRunner>(*this, std::move(job)));
  watched_ |= runner.sections();
  if (on_report) on_report(runner.report());
  tasks_.spawn(runner.run());
  return JobHandle(&runner);
}

void JobScheduler::leadership_changed(dht::PartitionNumber partition, bool leads) {
  if (leads) led_.insert(partition);
  if (!leads && led_.erase(partition) == 0) return;
  for (const auto& runner : runners_)
    if (runner->follows_leadership()) runner->wake_for(partition);
}

void JobScheduler::records_changed(dht::PartitionNumber partition, dht::SectionSet sections) {
  if ((sections & watched_).none() || !led_.contains(partition)) return;
  for (const auto& runner : runners_)
    if ((sections & runner->sections()).any()) runner->wake_for(partition);
}

std::vector<net::JobReport> JobScheduler::reports(const NodeId& self) const {
  std::vector<net::JobReport> all;
  for (const auto& runner : runners_)
    if (runner->runs_here() || runner->report().stalled) all.push_back(runner->report());
  for (const auto& [name, report] : other_threads_) all.push_back(report);
  for (net::JobReport& report : all) report.node = self;
  return all;
}

std::vector<net::Problem> JobScheduler::problems() const {
  std::vector<net::Problem> all;
  for (const net::JobReport& job : reports(NodeId())) {
    if (job.stalled)
      all.push_back({"the background job " + job.name + " makes no progress",
                     "read the logs of the nodes that 'vortex jobs' names; restart a node if its log shows no cause"});
    else if (job.failing)
      all.push_back({"the background job " + job.name + " keeps failing: " + job.error,
                     "remove that cause on the nodes that 'vortex jobs' names; the job is retried automatically"});
  }
  return all;
}

}  // namespace vnetfs::node
