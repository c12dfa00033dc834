#include "base/rest.h"

#include <optional>
#include <utility>
#include <vector>

#include "tests/unit/test.h"

using namespace vnetfs;

namespace {

// A loop whose rest is allowed from time zero on, with one routine timer.
struct RestingLoop : Clock {
  RestingLoop() { rest.allow(time); }

  Instant now() const override { return time; }
  WallTime wall_now() const override { return WallTime(); }
  TimerId call_at(Instant at, std::move_only_function<void()> action) override {
    pending = {std::max(at, time), std::move(action)};
    return kNoTimer + 1;
  }
  void cancel(TimerId) override { pending.reset(); }

  Instant at(int second) const { return origin + seconds(second); }
  void run_until(int second) {
    if (pending && pending->first <= at(second)) {
      time = pending->first;
      std::exchange(pending, std::nullopt)->second();
    }
    time = at(second);
  }

  const Instant origin{milliseconds(1'000'123)};
  Instant time = origin;
  std::optional<std::pair<Instant, std::move_only_function<void()>>> pending;
  std::vector<Instant> expired;
  Rest rest;
  RoutineTimer timer{*this, rest, [this] { expired.push_back(time); }};
};

}  // namespace

DOCTEST_TEST_CASE_FIXTURE(RestingLoop, "rest: a timer that is set before the rest expires on time") {
  run_until(9);
  timer.set(at(13));
  run_until(30);
  EXPECT(expired == std::vector{at(13)});
}

DOCTEST_TEST_CASE_FIXTURE(RestingLoop, "rest: a timer that is set at rest waits for the next tick") {
  run_until(11);
  timer.set(at(13));
  run_until(30);
  EXPECT(expired == std::vector{at(18)});
}

DOCTEST_TEST_CASE_FIXTURE(RestingLoop, "rest: a timer that is due already does not wait") {
  run_until(13);
  timer.set(at(13));
  run_until(30);
  EXPECT(expired == std::vector{at(13)});
}

DOCTEST_TEST_CASE_FIXTURE(RestingLoop, "rest: its end gives a timer its own time back") {
  run_until(11);
  timer.set(at(14));
  int woken = 12, expected = 14;
  SUBCASE("before that time") {}
  SUBCASE("after it") { woken = expected = 16; }
  run_until(woken);
  rest.not_before(time + kRestAfter);
  run_until(30);
  EXPECT(expired == std::vector{at(expected)});
}

DOCTEST_TEST_CASE_FIXTURE(RestingLoop, "rest: its end does not revive a cancelled timer") {
  run_until(11);
  timer.set(at(14));
  timer.cancel();
  rest.not_before(time + kRestAfter);
  run_until(30);
  EXPECT(expired.empty());
}
