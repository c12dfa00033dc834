#include "base/progress_timer.h"

namespace vnetfs {

void ProgressTimer::set(Instant at) {
  timer_ = env_.clock().call_at(at, [this] {
    timer_ = kNoTimer;
    const Instant deadline = deadline_();
    if (deadline > env_.now()) return set(deadline);
    expired_();
  });
}

}  // namespace vnetfs
