// The event loop of a node, and WaitPoint, on which its coroutines wait.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>

#include "base/asio.h"
#include "base/rest.h"
#include "base/task.h"

namespace vnetfs {

class LoopScheduler;
class WaitPoint;
struct LoopWork;

// A node's protocol state is used by the loop thread only. From other threads, only asio::post(context(), …) is safe.
class Loop {
 public:
  explicit Loop(asio::io_context& context) : context_(context) {}
  ~Loop();
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;

  asio::io_context& context() { return context_; }
  Rest& rest() { return rest_; }

  // The number of suspended coroutines. Zero after everything was stopped.
  std::size_t suspended() const { return suspended_; }
  // What the running code is charged to; usually null. See loop_scheduler.h.
  const std::shared_ptr<LoopWork>& work() const { return work_; }

 private:
  friend class LoopCharge;
  friend class LoopScheduler;
  friend class WaitPoint;
  asio::io_context& context_;
  Rest rest_;
  std::size_t suspended_ = 0;
  LoopScheduler* scheduler_ = nullptr;
  std::shared_ptr<LoopWork> work_;
};

// Where a coroutine waits to be woken; one at a time. All other ways to wait are built on this one.
class WaitPoint {
 public:
  explicit WaitPoint(Loop& loop) : loop_(loop) {}
  // No coroutine may be waiting: the owner stops its tasks first.
  ~WaitPoint();
  WaitPoint(const WaitPoint&) = delete;
  WaitPoint& operator=(const WaitPoint&) = delete;

  // Returns true when woken, and false when the task is cancelled, immediately if it was cancelled before. The
  // WaitPoint may be destroyed before the coroutine resumes.
  Task<bool> wait() { return suspend(true); }
  // Ignores cancellation: for waits during which another thread or the kernel uses the task's memory. Always true.
  Task<bool> wait_uncancellable() { return suspend(false); }

  // Resumes the waiting coroutine through the run queue, never inside this call. No effect if none waits.
  void wake();
  // Resumes it inside this call, unless its client must wait for a turn. Only for handlers that the event loop calls
  // directly.
  void wake_now();
  bool has_waiter() const { return continuation_.has_value(); }

 private:
  using Thread = asio::detail::awaitable_thread<asio::any_io_executor>;
  // The coroutine suspended in suspend(), with its callers. It resumes in the same frame, so that a wait allocates
  // nothing beyond that frame.
  class Continuation final : public asio::detail::awaitable_handler_base<asio::any_io_executor, bool> {
   public:
    explicit Continuation(Thread* thread) : awaitable_handler_base(thread) {}
    void resume() {
      frame()->attach_thread(this);
      frame()->clear_cancellation_slot();
      pump();
    }
  };

  Task<bool> suspend(bool cancellable);
  void begin_wait(Thread* thread, bool* woken, bool cancellable);
  void end_wait(bool woken, bool now = false);

  Loop& loop_;
  std::optional<Continuation> continuation_;
  bool* woken_ = nullptr;  // result of suspend(), in its frame
};

}  // namespace vnetfs
