// How many files a command transfers at once.
#pragma once

#include <algorithm>

#include "base/bounded_tasks.h"
#include "base/env.h"
#include "base/limits.h"

namespace vnetfs::remote {

class ParallelTransfers : public BoundedTasks {
 public:
  explicit ParallelTransfers(Env& env) : BoundedTasks(env.loop(), kAtOnce) {}

  // Fewer large transfers run at once, since each has much data in flight.
  Task<bool> start_sized(std::uint64_t bytes, Task<Status> task) {
    return start(std::move(task), std::clamp<std::uint64_t>(bytes / kSlotBytes, 1, kAtOnce / 2));
  }

 private:
  static constexpr std::size_t kAtOnce = 64;
  static constexpr std::uint64_t kSlotBytes = 512 * kKiB;
};

}  // namespace vnetfs::remote
