#include "base/bounded_tasks.h"

#include "base/event.h"
#include "tests/unit/base/loop_world.h"
#include "tests/unit/test.h"

using namespace vnetfs;

namespace {

// Ten iterations, three at once. Each ends with the next step().
struct BoundedLoop {
  explicit BoundedLoop(int fails) : failing(fails) {
    group.spawn(run());
    world.run();
  }
  void step() {
    stepped.notify_all();
    world.run();
  }
  Task<Status> iteration() {
    const int number = ++started;
    const bool woken = co_await stepped.wait();
    if (!woken) co_return Code::cancelled;
    co_return number == failing ? Code::damaged : Status();
  }
  Task<void> run() {
    BoundedTasks tasks(world.loop, 3);
    for (int i = 0; i < 10; ++i) co_await tasks.start(iteration());
    result = co_await tasks.join();
  }

  const int failing;
  int started = 0;
  Status result = Code::busy;
  LoopWorld world;
  Event stepped{world.loop};
  TaskGroup group{world.loop};
};

}  // namespace

TEST_CASE("bounded tasks run a limited number at once") {
  BoundedLoop loop(0);
  for (int started : {3, 6, 9, 10}) {
    EXPECT_EQ(loop.started, started);
    EXPECT(loop.result.is(Code::busy));
    loop.step();
  }
  EXPECT(loop.result.ok());
}

TEST_CASE("no bounded task starts after one has failed") {
  BoundedLoop loop(4);
  loop.step();
  loop.step();
  EXPECT_EQ(loop.started, 6);
  EXPECT(loop.result.is(Code::damaged));
}

TEST_CASE("bounded tasks are cancelled with their caller") {
  BoundedLoop loop(0);
  loop.group.cancel();
  loop.world.run();
  EXPECT_EQ(loop.started, 3);
  EXPECT(loop.result.is(Code::cancelled));
}
