// A queue of coroutines that wait for a change, each with its own deadline.
#pragma once

#include <map>

#include "base/env.h"

namespace vnetfs::net {

// Like an Event with deadlines. It must outlive the waiting tasks. Each wait costs a timer, so use it for rare waits.
class WaitQueue {
 public:
  explicit WaitQueue(Env& env) : env_(env) {}
  ~WaitQueue();
  WaitQueue(const WaitQueue&) = delete;
  WaitQueue& operator=(const WaitQueue&) = delete;

  // `timed_out` at the deadline, `cancelled` if the task is cancelled.
  Task<Status> wait(Instant deadline) { return wait(deadline, Instant::max()); }
  // For a task that may wait repeatedly: it comes before those with a later `since`.
  Task<Status> wait(Instant deadline, Instant since);
  // Wakes the first in the queue, which must check whether its condition holds.
  void notify_one();
  void notify_all();
  std::size_t size() const { return waiting_.size(); }

 private:
  struct Waiter {
    explicit Waiter(Loop& loop) : wait_point(loop) {}
    WaitPoint wait_point;
    bool expired = false;
    bool queued = true;
    bool notified = false;
    std::multimap<Instant, Waiter*>::iterator position;  // valid while queued
  };
  void leave(Waiter& waiter);

  Env& env_;
  std::multimap<Instant, Waiter*> waiting_;  // by `since`, not woken yet; each lives in the frame of its wait()
};

}  // namespace vnetfs::net
