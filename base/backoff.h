// The deadline of an operation, and the pauses between its attempts.
#pragma once

#include "base/env.h"

namespace vnetfs {

class Backoff {
 public:
  // The pauses double from `first` up to `max`.
  Backoff(Env& env, Instant deadline, Duration first, Duration max)
      : env_(env), deadline_(deadline), first_(first), max_(max), pause_(first) {}

  Instant deadline() const { return deadline_; }
  bool expired() const { return env_.now() >= deadline_; }
  // The timeout for the next step. It is positive also after the deadline.
  Duration left() const { return std::max(deadline_ - env_.now(), Duration(1)); }

  // Sleeps for a random half to all of the next pause, so that competing callers do not meet again; at least as long as
  // a peer has asked for, and at most until the deadline. Fails only with `cancelled`.
  Task<Status> pause(std::uint32_t retry_after_ms = 0);
  // The same, but `timed_out` if the deadline has passed already.
  Task<Status> wait(std::uint32_t retry_after_ms = 0);
  // After progress.
  void reset() { pause_ = first_; }

 private:
  Env& env_;
  const Instant deadline_;
  const Duration first_, max_;
  Duration pause_;
};

}  // namespace vnetfs
