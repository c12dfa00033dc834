// A rate limiter: for background copies, handshakes, retries.
#pragma once

#include "base/env.h"
#include "base/semaphore.h"

namespace vnetfs {

// A token bucket: `rate` units per second on average, up to `burst` at once. Strictly FIFO.
class TokenBucket {
 public:
  static constexpr double kUnlimited = 0;

  TokenBucket(Env& env, double rate, double burst);

  // A request for more than `burst` is granted too, at the expense of later ones. Fails only with `cancelled`.
  Task<Status> take(double units);
  // Returns false instead of waiting.
  bool try_take(double units);
  // Takes effect immediately, also for waiting tasks.
  void set_rate(double rate, double burst);
  double rate() const { return rate_; }

 private:
  void refill();
  bool enough(double units) const;

  Env& env_;
  double rate_, burst_;
  double tokens_;  // below zero after more than `burst` was granted at once
  Instant filled_at_;
  Semaphore mutex_;  // a mutex, held by the first in the queue
  WaitPoint first_;
};

}  // namespace vnetfs
