// Runs the iterations of a loop concurrently, a limited number at once, until one fails.
#pragma once

#include "base/semaphore.h"
#include "base/task_group.h"

namespace vnetfs {

// Await start() for each task, and then join(), also after an error.
class BoundedTasks {
 public:
  BoundedTasks(Loop& loop, std::size_t slots) : slots_(loop, slots), tasks_(loop) {}

  // Starts the task when so many slots are free. After a failure or a cancellation, drops it and returns false.
  Task<bool> start(Task<Status> task, std::size_t slots = 1);
  // Waits for the tasks that were started, and returns the first error. Cancelling the caller cancels them.
  Task<Status> join();

  // Has the effect of a task that fails.
  void fail(Error error);
  bool ok() const { return status_.ok(); }

 private:
  Task<void> run(Task<Status> task, Permit permit);

  Status status_;
  Semaphore slots_;
  TaskGroup tasks_;
};

}  // namespace vnetfs
