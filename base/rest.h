// The rest of an event loop that has had no work for a while. Its routine timers then expire together, and rarely. See
// docs/design/rest.md.
#pragma once

#include <functional>
#include <list>

#include "base/clock.h"

namespace vnetfs {

inline constexpr Duration kRestAfter = seconds(10), kRestTick = seconds(6);

class RoutineTimer;

class Rest {
 public:
  // A loop never rests before this call.
  void allow(Instant now) {
    phase_ = now.time_since_epoch();
    begins_ = now + kRestAfter;
  }
  Instant begins() const { return begins_; }
  // Ends the rest, or puts it off.
  void not_before(Instant until);
  // The first multiple of `step` from `at` on. Loops count from different origins, so that they do not all wake at
  // once.
  Instant tick_from(Instant at, Duration step = kRestTick) const { return rounded_up(at - phase_, step) + phase_; }

 private:
  friend class RoutineTimer;
  Instant begins_ = Instant::max();
  Duration phase_{0};
  std::list<RoutineTimer*> postponed_;
};

// A timer for work that can wait while nothing happens.
class RoutineTimer {
 public:
  RoutineTimer(Clock& clock, Rest& rest, std::move_only_function<void()> action)
      : clock_(clock), rest_(rest), action_(std::move(action)) {}
  ~RoutineTimer() { cancel(); }
  RoutineTimer(const RoutineTimer&) = delete;
  RoutineTimer& operator=(const RoutineTimer&) = delete;

  // Replaces the time. If the loop rests and `at` has not come, the timer waits until `latest` or the end of the rest.
  void set(Instant at, Instant latest);
  void set(Instant at) { set(at, rest_.tick_from(at)); }
  void cancel();
  bool expires_by(Instant at) const { return timer_ != kNoTimer && at_ <= at; }

 private:
  friend class Rest;

  Clock& clock_;
  Rest& rest_;
  std::move_only_function<void()> action_;
  TimerId timer_ = kNoTimer;
  Instant at_;
  bool postponed_ = false;
};

}  // namespace vnetfs
