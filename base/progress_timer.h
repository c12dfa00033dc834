// Time limits that move while work makes progress.
#pragma once

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "base/env.h"
#include "base/join_or_cancel.h"

namespace vnetfs {

// A deadline that is computed again whenever it seems to have passed.
using MovingDeadline = std::function<Instant()>;

// Calls `expired` once when the deadline has passed, unless it is destroyed before.
class ProgressTimer {
 public:
  ProgressTimer(Env& env, MovingDeadline deadline, std::function<void()> expired)
      : env_(env), deadline_(std::move(deadline)), expired_(std::move(expired)) {
    set(deadline_());
  }
  ~ProgressTimer() { env_.clock().cancel(timer_); }
  ProgressTimer(const ProgressTimer&) = delete;
  ProgressTimer& operator=(const ProgressTimer&) = delete;

 private:
  void set(Instant at);

  Env& env_;
  const MovingDeadline deadline_;
  const std::function<void()> expired_;
  TimerId timer_ = kNoTimer;
};

// Like with_deadline().
template <class T>
Task<Result<T>> with_moving_deadline(Env& env, MovingDeadline deadline, Task<Result<T>> task) {
  TaskGroup group(env.loop());
  bool late = false;
  std::optional<Result<T>> result;
  const ProgressTimer timer(env, std::move(deadline), [&group, &late] {
    late = true;
    group.cancel();
  });
  auto body = [](Task<Result<T>> inner, std::optional<Result<T>>& out) -> Task<void> {
    auto value = co_await std::move(inner);
    out.emplace(std::move(value));
  };
  group.spawn(body(std::move(task), result));
  co_await join_or_cancel(group);
  CHECK(result.has_value());
  if (late && result->is(Code::cancelled)) co_return Code::timed_out;
  co_return std::move(*result);
}

// `timed_out` when `timeout` has passed since the start and since `last_progress()`.
template <class T>
Task<Result<T>> with_stall_timeout(Env& env, Duration timeout, std::function<Instant()> last_progress,
                                   Task<Result<T>> task) {
  auto deadline = [begun = env.now(), timeout, last = std::move(last_progress)] {
    return std::max(begun, last()) + timeout;
  };
  return with_moving_deadline<T>(env, std::move(deadline), std::move(task));
}

}  // namespace vnetfs
