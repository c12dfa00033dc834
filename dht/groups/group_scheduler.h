// Decides when the groups of a node work.
#pragma once

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "base/env.h"
#include "dht/groups/group.h"

namespace vnetfs::dht::groups {

// A group works in the next round after schedule(), or when its timer expires. The timers of all groups share one timer
// of the clock, which is a routine timer: a node rests only while its groups have nothing to do but watch heartbeats.
class GroupScheduler {
 public:
  explicit GroupScheduler(Env& env) : env_(env), wake_(env.loop()) {}
  GroupScheduler(const GroupScheduler&) = delete;
  GroupScheduler& operator=(const GroupScheduler&) = delete;

  // Before, schedule() has no effect.
  void start() { started_ = true; }
  void stop();
  bool started() const { return started_; }

  void schedule(Group& group);
  // Begins a round though no group must work.
  void wake() { wake_.wake(); }

  // If no group must work: returns when a round must begin, or false if the task was cancelled.
  bool idle() const { return scheduled_.empty(); }
  Task<bool> wait() { return wake_.wait(); }
  // Has the scheduled groups work.
  void run_round(Instant now);
  // When their messages were sent.
  void end_round() { set_alarm(); }

  // Removes the group's timer.
  void forget(Group& group) {
    if (group.timer) timers_.erase(std::make_pair(*group.timer, group.id()));
    group.timer.reset();
  }

 private:
  void set_timer(Group& group);
  void set_alarm();
  void on_alarm();

  Env& env_;
  bool started_ = false;
  std::vector<std::weak_ptr<Group>> scheduled_;
  WaitPoint wake_;
  std::map<std::pair<Instant, GroupId>, std::weak_ptr<Group>> timers_;
  // For the first of the timers, or an earlier time.
  RoutineTimer alarm_{env_.clock(), env_.loop().rest(), [this] { on_alarm(); }};
};

}  // namespace vnetfs::dht::groups
