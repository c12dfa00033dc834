#include "node/server/quotas/quotas.h"

#include <algorithm>

#include "base/deadline.h"
#include "base/event.h"
#include "node/model/ledger/outbox.h"

namespace vnetfs::node {

namespace {

constexpr Duration kCountTimeout = std::chrono::hours(1);
constexpr Duration kPauseAfterFailure = milliseconds(200);

Error unknown_usage() {
  return Error(Code::damaged, "the usage for a quota is unknown: records cannot be read (see 'vortex doctor --deep')");
}

bool has_quota_of(const std::vector<AppliedQuota>& quotas, const Id& directory) {
  return std::ranges::contains(quotas, directory, &AppliedQuota::directory);
}

Task<Status> wait_for(Event& event) {
  const bool woken = co_await event.wait();
  if (!woken) co_return Code::cancelled;
  co_return Status();
}

}  // namespace

struct Quotas::Account {
  Account(Loop& loop, const Id& its_directory) : directory(its_directory), counted(loop) {}
  const Id directory;
  QuotaAccount state;
  bool counting = false;
  Event counted;
};

struct Quotas::Demand {
  std::shared_ptr<Account> account;
  QuotaAccount::Request request;
};

class Quotas::Allowance final : public Reservation {
 public:
  explicit Allowance(std::vector<Demand> demands) : demands_(std::move(demands)) {
    for (const Demand& demand : demands_) demand.account->state.begin_change(demand.request.added);
  }
  ~Allowance() override {
    for (const Demand& demand : demands_) demand.account->state.end_change(demand.request.added);
  }
  Allowance(const Allowance&) = delete;
  Allowance& operator=(const Allowance&) = delete;

