// Runs a program: an event loop, an Env, and a root task that signals cancel.
#pragma once

#include "base/asio.h"
#include "base/real/real_env.h"

namespace vnetfs {

class Signals;

class Runner {
 public:
  explicit Runner(RealOptions options = RealOptions());
  Env& env() { return *env_; }

  // Runs `root` and returns its result. SIGINT or SIGTERM cancels it, so that it can finish what is in flight; a second
  // signal exits immediately with status 128 + number. Everything that `root` started must end before it does.
  int run(Task<int> root);
  // For programs that handle signals themselves.
  int run_without_signals(Task<int> root) { return run_with(std::move(root), nullptr); }

 private:
  int run_with(Task<int> root, Signals* signals);

  asio::io_context context_{1};  // used by one thread
  asio::executor_work_guard<asio::io_context::executor_type> guard_ = asio::make_work_guard(context_);
  const std::unique_ptr<Env> env_;
};

}  // namespace vnetfs
