#include "base/real/workers.h"

#include "base/real/signals_blocked.h"

namespace vnetfs {

void Workers::Queue::push(Job& job) {
  job.next_ = nullptr;
  (first == nullptr ? first : last->next_) = &job;
  last = &job;
  ++size;
}

Workers::Job* Workers::Queue::pop() {
  Job* job = first;
  if (job == nullptr) return nullptr;
  first = job->next_;
  --size;
  return job;
}

Workers::Workers(Loop& loop, std::size_t threads_max) : loop_(loop), threads_max_(threads_max) {
  CHECK(threads_max > 0);
  finished_->owner = this;
}

Workers::~Workers() {
  {
    std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  submitted_.notify_all();
  for (std::thread& thread : threads_) thread.join();
  deliver();
  finished_->owner = nullptr;
  CHECK(outstanding_ == 0);
}

void Workers::submit(Job& job) {
  if (outstanding_++ == 0) guard_.emplace(loop_.context().get_executor());
  std::unique_lock lock(mutex_);
  waiting_.push(job);
  if (waiting_.size <= idle_) {
    lock.unlock();  // the thread may run at once, and would wait for it
    submitted_.notify_one();
  } else if (threads_.size() < threads_max_) {
    SignalsBlocked blocked;
    threads_.emplace_back([this] { serve(); });
  }
}

void Workers::serve() {
  std::unique_lock lock(mutex_);
  while (true) {
    while (Job* job = waiting_.pop()) {
      lock.unlock();
      job->work();
      finish(*job);
      lock.lock();
    }
    if (stopping_) return;
    ++idle_;
    submitted_.wait(lock);
    --idle_;
  }
}

// Jobs that finish while the loop is busy are delivered together.
void Workers::finish(Job& job) {
  std::unique_lock lock(finished_->mutex);
  bool first = finished_->jobs.size == 0;
  finished_->jobs.push(job);
  lock.unlock();  // as in submit()
  if (!first) return;
  asio::post(loop_.context(), [finished = finished_] {
    if (finished->owner != nullptr) finished->owner->deliver();
  });
}

void Workers::deliver() {
  Queue batch;
  {
    std::lock_guard lock(finished_->mutex);
    std::swap(batch, finished_->jobs);
  }
  while (Job* job = batch.pop()) {
    if (--outstanding_ == 0) guard_.reset();
    job->done();
  }
}

}  // namespace vnetfs
