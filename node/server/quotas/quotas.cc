#include "node/server/quotas/quotas.h"

#include <algorithm>

#include "base/deadline.h"
#include "base/event.h"

namespace vnetfs::node {

namespace {

constexpr Duration kCountTimeout = std::chrono::hours(1);
constexpr Duration kPauseAfterFailure = milliseconds(200);

Error unknown_usage() {
  return Error(Code::damaged, "the usage for a quota is unknown: records cannot be read (see 'vortex doctor --deep')");
}

bool has(const std::vector<Id>& directories, const Id& id) {
  return std::ranges::find(directories, id) != directories.end();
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
      table_(env, records),
      ancestors_(env, records),
      counter_(env, records, leaders),
      counts_(env.loop(), kCountsAtOnce),
      group_(env.loop()) {}

Quotas::~Quotas() = default;

Task<void> Quotas::stop() {
  co_await group_.stop();
  co_await table_.stop();
}

Task<Result<bool>> Quotas::has_quota(Id directory, Duration timeout) {
  CO_RETURN_IF_ERROR(co_await table_.open(timeout));
  co_return table_.limits().contains(directory);
}

Task<Result<std::uint64_t>> Quotas::bytes_max(Id directory, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const std::vector<Id> limited, co_await above(directory, Ancestors::Source::cache, timeout));
  std::uint64_t lowest = kUnlimited;
  for (const Id& id : limited)
    if (const auto quota = table_.limits().find(id); quota != table_.limits().end())
      lowest = std::min(lowest, quota->second.bytes);
  co_return lowest;
}

Task<Result<std::vector<Id>>> Quotas::above(Id directory, Ancestors::Source read, Duration timeout) {
  CO_RETURN_IF_ERROR(co_await table_.open(timeout));
  std::vector<Id> found;
  if (table_.limits().empty()) co_return found;
  CO_ASSIGN_OR_RETURN(found, co_await ancestors_.ids_of(directory, read, timeout));
  std::erase_if(found, [this](const Id& id) { return !table_.limits().contains(id); });
  co_return found;
}

Task<Result<Quotas::Concerned>> Quotas::concerned_by(const Growth& growth, Ancestors::Source read, Instant deadline) {
  Concerned quotas;
  CO_ASSIGN_OR_RETURN(quotas.to, co_await above(growth.directory, read, left(deadline)));
  if (growth.move) {
    CO_ASSIGN_OR_RETURN(quotas.from, co_await above(growth.move->from, read, left(deadline)));
  }
  co_return quotas;
}

Task<Result<std::unique_ptr<QuotaGuard::Reservation>>> Quotas::reserve(Growth growth, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  CO_ASSIGN_OR_RETURN(const Concerned cached, co_await concerned_by(growth, Ancestors::Source::cache, deadline));
  if (cached.to.empty() && cached.from.empty()) co_return std::unique_ptr<Reservation>();
  auto headroom = co_await find_headroom(growth, cached, deadline);
  if (headroom.ok() || !is_quota_exceeded(headroom.error())) co_return headroom;
  // The directory may have been moved.
  CO_ASSIGN_OR_RETURN(const Concerned now, co_await concerned_by(growth, Ancestors::Source::records, deadline));
  if (now == cached) co_return headroom;
  co_return co_await find_headroom(growth, now, deadline);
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

Task<Result<std::vector<Quotas::Demand>>> Quotas::demands_of(const Growth& growth, const Concerned& quotas,
                                                             Instant deadline) {
  auto is_entered = [&quotas](const Id& id) { return !has(quotas.from, id); };
  auto is_left = [&quotas](const Id& id) { return !has(quotas.to, id); };
  const bool exchange = growth.move && growth.move->exchange;
  const bool crosses =
      std::ranges::any_of(quotas.to, is_entered) || (exchange && std::ranges::any_of(quotas.from, is_left));
  TreeUsage moved, replaced;
  if (growth.move && crosses) {
    CO_ASSIGN_OR_RETURN(moved, co_await usage_of(growth.move->moved, deadline));
    CO_ASSIGN_OR_RETURN(replaced, co_await usage_of(growth.move->replaced, deadline));
  }
  std::vector<Demand> demands;
  auto add = [this, &demands](const Id& directory, const TreeUsage& added) {
    if (added.empty()) return;
    const std::shared_ptr<Account> account = account_of(directory);
    demands.push_back({account, {.added = added, .nodes = nodes_(), .arrived = account->state.counts_begun()}});
  };
  for (const Id& id : quotas.to) add(id, is_entered(id) ? growth.added + (moved - replaced) : growth.added);
  for (const Id& id : quotas.from)
    if (exchange && is_left(id)) add(id, replaced - moved);
  co_return demands;
}

Task<Result<std::unique_ptr<QuotaGuard::Reservation>>> Quotas::find_headroom(const Growth& growth,
                                                                             const Concerned& quotas,
                                                                             Instant deadline) {
  CO_ASSIGN_OR_RETURN(std::vector<Demand> demands, co_await demands_of(growth, quotas, deadline));
  while (true) {
    std::shared_ptr<Account> undecided;
    for (Demand& demand : demands) {
      auto limit = table_.limits().find(demand.account->directory);
      if (limit == table_.limits().end()) continue;
      demand.request.limit = limit->second;
      const QuotaAccount& state = demand.account->state;
      const QuotaAccount::Verdict verdict = state.judge(demand.request, env_.now());
      const bool waits = verdict == QuotaAccount::Verdict::wait_for_count;
      if (waits || state.count_is_due(demand.request, env_.now())) ask_for_count(demand.account);
      if (waits) undecided = demand.account;
      if (verdict == QuotaAccount::Verdict::refuse) co_return co_await refusal(demand, deadline);
    }
    if (!undecided) co_return std::unique_ptr<Reservation>(std::make_unique<Allowance>(std::move(demands)));
    CO_RETURN_IF_ERROR(co_await wait_for_count(std::move(undecided), deadline));
  }
}

Task<Error> Quotas::refusal(const Demand& demand, Instant deadline) {
  const TreeUsage limit = demand.request.limit;
  const bool bytes = (demand.account->state.least_usage() + demand.request.added).bytes > limit.bytes;
  auto path = co_await ancestors_.present_path(demand.account->directory, left(deadline));
  if (path.is(Code::not_found)) co_return Error(Code::busy, "a directory above was removed meanwhile");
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
  if (auto known = accounts_.find(directory); known != accounts_.end()) return known->second;
  if (accounts_.size() >= table_.limits().size())
    std::erase_if(accounts_, [this](const auto& each) { return !table_.limits().contains(each.first); });
  return accounts_[directory] = std::make_shared<Account>(env_.loop(), directory);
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
