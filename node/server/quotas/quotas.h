// The quotas as one node enforces them for the changes that it commits.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "base/lru_cache.h"
#include "base/semaphore.h"
#include "base/task_group.h"
#include "node/server/namespace/quota_guard.h"
#include "node/server/quotas/quota_account.h"
#include "node/server/settings/ancestors.h"

namespace vnetfs::node {

class Quotas final : public QuotaGuard {
 public:
  static constexpr std::size_t kCountsAtOnce = 4, kAccountsMax = 65'536;

  // The arguments must outlive it. `nodes`: the number of those that may commit changes.
  Quotas(Env& env, dht::Records& records, CountingLeaders* leaders, std::function<std::size_t()> nodes);
  ~Quotas() override;
  // Call it before destruction. Later changes that need a count fail.
  Task<void> stop() { return group_.stop(); }

  Task<Result<std::unique_ptr<Reservation>>> reserve(Ancestors& ancestors, std::vector<Growth> growths,
                                                     Duration timeout) override;

  // The usage of a directory with a quota. `recent`: it may be some seconds old. `damaged` if a record in the
  // tree is unreadable.
  Task<Result<TreeUsage>> usage(Id directory, bool recent, Instant deadline);

  UsageCounter& counter() { return counter_; }

 private:
  struct Account;
  struct Demand;
  class Allowance;
  // The quotas that concern the growth of one directory.
  struct Concerned {
    const Growth* growth = nullptr;
    std::vector<AppliedQuota> to, from;
    bool operator==(const Concerned&) const = default;
  };
  // Leaves out the growths without quotas. The result points to the others.
  Task<Result<std::vector<Concerned>>> concerned_by(Ancestors& ancestors, const std::vector<Growth>& growths,
                                                    Ancestors::Source read, Instant deadline);
  // Keeps one demand for each quota.
  Task<Status> add_demands(const Concerned& quotas, std::vector<Demand>& demands, Instant deadline);
  Task<Result<TreeUsage>> usage_of(NamedUsage named, Instant deadline);
  Task<Result<std::unique_ptr<Reservation>>> find_headroom(Ancestors& ancestors,
                                                           const std::vector<Concerned>& concerned, Instant deadline);
  Task<Error> refusal(Ancestors& ancestors, const Demand& demand, Instant deadline);

  std::shared_ptr<Account> account_of(const Id& directory);
  void ask_for_count(const std::shared_ptr<Account>& account);
  Task<void> count(std::shared_ptr<Account> account);
  // Returns when a count has ended or failed; `busy` at the deadline.
  Task<Status> wait_for_count(std::shared_ptr<Account> account, Instant deadline);
  Duration left(Instant deadline) const { return std::max<Duration>(deadline - env_.now(), milliseconds(1)); }

  Env& env_;
  const std::function<std::size_t()> nodes_;
  UsageCounter counter_;
  LruCache<Id, std::shared_ptr<Account>> accounts_{kAccountsMax};  // shared with the changes that use them
  Semaphore counts_;
  TaskGroup group_;
};

}  // namespace vnetfs::node
