// The system clock (CLOCK_BOOTTIME) and the timers of an event loop.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "base/clock.h"
#include "base/loop.h"

namespace vnetfs {

// A heap of all timers, and one timerfd that is set to the earliest. Most timers are cancelled before they expire; this
// costs no system call unless the timer is the earliest.
class RealClock final : public Clock {
 public:
  explicit RealClock(Loop& loop);
  ~RealClock() override;

  Instant now() const override;
  WallTime wall_now() const override;
  TimerId call_at(Instant at, std::move_only_function<void()> action) override;
  void cancel(TimerId timer) override;
  ProcessorTime processor_time() const override;

 private:
  class Alarm;
  struct Slot {
    std::move_only_function<void()> action;
    std::size_t position = 0;  // position in the heap
    std::uint32_t generation = 1;
    bool used = false;
  };
  struct Entry {
    Instant at;
    std::uint64_t order;  // timers that expire together run in the order in which they were set
    std::uint32_t slot;
    bool operator<(const Entry& other) const { return at != other.at ? at < other.at : order < other.order; }
  };
  static TimerId make_id(std::uint32_t slot, std::uint32_t generation) { return TimerId(generation) << 32 | slot; }
  void put(std::size_t position, Entry entry);
  void sift_up(std::size_t position, Entry entry);
  void sift_down(std::size_t position, Entry entry);
  std::move_only_function<void()> take(std::size_t position);
  void run_due();
  void arm();

  std::vector<Entry> heap_;  // a 4-ary heap
  std::vector<Slot> slots_;
  std::vector<std::uint32_t> free_;
  std::uint64_t order_ = 0;
  Instant armed_at_ = Instant::max();  // what the timerfd is set to
  std::unique_ptr<Alarm> alarm_;
};

}  // namespace vnetfs
