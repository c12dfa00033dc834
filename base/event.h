// Notifications between the coroutines of a loop.
#pragma once

#include <list>

#include "base/loop.h"

namespace vnetfs {

// A condition variable for any number of coroutines. It keeps no state: wait in a loop that checks the condition.
class Event {
 public:
  explicit Event(Loop& loop) : loop_(loop) {}
  ~Event() { CHECK(waiting_.empty()); }
  // Returns false if the task was cancelled.
  Task<bool> wait();
  // The same, but fails with `cancelled`.
  Task<Status> notified() {
    const bool woken = co_await wait();
    co_return woken ? Status() : Status(Code::cancelled);
  }
  void notify_all();
  void notify_one();
  std::size_t waiting() const { return waiting_.size(); }

 private:
  Loop& loop_;
  std::list<WaitPoint*> waiting_;  // in order of arrival; each lives in the frame of its wait()
};

}  // namespace vnetfs
