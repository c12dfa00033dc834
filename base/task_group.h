// A TaskGroup owns coroutines, so that none of them outlives the object whose state it uses.
#pragma once

#include <list>

#include "base/loop.h"

namespace vnetfs {

// Declare it as the last member of the class whose members its tasks use, and call stop() before the object is
// destroyed.
class TaskGroup {
  struct Running;

 public:
  // Identifies one task, to cancel it alone. Invalid after the task has ended.
  class Handle {
   private:
    friend class TaskGroup;
    Running* running_ = nullptr;
  };

  explicit TaskGroup(Loop& loop) : loop_(loop), work_(loop.work()), joined_(loop) {}
  // All tasks must have ended.
  ~TaskGroup();
  TaskGroup(const TaskGroup&) = delete;
  TaskGroup& operator=(const TaskGroup&) = delete;

  // Starts a task, immediately if called on the loop thread. In a cancelled group it starts cancelled.
  void spawn(Task<void> task);
  // Sets `handle` before the task starts; the handle must not move until then.
  void spawn(Task<void> task, Handle& handle);
  // Cancels all tasks: every current and future wait returns `cancelled`. Loop thread only.
  void cancel();
  // Cancels one task, which must not have ended.
  void cancel(Handle& handle);
  bool cancelled() const { return cancelled_; }
  // Returns when all tasks have ended, even if the caller is cancelled. One caller at a time.
  Task<void> join();
  // cancel() and join().
  Task<void> stop();
  std::size_t size() const { return running_.size(); }

 private:
  struct Running {
    asio::cancellation_signal signal;
    bool started = false;
    bool cancelled = false;
  };
  Task<void> run(std::list<Running>::iterator entry, Task<void> task);

  Loop& loop_;
  const std::shared_ptr<LoopWork> work_;  // its tasks are charged like the code that has created it
  std::list<Running> running_;
  WaitPoint joined_;
  bool cancelled_ = false;
};

}  // namespace vnetfs
