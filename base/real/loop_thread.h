// A thread with its own event loop and Env, for programs that embed a client or a node.
#pragma once

#include <functional>
#include <memory>
#include <thread>

#include "base/real/runner.h"

namespace vnetfs {

class LoopThread {
 public:
  explicit LoopThread(RealOptions options);
  // Joins the thread. Called on the thread itself, it detaches it: the thread releases its resources after `root` has
  // ended.
  ~LoopThread();
  LoopThread(const LoopThread&) = delete;
  LoopThread& operator=(const LoopThread&) = delete;

  // For tasks that run on this thread.
  Env& env();
  // Call it once. The thread ends with `root`. It receives no signals.
  void start(Task<int> root);
  // Runs `work` on the thread, in the order of the calls and never inside this call. Call it from any thread, while
  // `root` runs.
  void post(std::move_only_function<void()> work);
  // True if called on this thread.
  bool is_current_thread() const;
  void join();

 private:
  std::shared_ptr<Runner> runner_;
  std::thread thread_;
};

}  // namespace vnetfs
