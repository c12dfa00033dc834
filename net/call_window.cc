#include "net/call_window.h"

namespace vnetfs::net {

Task<Status> CallWindow::wait(std::size_t bytes, Instant deadline, Instant since) {
  if (waiting_ >= kWaitingCallsMax)
    co_return Error(Code::busy, "too many calls to this peer").with_retry_after(kBusyRetryMs);
  ++waiting_;
  Status status;
  do {
    status = co_await queue_.wait(deadline, since);
  } while (status.ok() && !closed_ && !fits(bytes, Priority::normal));
  if (--waiting_ == 0) all_left_.wake();
  if (!status.ok()) notify();
  co_return status;
}

void CallWindow::close() {
  closed_ = true;
  queue_.notify_all();
}

Task<void> CallWindow::join() {
  while (waiting_ > 0) co_await all_left_.wait_uncancellable();
}

}  // namespace vnetfs::net
