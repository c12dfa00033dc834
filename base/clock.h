// Clock and timers of an event loop.
#pragma once

#include <cstdint>
#include <functional>

#include "base/time.h"

namespace vnetfs {

using TimerId = std::uint64_t;
inline constexpr TimerId kNoTimer = 0;

// What the scheduler has given a thread since it began.
struct ProcessorTime {
  Duration running{0};
  Duration waiting{0};  // ready to run, but without a processor
};

class Clock {
 public:
  virtual ~Clock() = default;
  virtual Instant now() const = 0;
  virtual WallTime wall_now() const = 0;

  // Calls `action` on the loop thread, not before `at` and never inside this call.
  virtual TimerId call_at(Instant at, std::move_only_function<void()> action) = 0;
  // Destroys the action without running it. No effect if it has run already.
  virtual void cancel(TimerId timer) = 0;

  // For what must not expire early: the wall time that has been reached even if this clock is wrong.
  virtual WallTime wall_at_least() const { return wall_now(); }
  // The processor time of the loop thread. Zero if the system does not tell.
  virtual ProcessorTime processor_time() const { return {}; }
};

}  // namespace vnetfs
