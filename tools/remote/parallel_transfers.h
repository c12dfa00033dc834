// Runs a limited number of transfers at once, until one fails.
#pragma once

#include <algorithm>
#include <utility>

#include "base/env.h"
#include "base/limits.h"
#include "base/semaphore.h"
#include "base/task_group.h"

namespace vnetfs::remote {

class ParallelTransfers {
 public:
  explicit ParallelTransfers(Env& env) : slots_(env.loop(), kAtOnce), tasks_(env.loop()) {}

  // Waits until it may start. False when a transfer has failed.
  template <class Make, class... Args>
  Task<bool> add(Make make, Args... args) {
    return add_sized(0, std::move(make), std::move(args)...);
  }
  // The same for a transfer of `bytes`. Fewer large ones run at once, since each has much data in flight.
  template <class Make, class... Args>
  Task<bool> add_sized(std::uint64_t bytes, Make make, Args... args) {
    const std::size_t slots = std::clamp<std::uint64_t>(bytes / kSlotBytes, 1, kAtOnce / 2);
    auto permit = co_await slots_.acquire(slots);
    if (!permit.ok() && status_.ok()) status_ = permit.error();
    if (!status_.ok()) co_return false;
    tasks_.spawn(follow(make(std::move(args)...), std::move(*permit)));
    co_return true;
  }
  Task<Status> finish() {
    co_await tasks_.join();
    co_return status_;
  }
  void fail(Error error) {
    if (status_.ok()) status_ = std::move(error);
  }

 private:
  static constexpr std::size_t kAtOnce = 64;
  static constexpr std::uint64_t kSlotBytes = 512 * kKiB;

  Task<void> follow(Task<Status> task, Permit) {
    Status done = co_await std::move(task);
    if (!done.ok()) fail(done.error());
  }

  Status status_;
  Semaphore slots_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::remote
