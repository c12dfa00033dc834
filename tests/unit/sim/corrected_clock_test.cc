#include "base/corrected_clock.h"

#include "tests/sim/world.h"
#include "tests/unit/test.h"

namespace vnetfs {

TEST_CASE("a node's clock follows its machine only as far as the others agree") {
  constexpr Duration kYearAhead = std::chrono::hours(24 * 365);
  sim::World world(1);
  sim::Machine& machine = world.add_machine();
  CorrectedClock clock(machine.env().clock());
  const WallTime right = clock.wall_now();
  const Duration origin = clock.origin_of(right);
  clock.confine(origin, origin);
  machine.jump_wall_clock(seconds(5));
  EXPECT(clock.wall_now() == right + seconds(5));
  machine.jump_wall_clock(kYearAhead - seconds(5));
  EXPECT(clock.wall_now() == right);
  EXPECT(clock.error() == kYearAhead);
  // One of three machines is down, so the majority includes this one.
  clock.confine(origin, origin + kYearAhead);
  EXPECT(clock.wall_now() == right);
  CorrectedClock restarted(machine.env().clock());
  EXPECT(restarted.wall_at_least() < right);
  restarted.confine(origin, origin + kYearAhead);
  EXPECT(restarted.wall_at_least() == right);
  clock.confine(origin + kYearAhead, origin + kYearAhead);
  EXPECT(clock.wall_now() == right + kYearAhead);
}

}  // namespace vnetfs
