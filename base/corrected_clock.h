// The clock by which a node works: that of its machine, unless the other machines say that it is far off. Otherwise one
// wrong clock would end access keys, file handles and the lives of objects.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>

#include "base/delegating_env.h"

namespace vnetfs {

// An origin is the wall time at which the monotonic clock was zero.
class CorrectedClock final : public Clock {
 public:
  static constexpr Duration kErrorTolerated = std::chrono::minutes(10);

  // `machine` must outlive it.
  explicit CorrectedClock(Clock& machine) : machine_(machine) {}
  Instant now() const override { return machine_.now(); }
  WallTime wall_now() const override {
    const WallTime own = machine_.wall_now();
    const Duration ahead = error_of(own);
    return std::chrono::abs(ahead) < kErrorTolerated ? own : own - ahead;
  }
  TimerId call_at(Instant at, std::move_only_function<void()> action) override {
    return machine_.call_at(at, std::move(action));
  }
  void cancel(TimerId timer) override { machine_.cancel(timer); }
  ProcessorTime processor_time() const override { return machine_.processor_time(); }
  WallTime wall_at_least() const override {
    return origin_ ? std::min(wall_now(), WallTime(earliest_ + now().time_since_epoch())) : WallTime();
  }

  WallTime machine_time() const { return machine_.wall_now(); }
  // How far the machine is ahead.
  Duration error() const { return error_of(machine_time()); }
  Duration origin_of(WallTime time) const { return time.time_since_epoch() - now().time_since_epoch(); }
  // A majority puts the origin between these. They are far apart if it needs a wrong clock, so what was known stays.
  void confine(Duration earliest, Duration latest) {
    origin_ = std::clamp(origin_.value_or(origin_of(machine_time())), earliest, latest);
    earliest_ = earliest;
  }

 private:
  Duration error_of(WallTime own) const { return origin_ ? origin_of(own) - *origin_ : Duration(0); }

  Clock& machine_;
  std::optional<Duration> origin_;
  Duration earliest_{};
};

class CorrectedEnv final : public DelegatingEnv {
 public:
  explicit CorrectedEnv(Env& machine) : DelegatingEnv(machine), clock_(machine.clock()) {}
  CorrectedClock& clock() override { return clock_; }

 private:
  CorrectedClock clock_;
};

}  // namespace vnetfs
