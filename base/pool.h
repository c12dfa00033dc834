// Threads for long computations: hashing, compression, encryption, erasure coding.
#pragma once

#include <functional>
#include <optional>
#include <type_traits>
#include <utility>

#include "base/loop.h"

namespace vnetfs {

class Pool {
 public:
  explicit Pool(Loop& loop) : loop_(loop) {}
  virtual ~Pool() = default;

  // Runs `work` on a pool thread (in simulation: immediately), then `done` on the loop thread. Work starts in the order
  // of submission. The queue has no limit of its own: callers limit what they submit.
  virtual void submit(std::move_only_function<void()> work, std::move_only_function<void()> done) = 0;

  // Whether one job should compute an MD5 and some SHA-256, instead of one job each (Md5::can_stitch()). Callers ask
  // the pool, so that a simulated run does not depend on the real processor.
  virtual bool stitches_hashes() const { return false; }

  // The awaitable form. A cancelled task still waits for the work, which may use the task's memory.
  template <class F>
  Task<std::invoke_result_t<F&>> run(F work) {
    WaitPoint wait_point(loop_);
    std::optional<std::invoke_result_t<F&>> result;
    auto job = [&work, &result] { result.emplace(work()); };
    auto done = [&wait_point] { wait_point.wake(); };
    submit(job, done);
    co_await wait_point.wait_uncancellable();
    co_return std::move(*result);
  }

 protected:
  Loop& loop_;
};

}  // namespace vnetfs
