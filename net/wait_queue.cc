#include "net/wait_queue.h"

namespace vnetfs::net {

WaitQueue::~WaitQueue() { CHECK(waiting_.empty()); }

Task<Status> WaitQueue::wait(Instant deadline, Instant since) {
  if (env_.now() >= deadline) co_return Code::timed_out;
  Waiter waiter(env_.loop());
  waiter.position = waiting_.emplace_hint(waiting_.end(), since, &waiter);
  auto expire = [this, &waiter] {
    waiter.expired = true;
    leave(waiter);
    waiter.wait_point.wake();
  };
  TimerId timer = env_.clock().call_at(deadline, expire);
  bool woken = co_await waiter.wait_point.wait();
  if (!waiter.expired) env_.clock().cancel(timer);
  if (woken && !waiter.expired) co_return Status();
  leave(waiter);
  if (waiter.notified) notify_one();  // pass the notification on
  co_return Error(woken ? Code::timed_out : Code::cancelled);
}

void WaitQueue::leave(Waiter& waiter) {
  if (!waiter.queued) return;
  waiter.queued = false;
  waiting_.erase(waiter.position);
}

void WaitQueue::notify_one() {
  if (waiting_.empty()) return;
  Waiter& first = *waiting_.begin()->second;
  leave(first);
  first.notified = true;
  first.wait_point.wake();
}

void WaitQueue::notify_all() {
  for (std::size_t left = waiting_.size(); left > 0; --left) notify_one();
}

}  // namespace vnetfs::net
