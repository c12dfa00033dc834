// The Pool of production.
#pragma once

#include <functional>

#include "base/pool.h"
#include "base/real/workers.h"

namespace vnetfs {

class ThreadPool final : public Pool {
 public:
  ThreadPool(Loop& loop, std::size_t threads) : Pool(loop), workers_(loop, threads) {}
  void submit(std::move_only_function<void()> work, std::move_only_function<void()> done) override;
  bool stitches_hashes() const override;

 private:
  Workers workers_;
};

}  // namespace vnetfs
