#include "base/real/thread_pool.h"

#include <utility>

#include "base/hash.h"

namespace vnetfs {

namespace {
struct PoolJob final : Workers::Job {
  PoolJob(std::move_only_function<void()> w, std::move_only_function<void()> d)
      : work_part(std::move(w)), done_part(std::move(d)) {}
  void work() override { work_part(); }
  void done() override {
    auto last = std::move(done_part);
    delete this;
    if (last) last();
  }
  std::move_only_function<void()> work_part, done_part;
};
}  // namespace

bool ThreadPool::stitches_hashes() const { return Md5::can_stitch(); }

void ThreadPool::submit(std::move_only_function<void()> work, std::move_only_function<void()> done) {
  workers_.submit(*new PoolJob(std::move(work), std::move(done)));
}

}  // namespace vnetfs
