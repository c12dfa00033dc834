#include "base/rest.h"

#include <algorithm>
#include <utility>

namespace vnetfs {

void Rest::not_before(Instant until) {
  begins_ = std::max(begins_, until);
  while (!postponed_.empty()) {
    RoutineTimer& timer = *postponed_.front();
    timer.set(timer.at_, timer.at_);
  }
}

void RoutineTimer::set(Instant at, Instant latest) {
  cancel();
  const Instant now = clock_.now();
  at_ = at;
  postponed_ = rest_.begins() <= now && now < at && at < latest;
  if (postponed_) rest_.postponed_.push_back(this);
  timer_ = clock_.call_at(postponed_ ? latest : at, [this] {
    timer_ = kNoTimer;
    cancel();
    action_();
  });
}

void RoutineTimer::cancel() {
  if (timer_ != kNoTimer) clock_.cancel(std::exchange(timer_, kNoTimer));
  if (std::exchange(postponed_, false)) rest_.postponed_.remove(this);
}

}  // namespace vnetfs
