// Env: clock, network, disk, randomness and threads behind one interface. Everything that could make two runs differ
// comes through it, so that the simulator can replace it; code below tools/ never calls the system directly.
// Implementations: base/real/ and tests/sim/.
#pragma once

#include "base/clock.h"
#include "base/disk.h"
#include "base/loop.h"
#include "base/network.h"
#include "base/pool.h"
#include "base/random.h"

namespace vnetfs {

class Log;
class Metrics;

// One Env per node or client; it belongs to that node's loop thread.
class Env {
 public:
  virtual ~Env() = default;
  virtual Loop& loop() = 0;
  virtual Clock& clock() = 0;
  virtual Network& network() = 0;
  virtual Disk& disk() = 0;
  virtual Random& random() = 0;
  virtual Pool& pool() = 0;
  virtual Log& log() = 0;
  virtual Metrics& metrics() = 0;

  // Fault injection: true if the code should take a rare branch here. Always false in production; in simulation the
  // seed decides for each call site whether it is active in this run, and how often.
  virtual bool buggify(const char* site) = 0;

  // Ends the process because its state can no longer be trusted, for example after a failed sync. In production it
  // exits immediately, without cleanup. In simulation the machine crashes, the call returns, and all later operations
  // fail.
  virtual void fail_stop(std::string_view reason) = 0;

  Instant now() { return clock().now(); }
  // See rest.h. Call stay_awake() when there is work, or something is amiss.
  bool resting() { return now() >= loop().rest().begins(); }
  void stay_awake(Duration time = kRestAfter) { loop().rest().not_before(now() + time); }
};

// All return `cancelled` as soon as the task is cancelled.
Task<Status> sleep_until(Env& env, Instant at);
Task<Status> sleep_for(Env& env, Duration duration);
// Between the rounds of a periodic task. While the loop rests, the pause lasts until a multiple of `step_at_rest`.
Task<Status> routine_pause(Env& env, Duration period, Duration step_at_rest = kRestTick);

}  // namespace vnetfs
