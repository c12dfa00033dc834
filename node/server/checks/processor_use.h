// Measures how much of a processor the event loop gets. A control group delays each single response too little to tell.
#pragma once

#include <utility>

#include "base/clock.h"

namespace vnetfs::node {

class ProcessorUse {
 public:
  // The clock must outlive it.
  explicit ProcessorUse(const Clock& clock) : clock_(clock) {}

  // To be called regularly.
  void update() {
    const Duration passed = clock_.now() - measured_at_;
    if (passed < seconds(1)) return;
    measured_at_ += passed;
    const ProcessorTime before = std::exchange(total_, clock_.processor_time());
    per_second_ = {};
    if (before.running == Duration(0) || total_.running == Duration(0)) return;
    per_second_.running = (total_.running - before.running) / (passed / milliseconds(1)) * 1000;
    per_second_.waiting = (total_.waiting - before.waiting) / (passed / milliseconds(1)) * 1000;
  }
  // Between the last two measurements; zero if one of them has failed.
  const ProcessorTime& per_second() const { return per_second_; }

 private:
  const Clock& clock_;
  Instant measured_at_{};
  ProcessorTime total_, per_second_;
};

}  // namespace vnetfs::node
