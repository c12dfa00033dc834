// Lets periodic tasks that look at all groups of a node do so rarely while nothing happens.
#pragma once

#include "base/time.h"

namespace vnetfs::dht::groups {

// What does not disturb the rest, such as damage that a read finds, is noticed within kRestingPeriod.
class Rest {
 public:
  static constexpr Duration kBeginsAfter = seconds(5), kRestingPeriod = seconds(2);

  // A group or a member has changed.
  void disturb(Instant now) { begins_at_ = now + kBeginsAfter; }
  // Whether a task that has looked at the groups at `looked_at` need not do so now.
  bool excuses(Instant looked_at, Instant now) const {
    return looked_at >= begins_at_ && now < looked_at + kRestingPeriod;
  }

 private:
  Instant begins_at_{};
};

}  // namespace vnetfs::dht::groups
