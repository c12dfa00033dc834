#include "base/loop.h"

#include <utility>

#include "base/loop_scheduler.h"

namespace vnetfs {

Task<bool> WaitPoint::suspend(bool cancellable) {
  auto state = co_await asio::this_coro::cancellation_state;
  if (cancellable && state.cancelled() != asio::cancellation_type::none) co_return false;
  bool woken = false;
  auto stop_here = [this, &woken, cancellable](auto* frame) -> Thread* {
    begin_wait(frame->detach_thread(), &woken, cancellable);
    return nullptr;
  };
  Loop& loop = loop_;
  std::shared_ptr<LoopWork> work;
  if (loop.work_) work = LoopScheduler::switch_to(loop, nullptr);
  co_await stop_here;
  if (!work) co_return woken;
  if (LoopScheduler::must_wait(*work)) co_await LoopScheduler::wait_for_turn(*work);
  LoopScheduler::switch_to(loop, std::move(work));
  co_return woken;
}

void WaitPoint::begin_wait(Thread* thread, bool* woken, bool cancellable) {
  CHECK(!continuation_);
  auto slot = thread->get_cancellation_slot();
  continuation_.emplace(thread);
  woken_ = woken;
  ++loop_.suspended_;
  if (!cancellable || !slot.is_connected()) return;
  // The slot belongs to the coroutine's frame, which clears it on resumption. A second signal before that finds a null
  // pointer.
  slot.assign([self = this](asio::cancellation_type) mutable {
    if (WaitPoint* wait_point = std::exchange(self, nullptr)) wait_point->end_wait(false);
  });
}

void WaitPoint::end_wait(bool woken, bool now) {
  --loop_.suspended_;
  Continuation continuation = std::move(*continuation_);
  continuation_.reset();
  *woken_ = woken;
  // Until the coroutine runs, a cancellation signal must not reach this WaitPoint, which may be destroyed by then. If a
  // signal led here, its handler has reset its pointer already and is still running, so it must not be destroyed.
  if (woken) continuation.get_cancellation_slot().clear();
  if (now) return continuation.resume();
  asio::post(loop_.context(), [s = std::move(continuation)]() mutable { s.resume(); });
}

void WaitPoint::wake() {
  if (continuation_) end_wait(true);
}

void WaitPoint::wake_now() {
  const LoopCharge interrupted(loop_);
  if (continuation_) end_wait(true, true);
}

WaitPoint::~WaitPoint() { CHECK(!continuation_); }

Loop::~Loop() { CHECK(suspended_ == 0); }

}  // namespace vnetfs
