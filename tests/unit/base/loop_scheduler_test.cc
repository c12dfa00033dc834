#include "base/loop_scheduler.h"

#include "base/deadline.h"
#include "base/processor_shares.h"
#include "base/yield.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"

namespace vnetfs {
namespace {

// Steps take no virtual time, so they declare what they have used.
struct DeclaredSteps final : StepTimer {
  explicit DeclaredSteps(Duration& declared) : used(declared) {}
  void start() override { used = Duration(0); }
  Duration stop() override { return used; }
  Duration& used;
};

struct LoopLoad {
  LoopClient client;
  int requests = 1;
  Duration step = std::chrono::microseconds(20);
  Duration waits{0};  // between steps
  Duration got{0};
};

struct SharedLoop {
  std::vector<LoopLoad> loads;
  Duration declared{0}, left = milliseconds(500);

  Task<Status> take_steps(Env& env, LoopLoad& load) {
    while (true) {
      if (load.waits > Duration(0)) CO_RETURN_IF_ERROR(co_await sleep_for(env, load.waits));
      co_await yield(env.loop());
      if (left <= Duration(0)) co_return Status();
      declared += load.step;
      load.got += load.step;
      left -= load.step;
    }
  }
  // The steps are those of a child task.
  Task<void> request(Env& env, LoopLoad& load) {
    const LoopCharge charge(env.loop(), load.client);
    const Status done = co_await with_timeout<void>(env, seconds(100), take_steps(env, load));
    EXPECT(done.ok());
  }
  Task<Duration> serve(Env& env) {
    const LoopScheduler scheduler(env.loop(), env.clock(), std::make_unique<DeclaredSteps>(declared));
    const Instant begun = env.now();
    TaskGroup tasks(env.loop());
    for (LoopLoad& load : loads)
      for (int i = 0; i < load.requests; ++i) tasks.spawn(request(env, load));
    co_await tasks.join();
    co_return env.now() - begun;
  }
  // Returns for how long the loop was idle.
  Duration run() {
    sim::World world(1);
    return world.run(world.add_machine(), [this](Env& env) { return serve(env); });
  }
};

TEST_CASE("parties share a loop equally, and so do their users, whatever they send") {
  SharedLoop loop{{{{"a", "greedy"}, 1000, std::chrono::microseconds(100)}, {{"a", "modest"}, 50}, {{"b", ""}, 50}}};
  loop.run();
  EXPECT(loop.loads[0].got > milliseconds(100));
  EXPECT(loop.loads[1].got > milliseconds(100));
  EXPECT(loop.loads[2].got > milliseconds(200));
}

TEST_CASE("long steps make a party pause only as far as others need the loop") {
  const LoopLoad expensive{{"a", ""}, 100, milliseconds(10), milliseconds(100)};
  auto beside = [&expensive](Duration interval) {
    return SharedLoop{{{{"b", ""}, 1, Duration(1), interval}, expensive}}.run();
  };
  EXPECT(SharedLoop{{expensive}}.run() == 2 * expensive.waits);
  EXPECT(beside(milliseconds(50)) < milliseconds(500));
  EXPECT(beside(std::chrono::microseconds(500)) > seconds(5));
}

// Beside commits of administrators. Returns the pause that the next call of the payer is told.
Task<Duration> read_for_other_node(Env& env, int steps) {
  constexpr LoopPayer kPayer = 7;
  Duration declared{0};
  const LoopScheduler scheduler(env.loop(), env.clock(), std::make_unique<DeclaredSteps>(declared));
  const Instant begun = env.now();
  {
    const LoopCharge charge(env.loop(), kPayer);
    for (int step = 0; step < steps; ++step) {
      for (int commit = 0; commit < 100; ++commit) RemoteStep(env.loop(), 0).end_commit();
      declared += std::chrono::microseconds(100);
      co_await yield(env.loop());
    }
  }
  EXPECT(env.now() == begun);
  co_return RemoteStep(env.loop(), kPayer).end(RemoteStep::Effect::reads);
}

TEST_CASE("a long read for another node never waits, but its payer pauses, however short its steps are") {
  auto pause_after = [](int steps) {
    sim::World world(1);
    return world.run(world.add_machine(), [steps](Env& env) { return read_for_other_node(env, steps); });
  };
  EXPECT(pause_after(1) == Duration(0));
  EXPECT(pause_after(200) > milliseconds(100));
}

// For ten seconds, while processors are scarce and administrators keep another loop busy.
Task<int> requests_on_busy_machine(Env& env, int steps, Duration each, int trifles) {
  struct Client {
    Env& env;
    ProcessorShares processors{2, [] { return ThreadTimes{milliseconds(20), milliseconds(20)}; }};
    Duration declared{0};
    int requests = 0;

    Task<void> send(int count, Duration time, int cheap) {
      for (const Instant until = env.now() + seconds(10); env.now() < until; ++requests) {
        const LoopCharge charge(env.loop(), LoopClient{"a", ""});
        for (int step = 0; step < count; ++step) {
          processors.count_uncharged(100, env.now());
          const Duration used = requests % (cheap + 1) == 0 ? time : std::chrono::microseconds(100);
          declared += used;
          const Status slept = co_await sleep_for(env, used);
          if (!slept.ok()) co_return;
        }
      }
    }
  } client{env};
  const LoopScheduler scheduler(env.loop(), env.clock(), std::make_unique<DeclaredSteps>(client.declared),
                                &client.processors);
  TaskGroup tasks(env.loop());
  tasks.spawn(client.send(steps, each, trifles));
  co_await tasks.join();
  co_return client.requests;
}

// `trifles`: so many requests with short steps follow each one.
int requests_of(int steps, Duration each, int trifles = 0) {
  sim::World world(1);
  return world.run(world.add_machine(), [=](Env& env) { return requests_on_busy_machine(env, steps, each, trifles); });
}

TEST_CASE("a request that costs half as much again as an ordinary one is expensive as a whole") {
  EXPECT(requests_of(6, std::chrono::microseconds(100)) > 10'000);
  EXPECT(requests_of(12, std::chrono::microseconds(100)) < 500);  // 400 take what a party always gets
}

TEST_CASE("a request is expensive if it computes in one step what an ordinary one does in all") {
  EXPECT(requests_of(1, std::chrono::microseconds(600)) < 1300);  // 1,000 take what a party always gets
}

TEST_CASE("occasional long steps do not make a party expensive") {
  EXPECT(requests_of(1, std::chrono::microseconds(600), 10) > 65'000);  // 68,750 without a pause
}

TEST_CASE("administrators never pause") {
  SharedLoop loop{{{{"b", ""}}, {LoopClient(), 1, milliseconds(10)}}};
  EXPECT(loop.run() == Duration(0));
  EXPECT(loop.loads[1].got > milliseconds(450));
}

}  // namespace
}  // namespace vnetfs
