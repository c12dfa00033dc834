// Time limits for tasks.
#pragma once

#include <functional>
#include <utility>

#include "base/env.h"
#include "base/task_group.h"

namespace vnetfs {

// Runs `task` until `at`; then cancels it, waits for it, and returns `timed_out` unless it succeeded in the same
// moment. Cancelling the caller cancels the task. This costs a coroutine: calls to peers have a timeout of their own.
template <class T>
Task<Result<T>> with_deadline(Env& env, Instant at, Task<Result<T>> task) {
  TaskGroup group(env.loop());
  bool late = false;
  std::optional<Result<T>> result;
  WaitPoint done(env.loop());
  auto expire = [&group, &late] {
    late = true;
    group.cancel();
  };
  TimerId timer = env.clock().call_at(at, expire);
  auto body = [](Task<Result<T>> inner, std::optional<Result<T>>& out, WaitPoint& wait_point) -> Task<void> {
    auto value = co_await std::move(inner);
    out.emplace(std::move(value));
    wait_point.wake();
  };
  group.spawn(body(std::move(task), result, done));
  if (!result) {
    bool woken = co_await done.wait();
    if (!woken) group.cancel();
  }
  co_await group.join();
  env.clock().cancel(timer);
  CHECK(result.has_value());
  if (late && !result->ok() && result->is(Code::cancelled)) co_return Code::timed_out;
  co_return std::move(*result);
}

template <class T>
Task<Result<T>> with_timeout(Env& env, Duration timeout, Task<Result<T>> task) {
  return with_deadline<T>(env, env.now() + timeout, std::move(task));
}

}  // namespace vnetfs
