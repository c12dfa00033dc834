// One timer for many deadlines.
#pragma once

#include <functional>

#include "base/env.h"

namespace vnetfs::net {

// `due` is called at the earliest deadline that was set, or earlier. It must set the next one.
class DeadlineTimer {
 public:
  DeadlineTimer(Env& env, std::function<void()> due) : env_(env), due_(std::move(due)) {}
  ~DeadlineTimer() { CHECK(timer_ == kNoTimer); }
  DeadlineTimer(const DeadlineTimer&) = delete;
  DeadlineTimer& operator=(const DeadlineTimer&) = delete;

  // A later deadline than the present one changes nothing, so that a steady stream of calls sets the timer only once
  // per timeout.
  void set(Instant deadline) {
    if (timer_ != kNoTimer && at_ <= deadline) return;
    cancel();
    at_ = deadline;
    auto expired = [this] {
      timer_ = kNoTimer;
      delay_ = env_.now() - at_;
      due_();
    };
    timer_ = env_.clock().call_at(deadline, expired);
  }
  void cancel() {
    if (timer_ != kNoTimer) env_.clock().cancel(timer_);
    timer_ = kNoTimer;
  }
  // How late `due` was called the last time.
  Duration delay() const { return delay_; }

 private:
  Env& env_;
  const std::function<void()> due_;
  TimerId timer_ = kNoTimer;
  Instant at_;
  Duration delay_{0};
};

}  // namespace vnetfs::net
