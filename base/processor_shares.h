// Shares the processors of a machine among parties, across the loops of a process (docs/design/tenants.md).
// The kernel shares them among threads, so a party that keeps many loops busy would displace one that needs few.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>

#include "base/time.h"

namespace vnetfs {

struct ThreadTimes {
  Duration running{0};
  Duration runnable{0};  // but without a processor
};

// Safe to call from any thread.
class ProcessorShares {
 public:
  struct Use {
    Duration time{0};
    Duration expensive{0};      // of that, what exceeds the cost of ordinary requests; only this is limited
    std::uint64_t waits = 0;    // after each, a request needs a processor again
    std::uint64_t commits = 0;  // of background jobs, which it may have caused
  };

  // `sample` returns the times of the calling thread since its previous call.
  ProcessorShares(std::size_t cores, std::function<ThreadTimes()> sample) : cores_(cores), sample_(std::move(sample)) {}

  // `party` is the hash by which other nodes know it, too. Returns until when it should pause.
  Instant charge(std::uint16_t party, Use use, Instant now);
  // Requests of administrators and commits without a payer, which never pause and are not measured.
  void count_uncharged(std::uint64_t events, Instant now);

 private:
  // Moving averages, and what follows from them.
  struct Account {
    double cores = 0, expensive_cores = 0, waits_per_s = 0, commits_per_s = 0;
    double stretch = 0;  // the time that must pass for each expensive second
    Instant paid_until = Instant::min();
  };

  void advance(Instant now);
  void set_limits(double contention);

  const std::size_t cores_;
  const std::function<ThreadTimes()> sample_;
  std::mutex mutex_;
  std::map<std::uint16_t, Account> accounts_;  // of the parties that were active lately
  double uncharged_per_s_ = 0, running_ = 0, runnable_ = 0;
  Instant advanced_at_{};
};

}  // namespace vnetfs