 private:
  const std::vector<Demand> demands_;
};

Quotas::Quotas(Env& env, dht::Records& records, CountingLeaders* leaders, std::function<std::size_t()> nodes)
    : env_(env),
      nodes_(std::move(nodes)),
      counter_(env, records, leaders),
      counts_(env.loop(), kCountsAtOnce),
      group_(env.loop()) {}

Quotas::~Quotas() = default;

Task<Result<std::vector<Quotas::Concerned>>> Quotas::concerned_by(Ancestors& ancestors,
                                                                  const std::vector<Growth>& growths,
                                                                  Ancestors::Source read, Instant deadline) {
  std::vector<Concerned> all;
  for (const Growth& growth : growths) {
    Concerned quotas{.growth = &growth};
    CO_ASSIGN_OR_RETURN(quotas.to, co_await ancestors.quotas_in(growth.directory, read, left(deadline)));
    if (growth.move) {
      CO_ASSIGN_OR_RETURN(quotas.from, co_await ancestors.quotas_in(growth.move->from, read, left(deadline)));
    }
    if (!quotas.to.empty() || !quotas.from.empty()) all.push_back(std::move(quotas));
  }
  co_return all;
}

Task<Result<std::unique_ptr<QuotaGuard::Reservation>>> Quotas::reserve(Ancestors& ancestors,
                                                                       std::vector<Growth> growths, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  CO_ASSIGN_OR_RETURN(const auto cached, co_await concerned_by(ancestors, growths, Ancestors::Source::cache, deadline));
  if (cached.empty()) co_return std::unique_ptr<Reservation>();
  auto headroom = co_await find_headroom(ancestors, cached, deadline);
  if (headroom.ok() || !is_quota_exceeded(headroom.error())) co_return headroom;
  // The directory may have been moved, or the limit raised.
  CO_ASSIGN_OR_RETURN(const auto now, co_await concerned_by(ancestors, growths, Ancestors::Source::records, deadline));
  if (now == cached) co_return headroom;
  co_return co_await find_headroom(ancestors, now, deadline);
}

Task<Result<TreeUsage>> Quotas::usage_of(NamedUsage named, Instant deadline) {
  if (!named.to_count) co_return named.known;
  auto counted = co_await counter_.count(*named.to_count, deadline);
  if (counted.is(Code::timed_out))
    co_return Error(Code::busy, "what is moved under a quota must be counted, which takes longer than the timeout");
  if (!counted.ok()) co_return counted.error();
  if (counted->unreadable > 0) co_return unknown_usage();
  co_return named.known + counted->usage;
}

Task<Status> Quotas::add_demands(const Concerned& quotas, std::vector<Demand>& demands, Instant deadline) {
  const Growth& growth = *quotas.growth;
  auto is_entered = [&quotas](const AppliedQuota& quota) { return !has_quota_of(quotas.from, quota.directory); };
  auto is_left = [&quotas](const AppliedQuota& quota) { return !has_quota_of(quotas.to, quota.directory); };
  const bool exchange = growth.move && growth.move->exchange;
  const bool crosses =
      std::ranges::any_of(quotas.to, is_entered) || (exchange && std::ranges::any_of(quotas.from, is_left));
  TreeUsage moved, replaced;
  if (growth.move && crosses) {
    CO_ASSIGN_OR_RETURN(moved, co_await usage_of(growth.move->moved, deadline));
    CO_ASSIGN_OR_RETURN(replaced, co_await usage_of(growth.move->replaced, deadline));
  }
  auto add = [this, &demands](const AppliedQuota& quota, const TreeUsage& added) {
    if (added.empty()) return;
    const std::shared_ptr<Account> account = account_of(quota.directory);
    auto demand = std::ranges::find(demands, account, &Demand::account);
    if (demand == demands.end())
      demand = demands.insert(
          demand, Demand{account, {.limit = quota.limit, .nodes = nodes_(), .arrived = account->state.counts_begun()}});
    demand->request.added = demand->request.added + added;
  };
  for (const AppliedQuota& quota : quotas.to)
    add(quota, is_entered(quota) ? growth.added + (moved - replaced) : growth.added);
  for (const AppliedQuota& quota : quotas.from)
    if (exchange && is_left(quota)) add(quota, replaced - moved);
  co_return Status();
}

Task<Result<std::unique_ptr<QuotaGuard::Reservation>>> Quotas::find_headroom(Ancestors& ancestors,
                                                                             const std::vector<Concerned>& concerned,
                                                                             Instant deadline) {
  std::vector<Demand> demands;
  for (const Concerned& quotas : concerned) CO_RETURN_IF_ERROR(co_await add_demands(quotas, demands, deadline));
  while (true) {
    std::shared_ptr<Account> undecided;
    for (const Demand& demand : demands) {
      const QuotaAccount& state = demand.account->state;
      const QuotaAccount::Verdict verdict = state.judge(demand.request, env_.now());
      const bool waits = verdict == QuotaAccount::Verdict::wait_for_count;
      if (waits || state.count_is_due(demand.request, env_.now())) ask_for_count(demand.account);
      if (waits) undecided = demand.account;
      if (verdict == QuotaAccount::Verdict::refuse) co_return co_await refusal(ancestors, demand, deadline);
    }
    if (!undecided) co_return std::unique_ptr<Reservation>(std::make_unique<Allowance>(std::move(demands)));
    CO_RETURN_IF_ERROR(co_await wait_for_count(std::move(undecided), deadline));
  }
}

Task<Error> Quotas::refusal(Ancestors& ancestors, const Demand& demand, Instant deadline) {
  const TreeUsage limit = demand.request.limit;
  const bool bytes = (demand.account->state.least_usage() + demand.request.added).bytes > limit.bytes;
  auto path = co_await ancestors.path_of(demand.account->directory, Ancestors::Source::records, left(deadline));
  if (path.is(Code::not_found)) co_return Error(Code::busy, "a directory above was removed meanwhile");
  if (path.is(Code::stale)) co_return quota_exceeded(unknown_path(demand.account->directory), limit, bytes);
  if (!path.ok()) co_return path.error();
  co_return quota_exceeded(path->to_string(), limit, bytes);
}

Task<Result<TreeUsage>> Quotas::usage(Id directory, bool recent, Instant deadline) {
  const std::shared_ptr<Account> account = account_of(directory);
  const std::uint64_t arrived = account->state.counts_begun();
  while (!account->state.counted_since(arrived) && !(recent && account->state.is_valid(env_.now())))
    CO_RETURN_IF_ERROR(co_await wait_for_count(account, deadline));
  if (!account->state.is_complete()) co_return unknown_usage();
  co_return account->state.usage();
}

std::shared_ptr<Quotas::Account> Quotas::account_of(const Id& directory) {
  std::shared_ptr<Account>& account = accounts_[directory];
  if (!account) account = std::make_shared<Account>(env_.loop(), directory);
  return account;
}

void Quotas::ask_for_count(const std::shared_ptr<Account>& account) {
  if (!group_.cancelled() && !std::exchange(account->counting, true)) group_.spawn(count(account));
}

// It always waits first, so it does not end before ask_for_count() returns.
Task<void> Quotas::count(std::shared_ptr<Account> account) {
  (void)(co_await sleep_for(env_, std::max(account->state.pause_until() - env_.now(), Duration(1)))).ok();
  auto permit = co_await counts_.acquire(1);
  if (permit.ok() && !group_.cancelled()) {
    account->state.begin_count();
    auto counted = co_await counter_.count(account->directory, env_.now() + kCountTimeout);
    permit->release();
    if (counted.ok()) account->state.end_count(*counted, env_.now());
    if (!counted.ok()) (void)(co_await sleep_for(env_, kPauseAfterFailure)).ok();
  }
  CHECK_MSG(account->counting, "only one count of a directory runs at a time");
  account->counting = false;
  account->counted.notify_all();
}

Task<Status> Quotas::wait_for_count(std::shared_ptr<Account> account, Instant deadline) {
  ask_for_count(account);
  Status woken = Code::timed_out;
  if (account->counting && env_.now() < deadline)
    woken = co_await with_deadline<void>(env_, deadline, wait_for(account->counted));
  if (woken.is(Code::timed_out)) co_return Error(Code::busy, "the usage under a quota could not be counted in time");
  co_return woken;
}

}  // namespace vnetfs::node
