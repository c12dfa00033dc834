// A clock that only advances when the test moves it.
#pragma once

#include <functional>

#include "base/clock.h"

namespace vnetfs {

struct ManualClock final : Clock {
  Instant time{seconds(1000)};
  WallTime wall{seconds(1'769'860'800)};  // 2026-01-31T12:00:00Z

  Instant now() const override { return time; }
  WallTime wall_now() const override { return wall; }
  TimerId call_at(Instant, std::move_only_function<void()>) override { return kNoTimer; }
  void cancel(TimerId) override {}
  void move(Duration by) {
    time += by;
    wall += by;
  }
};

}  // namespace vnetfs
