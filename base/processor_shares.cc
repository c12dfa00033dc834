#include "base/processor_shares.h"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

namespace vnetfs {

namespace {

constexpr Duration kSharesPeriod = milliseconds(40);
constexpr double kAveragedSeconds = 0.3;
// Limits begin when threads spend the first part of their active time waiting for a processor, and are full at the
// second.
constexpr double kContentionBegins = 0.1, kContentionFull = 0.25;
// Limits are full when lighter parties need a processor this often. An occasional request sets no limit.
constexpr double kBusyWaitsPerSecond = 2000;
// A party always gets this part of the machine.
constexpr double kMachineShareMin = 1.0 / 32;
// It gets as much expensive time as lighter ones, and this part of all their time on top, so that equal ones can grow.
constexpr double kLeadAllowed = 0.2;
// An estimate for a commit, or a request of an administrator.
constexpr double kUnchargedWaits = 2;
constexpr Duration kShareSaved = milliseconds(100), kShareDebtMax = seconds(1);

}  // namespace

Instant ProcessorShares::charge(std::uint16_t party, Use use, Instant now) {
  const std::lock_guard lock(mutex_);
  advance(now);
  Account& account = accounts_[party];
  account.cores += to_seconds(use.time) / kAveragedSeconds;
  account.expensive_cores += to_seconds(use.expensive) / kAveragedSeconds;
  account.waits_per_s += static_cast<double>(use.waits) / kAveragedSeconds;
  account.commits_per_s += static_cast<double>(use.commits) / kAveragedSeconds;
  const auto price = std::chrono::duration_cast<Duration>(use.expensive * account.stretch);
  return account.paid_until = std::min(std::max(account.paid_until, now - kShareSaved) + price, now + kShareDebtMax);
}

void ProcessorShares::count_uncharged(std::uint64_t events, Instant now) {
  const std::lock_guard lock(mutex_);
  advance(now);
  uncharged_per_s_ += static_cast<double>(events) / kAveragedSeconds;
}

void ProcessorShares::advance(Instant now) {
  if (now < advanced_at_ + kSharesPeriod) return;
  const double kept = std::exp(-to_seconds(now - std::exchange(advanced_at_, now)) / kAveragedSeconds);
  uncharged_per_s_ *= kept;
  for (auto& [party, account] : accounts_) {
    account.cores *= kept;
    account.expensive_cores *= kept;
    account.waits_per_s *= kept;
    account.commits_per_s *= kept;
  }
  std::erase_if(accounts_, [](const auto& each) { return each.second.cores < 1e-5; });
  if (accounts_.empty()) return;
  const ThreadTimes times = sample_();
  const double active = to_seconds(times.running + times.runnable);
  // A sample may reach far back, and must not outweigh later ones.
  const double weight = to_seconds(kSharesPeriod) / std::max(active, to_seconds(kSharesPeriod));
  running_ = running_ * kept + weight * to_seconds(times.running);
  runnable_ = runnable_ * kept + weight * to_seconds(times.runnable);
  const double waiting = runnable_ > 0 ? runnable_ / (running_ + runnable_) : 0;
  set_limits(std::clamp((waiting - kContentionBegins) / (kContentionFull - kContentionBegins), 0.0, 1.0));
}

// A party yields to those that use less expensive time than it does, by how often they need a processor.
void ProcessorShares::set_limits(double contention) {
  std::vector<Account*> by_use;
  for (auto& [party, account] : accounts_) by_use.push_back(&account);
  std::ranges::stable_sort(by_use, std::less(), &Account::expensive_cores);
  double lighter_waits = 0, lighter_cores = 0;  // the latter weighted by the former
  for (Account* account : by_use) {
    const double uncharged_waits = kUnchargedWaits * std::max(uncharged_per_s_ - account->commits_per_s, 0.0);
    const double waits = lighter_waits + uncharged_waits;
    const double need = contention * std::min(waits / kBusyWaitsPerSecond, 1.0);
    const double guaranteed = kMachineShareMin * static_cast<double>(cores_);
    account->stretch = need > 0 ? 1 / std::max(lighter_cores / waits, guaranteed / need) : 0;
    lighter_waits += account->waits_per_s;
    lighter_cores += account->waits_per_s * (account->expensive_cores + kLeadAllowed * account->cores);
  }
}

}  // namespace vnetfs
