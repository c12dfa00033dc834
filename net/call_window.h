// Coroutines that wait until the window of a connection has space for their calls.
#pragma once

#include "net/call_table.h"
#include "net/wait_queue.h"

namespace vnetfs::net {

// One waiting coroutine at a time is notified of free space. If it does not use the space, or leaves some of it,
// notify() must be called again.
class CallWindow {
 public:
  CallWindow(Env& env, const CallTable& calls) : calls_(calls), queue_(env), all_left_(env.loop()) {}
  CallWindow(const CallWindow&) = delete;
  CallWindow& operator=(const CallWindow&) = delete;

  // Whether a request with a payload of this size fits. A single request always does.
  bool fits(std::size_t bytes, Priority priority) const {
    return calls_.count() == 0 || fits_window(calls_.count(), calls_.bytes(), bytes, priority);
  }
  // Coroutines that wait already come first, but no control call waits for others.
  bool has_space(std::size_t bytes, Priority priority) const {
    return (queue_.size() == 0 || priority == Priority::control) && fits(bytes, priority);
  }

  // Returns when there is space, and also when the window is closed. `busy` if too many coroutines wait already.
  // `since`: when the call was made. The oldest one gets space first.
  Task<Status> wait(std::size_t bytes, Instant deadline, Instant since);
  // A call has ended, or was not made.
  void notify() {
    if (queue_.size() > 0 && !closed_ && fits(0, Priority::normal)) queue_.notify_one();
  }

  void close();
  // Returns when no coroutine waits any more.
  Task<void> join();
  std::size_t waiting() const { return waiting_; }

 private:
  const CallTable& calls_;
  WaitQueue queue_;
  std::size_t waiting_ = 0;  // coroutines inside wait(), which may have left the queue already
  WaitPoint all_left_;
  bool closed_ = false;
};

}  // namespace vnetfs::net
