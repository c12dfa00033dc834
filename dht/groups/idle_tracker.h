// Tells tasks that check all groups of a node when they are due, so that they run rarely while nothing changes.
#pragma once

#include <functional>
#include <utility>

#include "base/rest.h"

namespace vnetfs::dht::groups {

// What is not noted here, such as damage that a read finds, is noticed within kIdlePeriod.
class IdleTracker {
 public:
  static constexpr Duration kIdleAfter = seconds(5), kIdlePeriod = seconds(2);

  explicit IdleTracker(Rest& rest) : rest_(rest) {}
  // A group or a member has changed.
  void note_change(Instant now) {
    rest_.not_before(now + kRestAfter);
    if (std::exchange(idle_from_, now + kIdleAfter) <= now && on_resume) on_resume();
  }
  // The time before which a task that has checked the groups at `checked_at` need not do so again.
  Instant next_check(Instant checked_at) const {
    return checked_at < idle_from_ ? checked_at : checked_at + kIdlePeriod;
  }

  // Called for the first change after an idle time, which invalidates the results of next_check(). May be empty.
  std::function<void()> on_resume;

 private:
  Rest& rest_;
  Instant idle_from_{};
};

}  // namespace vnetfs::dht::groups
