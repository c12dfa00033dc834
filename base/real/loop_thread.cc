#include "base/real/loop_thread.h"

#include <utility>

#include "base/real/signals_blocked.h"

namespace vnetfs {

namespace {
// The runner of the current thread. Comparing with the std::thread would race with a join() on another thread.
thread_local const Runner* current_runner = nullptr;
}  // namespace

LoopThread::LoopThread(RealOptions options) : runner_(std::make_shared<Runner>(options)) {}

LoopThread::~LoopThread() {
  if (thread_.joinable() && is_current_thread()) thread_.detach();
  join();
}

Env& LoopThread::env() { return runner_->env(); }

void LoopThread::start(Task<int> root) {
  CHECK(!thread_.joinable());
  SignalsBlocked blocked;
  auto body = [runner = runner_, root = std::move(root)]() mutable {
    current_runner = runner.get();
    runner->run_without_signals(std::move(root));
  };
  thread_ = std::thread(std::move(body));
}

void LoopThread::post(std::move_only_function<void()> work) { asio::post(env().loop().context(), std::move(work)); }

bool LoopThread::is_current_thread() const { return current_runner == runner_.get(); }

void LoopThread::join() {
  if (thread_.joinable()) thread_.join();
}

}  // namespace vnetfs
