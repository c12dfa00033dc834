#include "base/task_group.h"

#include <exception>
#include <utility>

#include "base/loop_scheduler.h"

namespace vnetfs {

TaskGroup::~TaskGroup() { CHECK(running_.empty()); }

void TaskGroup::spawn(Task<void> task) {
  Handle unused;
  spawn(std::move(task), unused);
}

void TaskGroup::spawn(Task<void> task, Handle& handle) {
  auto entry = running_.emplace(running_.end());
  handle.running_ = &*entry;
  auto ended = [this, entry](std::exception_ptr failure) {
    if (failure) std::rethrow_exception(failure);  // exceptions end at the Asio boundary, so this is a bug
    running_.erase(entry);
    if (running_.empty()) joined_.wake();
  };
  const LoopCharge interrupted(loop_);
  asio::co_spawn(loop_.context(), run(entry, std::move(task)),
                 asio::bind_cancellation_slot(entry->signal.slot(), ended));
}

Task<void> TaskGroup::run(std::list<Running>::iterator entry, Task<void> task) {
  co_await asio::this_coro::throw_if_cancelled(false);
  // Asio throws if a signal arrives before this point, so an earlier cancellation is delivered now.
  entry->started = true;
  if (cancelled_ || entry->cancelled) entry->signal.emit(asio::cancellation_type::terminal);
  if (work_) LoopScheduler::switch_to(loop_, work_);
  co_await std::move(task);
  if (work_) LoopScheduler::switch_to(loop_, nullptr);
}

void TaskGroup::cancel() {
  cancelled_ = true;
  // Emitting only posts: no task runs, starts or ends inside this loop.
  for (Running& running : running_)
    if (running.started) running.signal.emit(asio::cancellation_type::terminal);
}

void TaskGroup::cancel(Handle& handle) {
  Running& running = *handle.running_;
  running.cancelled = true;
  if (running.started) running.signal.emit(asio::cancellation_type::terminal);
}

Task<void> TaskGroup::join() {
  while (!running_.empty()) co_await joined_.wait_uncancellable();
}

Task<void> TaskGroup::stop() {
  cancel();
  return join();
}

}  // namespace vnetfs
