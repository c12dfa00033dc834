// Work that must not be interrupted when its caller gives up.
#pragma once

#include <memory>
#include <utility>

#include "base/pending_result.h"
#include "base/task_group.h"

namespace vnetfs {

// Runs the task in `owner` and waits for its result. If the caller is cancelled, the task continues.
template <class T>
Task<Result<T>> run_to_end(Loop& loop, TaskGroup& owner, Task<Result<T>> task) {
  if (owner.cancelled()) co_return Code::cancelled;
  auto outcome = std::make_shared<PendingResult<T>>(loop);
  auto body = [](Task<Result<T>> inner, std::shared_ptr<PendingResult<T>> to) -> Task<void> {
    auto result = co_await std::move(inner);
    to->set(std::move(result));
  };
  owner.spawn(body(std::move(task), outcome));
  co_return co_await outcome->wait();
}

}  // namespace vnetfs
