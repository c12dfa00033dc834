// Env's clock: the timers of one process, on the clock of its machine.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "base/clock.h"
#include "tests/sim/event_queue.h"

namespace vnetfs::sim {

class Process;

class SimClock final : public Clock {
 public:
  explicit SimClock(Process& process);
  ~SimClock() override;

  Instant now() const override;
  WallTime wall_now() const override;
  TimerId call_at(Instant at, std::move_only_function<void()> action) override;
  void cancel(TimerId timer) override;
  ProcessorTime processor_time() const override;

  // Timers set and not yet fired or cancelled.
  std::size_t timers() const { return timers_.size() - free_.size(); }
  // The rate of the machine's clock has changed: recomputes when timers fire.
  void rearm();
  // Fires the timers that expired while the process was paused.
  void resume();
  // Disables all timers.
  void disconnect();

 private:
  struct Timer;
  void fired(Timer& timer);

  Process& process_;
  std::vector<std::unique_ptr<Timer>> timers_;
  std::vector<std::uint32_t> free_;
  std::vector<TimerId> due_;  // while paused
};

}  // namespace vnetfs::sim
