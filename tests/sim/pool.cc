#include "tests/sim/pool.h"

#include <algorithm>
#include <vector>

#include "tests/sim/process.h"
#include "tests/sim/world.h"

namespace vnetfs::sim {

namespace {
constexpr std::uint64_t kStartDelayMax = 20;  // microseconds
}

// Fires twice: when its work starts, in order of submission, and when it completes, in any order.
struct SimPool::Job final : ScheduledEvent {
  Job(SimPool& p, std::move_only_function<void()> w, std::move_only_function<void()> d)
      : pool(p), work(std::move(w)), done(std::move(d)) {}
  void fire() override {
    if (pool.process_.machine().paused()) {
      due = true;
    } else if (work) {
      start();
    } else {
      pool.finish(*this);
    }
  }
  void start() {
    World& world = pool.process_.world();
    auto started = std::exchange(work, {});
    world.call_in(pool.process_, started);
    world.event_queue().arm(*this, world.now() + world.options().pool_delay.sample(pool.process_.machine().dice()));
  }

  SimPool& pool;
  std::move_only_function<void()> work, done;
  std::list<Job>::iterator place;
  bool due = false;  // the timer expired while the process was paused
};

SimPool::SimPool(Process& process) : Pool(process.loop()), process_(process) {}
SimPool::~SimPool() = default;

bool SimPool::stitches_hashes() const { return (process_.world().seed() + process_.machine().number()) % 3 != 0; }

void SimPool::submit(std::move_only_function<void()> work, std::move_only_function<void()> done) {
  if (process_.dead()) {
    end_in_queue(std::move(work), std::move(done));
    return;
  }
  jobs_.emplace_back(*this, std::move(work), std::move(done));
  Job& job = jobs_.back();
  job.place = std::prev(jobs_.end());
  World& world = process_.world();
  last_start_ = std::max(last_start_, world.now() + microseconds(process_.machine().dice().below(kStartDelayMax)));
  world.event_queue().arm(job, last_start_);
}

void SimPool::finish(Job& job) {
  process_.world().note(EventKind::pool, &process_.machine());
  auto done = std::move(job.done);
  jobs_.erase(job.place);
  process_.world().call_in(process_, done);
  process_.touch();
}

void SimPool::resume() {
  std::vector<Job*> due;
  for (Job& job : jobs_)
    if (std::exchange(job.due, false)) due.push_back(&job);
  for (Job* job : due) job->fire();
}

void SimPool::disconnect() {
  for (Job& job : jobs_) end_in_queue(std::move(job.work), std::move(job.done));
  jobs_.clear();
}

void SimPool::end_in_queue(std::move_only_function<void()> work, std::move_only_function<void()> done) {
  asio::post(loop_.context(), [w = std::move(work), d = std::move(done)]() mutable {
    if (w) w();
    d();
  });
}

}  // namespace vnetfs::sim
