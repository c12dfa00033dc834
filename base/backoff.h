// The deadline of an operation, and the pauses between its attempts.
#pragma once

#include "base/env.h"

namespace vnetfs {

class Backoff {
 public:
  // The pauses double from `first` up to `max`.
  Backoff(Env& env, Duration timeout, Duration first, Duration max)
      : env_(env), deadline_(env.now() + timeout), pause_(first), max_(max) {}

  Instant deadline() const { return deadline_; }
  bool expired() const { return env_.now() >= deadline_; }
  // The timeout for the next step. It is positive also after the deadline.
  Duration left() const { return std::max(deadline_ - env_.now(), Duration(1)); }

  // Sleeps for a random half to all of the next pause, so that competing callers do not meet again. Fails only with
  // `cancelled`.
  Task<Status> pause();

 private:
  Env& env_;
  const Instant deadline_;
  Duration pause_;
  const Duration max_;
};

}  // namespace vnetfs
