#include "base/bounded_tasks.h"

#include "base/join_or_cancel.h"

namespace vnetfs {

Task<bool> BoundedTasks::start(Task<Status> task, std::size_t slots) {
  if (!ok()) co_return false;
  auto permit = co_await slots_.acquire(slots);
  if (!permit.ok()) fail(permit.error());
  if (!ok()) co_return false;
  tasks_.spawn(run(std::move(task), std::move(*permit)));
  co_return true;
}

Task<Status> BoundedTasks::join() {
  co_await join_or_cancel(tasks_);
  co_return status_;
}

void BoundedTasks::fail(Error error) {
  if (ok()) status_ = std::move(error);
}

Task<void> BoundedTasks::run(Task<Status> task, Permit) {
  const Status done = co_await std::move(task);
  if (!done.ok()) fail(done.error());
}

}  // namespace vnetfs
