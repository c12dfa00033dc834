#include "tools/mount/notifier.h"

#include "base/real/signals_blocked.h"

namespace vnetfs::mount {

Notifier::~Notifier() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
  if (thread_.joinable()) thread_.join();
}

Task<void> Notifier::run(std::function<void()> work) {
  WaitPoint done(loop_);
  if (!thread_.joinable()) {
    SignalsBlocked blocked;
    thread_ = std::thread([this] { serve(); });
  }
  {
    std::lock_guard lock(mutex_);
    jobs_.push_back({std::move(work), &done});
  }
  changed_.notify_all();
  co_await done.wait_uncancellable();
}

void Notifier::serve() {
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return stopping_ || !jobs_.empty(); });
    if (jobs_.empty()) return;
    Job job = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    job.work();
    WaitPoint* done = job.done;
    asio::post(loop_.context(), [done] { done->wake(); });
    lock.lock();
  }
}

}  // namespace vnetfs::mount
