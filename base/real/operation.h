// Awaits Asio operations, one at a time.
#pragma once

#include "base/asio.h"
#include "base/loop.h"

namespace vnetfs {

// socket.async_read_some(buffer, operation.start()); auto error = co_await operation.wait();
// wait() returns when the operation no longer uses its arguments, even if the task was cancelled.
class Operation {
 public:
  explicit Operation(Loop& loop) : wait_point_(loop) {}

  // The completion handler for Asio. wait() must follow.
  auto start() {
    CHECK(!running_);
    running_ = true;
    return asio::bind_cancellation_slot(signal_.slot(), [this](const asio::error_code& error, std::size_t bytes = 0) {
      running_ = false;
      error_ = error;
      bytes_ = bytes;
      wait_point_.wake_now();  // the run queue calls this handler directly
    });
  }
  // Returns operation_aborted if the task or the operation was cancelled, or the socket was closed.
  Task<asio::error_code> wait() {
    while (running_) {
      bool woken = co_await wait_point_.wait();
      if (woken) continue;
      cancel();
      while (running_) co_await wait_point_.wait_uncancellable();
    }
    co_return error_;
  }
  void cancel() {
    if (running_) signal_.emit(asio::cancellation_type::terminal);
  }
  std::size_t bytes() const { return bytes_; }
  bool running() const { return running_; }

 private:
  asio::cancellation_signal signal_;
  WaitPoint wait_point_;
  bool running_ = false;
  asio::error_code error_;
  std::size_t bytes_ = 0;
};

}  // namespace vnetfs
