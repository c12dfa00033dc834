// The usual latency of a disk in the recent past. Single stalls and short bursts do not change it.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

#include "base/metrics.h"

namespace vnetfs::node {

class RecentLatency {
 public:
  static constexpr std::size_t kIntervals = 30, kActiveIntervalsMin = 6;

  // `durations` must outlive it.
  explicit RecentLatency(const Histogram& durations) : durations_(durations) {}

  void end_interval() {
    const std::uint64_t count = std::exchange(count_, durations_.count()), sum = std::exchange(sum_, durations_.sum());
    means_us_[ended_++ % kIntervals] =
        count_ == count ? 0 : std::max<std::uint64_t>((sum_ - sum) / (count_ - count) / 1000, 1);
  }
  // Over the intervals with operations; 0 if there are too few.
  std::uint64_t median_us() const {
    auto sorted = means_us_;
    std::ranges::sort(sorted, std::greater());
    const auto active = kIntervals - static_cast<std::size_t>(std::ranges::count(sorted, 0u));
    return active < kActiveIntervalsMin ? 0 : sorted[active / 2];
  }

 private:
  const Histogram& durations_;
  std::uint64_t count_ = 0, sum_ = 0, ended_ = 0;
  std::array<std::uint64_t, kIntervals> means_us_{};  // 0: no operations
};

}  // namespace vnetfs::node
