#include "dht/groups/group_scheduler.h"

namespace vnetfs::dht::groups {

void GroupScheduler::schedule(Group& group) {
  if (!started_ || std::exchange(group.scheduled, true)) return;
  scheduled_.push_back(group.weak_from_this());
  wake_.wake();
}

void GroupScheduler::stop() {
  started_ = false;
  alarm_.cancel();
}

void GroupScheduler::run_round(Instant now) {
  for (const auto& weak : std::exchange(scheduled_, {})) {
    auto group = weak.lock();
    if (!group) continue;
    group->scheduled = false;
    if (group->gone) continue;
    group->work(now);
    set_timer(*group);
  }
}

void GroupScheduler::set_timer(Group& group) {
  Instant at = group.due();
  at = rounded_up(at, at > env_.now() + kFarTimer ? kFarTimerStep : kTimerStep);
  if (group.timer == at) return;
  forget(group);
  group.timer = at;
  timers_.emplace(std::make_pair(at, group.id()), group.weak_from_this());
}

void GroupScheduler::set_alarm() {
  if (!started_ || timers_.empty()) return;
  Instant at = timers_.begin()->first.first;
  if (!alarm_.expires_by(at)) alarm_.set(at);
}

void GroupScheduler::on_alarm() {
  Instant now = env_.now();
  while (!timers_.empty() && timers_.begin()->first.first <= now) {
    auto group = timers_.begin()->second.lock();
    timers_.erase(timers_.begin());
    if (!group) continue;
    group->timer.reset();
    schedule(*group);
  }
  set_alarm();
}

}  // namespace vnetfs::dht::groups
