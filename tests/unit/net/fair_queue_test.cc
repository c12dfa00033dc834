#include "net/fair_queue.h"

#include "base/bounded_tasks.h"
#include "base/loop_scheduler.h"
#include "base/semaphore.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"

namespace vnetfs::net {
namespace {

struct QueuedLoad {
  std::string tenant;
  std::size_t clients = 0;
  Duration takes = milliseconds(10);
  std::string user;
  std::uint64_t done = 0;
};

Task<Status> send_through(Env& env, FairQueue& queue, Semaphore& workers, QueuedLoad& load, Instant until) {
  while (env.now() < until) {
    CO_ASSIGN_OR_RETURN(const FairQueue::Turn turn, co_await queue.enter(load.tenant, load.user));
    CO_ASSIGN_OR_RETURN(const Permit worker, co_await workers.acquire(1));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, load.takes));
    ++load.done;
  }
  co_return Status();
}

// For ten seconds, in which each worker serves 1,000 usual requests.
std::vector<QueuedLoad> served_by(std::size_t workers, std::vector<QueuedLoad> loads) {
  auto run = [](Env& env, std::size_t count, std::vector<QueuedLoad>* all) -> Task<Status> {
    FairQueue queue(env);
    Semaphore server(env.loop(), count);
    BoundedTasks tasks(env.loop(), 1000);
    const Instant until = env.now() + seconds(10);
    for (QueuedLoad& load : *all)
      for (std::size_t i = 0; i < load.clients; ++i)
        co_await tasks.start(send_through(env, queue, server, load, until));
    co_return co_await tasks.join();
  };
  sim::World world(1);
  REQUIRE(world.run(world.add_machine(), run, workers, &loads).ok());
  return loads;
}

// For five seconds. A commit takes longer beside others, though more of them complete.
Task<Status> commit_through(Env& env, FairQueue* queue, std::string tenant, Duration pause, int* running, int* done) {
  for (const Instant until = env.now() + seconds(5); env.now() < until; ++*done) {
    CO_RETURN_IF_ERROR(co_await sleep_for(env, pause));
    CO_ASSIGN_OR_RETURN(const FairQueue::Turn turn, co_await queue->enter(tenant));
    const LoopCharge competes(env.loop(), LoopClient{});
    const Duration takes = milliseconds(10 + ++*running);
    CO_RETURN_IF_ERROR(co_await sleep_for(env, takes));
    --*running;
  }
  co_return Status();
}

TEST_CASE("a tenant that floods a server leaves half of it to another, and to clients of no tenant") {
  for (const char* other : {"modest", ""}) {
    const auto loads = served_by(4, {{"greedy", 200}, {other, 8}});
    EXPECT(loads[1].done > 2000);
    EXPECT(loads[0].done > 1000);
  }
}

TEST_CASE("a tenant uses the capacity that others leave") {
  EXPECT(served_by(32, {{"greedy", 200}})[0].done > 31'000);
  const auto loads = served_by(32, {{"greedy", 200}, {"modest", 1}});
  EXPECT(loads[0].done > 20'000);
  EXPECT(loads[1].done > 500);
}

TEST_CASE("a tenant with an occasional request does not hold back a busy one") {
  auto run = [](Env& env) -> Task<int> {
    FairQueue queue(env);
    BoundedTasks tasks(env.loop(), 100);
    int running = 0, done = 0, of_other = 0;
    co_await tasks.start(commit_through(env, &queue, "occasional", milliseconds(200), &running, &of_other));
    for (int i = 0; i < 16; ++i)
      co_await tasks.start(commit_through(env, &queue, "busy", Duration(1), &running, &done));
    const Status ended = co_await tasks.join();
    co_return ended.ok() ? done : 0;
  };
  sim::World world(1);
  EXPECT(world.run(world.add_machine(), run) > 2400);  // alone 3,077
}

TEST_CASE("a tenant does not yield to one that has used up its processor time") {
  struct LongSteps final : StepTimer {
    void start() override {}
    Duration stop() override { return milliseconds(20); }
  };
  auto compute = [](Env& env, FairQueue* queue, Instant until) -> Task<Status> {
    while (env.now() < until) {
      CO_ASSIGN_OR_RETURN(const FairQueue::Turn turn, co_await queue->enter("expensive"));
      const LoopCharge charge(env.loop(), LoopClient{"expensive", ""});
      CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(10)));
    }
    co_return Status();
  };
  auto run = [](Env& env, decltype(compute) other) -> Task<int> {
    const LoopScheduler scheduler(env.loop(), env.clock(), std::make_unique<LongSteps>());
    FairQueue queue(env);
    BoundedTasks tasks(env.loop(), 100);
    const Instant until = env.now() + seconds(5);
    int running = 0, done = 0;
    co_await tasks.start(other(env, &queue, until));
    for (int i = 0; i < 16; ++i)
      co_await tasks.start(commit_through(env, &queue, "busy", Duration(1), &running, &done));
    const Status ended = co_await tasks.join();
    co_return ended.ok() ? done : 0;
  };
  sim::World world(1);
  EXPECT(world.run(world.add_machine(), run, compute) > 2900);  // alone 3,077
}

TEST_CASE("a user that floods a server leaves half of its tenant's share to another user") {
  const auto loads = served_by(4, {{"other", 8}, {"one", 500, milliseconds(10), "greedy"}, {"one", 8}});
  EXPECT(loads[2].done > 400);
}

TEST_CASE("requests that wait for long do not block their tenant") {
  const auto loads = served_by(32, {{"other", 1}, {"one", 8, seconds(10)}, {"one", 1}});
  EXPECT(loads[2].done > 900);
}

}  // namespace
}  // namespace vnetfs::net
