// When a single server doubts its clock, and when it believes it again.
#include "node/server/admin/clock_leaps.h"

#include "tests/sim/drive.h"
#include "tests/sim/world.h"
#include "tests/unit/test.h"

namespace vnetfs {

TEST_CASE("a leap of the clock is doubted until it is taken back, or the node has run for a day") {
  using std::chrono::hours;
  constexpr Duration kWeek = hours(24 * 7);
  sim::World world(1);
  sim::Machine& machine = world.add_machine();
  node::ClockLeaps leaps(machine.env(), "/clock", nullptr);
  WallTime now = machine.env().clock().wall_now();
  auto doubt_after = [&](Duration step) { return leaps.observe(now += step); };
  auto doubt_after_running = [&](Duration time) {
    constexpr Duration kStep = std::chrono::minutes(10);
    for (; time > Duration(0); time -= kStep) {
      world.run_for(kStep);
      doubt_after(kStep);
    }
    return doubt_after(Duration(0));
  };
  EXPECT(doubt_after(kWeek) == Duration(0));
  EXPECT(doubt_after(hours(20)) == Duration(0));
  EXPECT(doubt_after(kWeek) == kWeek);
  for (int night = 0; night < 3; ++night) EXPECT(doubt_after(hours(13)) == kWeek);
  EXPECT(doubt_after(hours(1) - kWeek) == Duration(0));

  EXPECT(doubt_after(kWeek) == kWeek);
  EXPECT(doubt_after_running(hours(18)) == kWeek);
  EXPECT(doubt_after(50 * kWeek) == 51 * kWeek);
  EXPECT(doubt_after_running(hours(18)) == 50 * kWeek);
  EXPECT(doubt_after_running(hours(24)) == Duration(0));
}

namespace {

Task<Status> observe_and_save(Env& env, node::ClockLeaps* leaps) {
  leaps->observe(env.clock().wall_now());
  co_await leaps->save();
  co_return Status();
}

}  // namespace

TEST_CASE("a node at rest saves its time four times a day") {
  constexpr Duration kStep = std::chrono::minutes(10);
  for (const bool resting : {false, true}) {
    sim::World world(1);
    sim::Machine& machine = world.add_machine();
    node::ClockLeaps leaps(machine.env(), "/clock", nullptr);
    if (resting) machine.env().loop().rest().allow(machine.env().now());
    int saves = 0;
    for (Duration time{0}; time < std::chrono::hours(24); time += kStep) {
      const std::uint64_t before = machine.drive().accesses();
      EXPECT(world.run(machine, observe_and_save, &leaps).ok());
      saves += machine.drive().accesses() > before;
      world.run_for(kStep);
    }
    EXPECT_EQ(saves, resting ? 4 : 48);
  }
}

}  // namespace vnetfs
