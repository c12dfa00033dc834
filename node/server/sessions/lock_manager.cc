#include "node/server/sessions/lock_manager.h"

#include <algorithm>

#include "node/model/protocol/lock_rules.h"
#include "node/model/protocol/session_messages.h"
#include "node/model/schema/attempt.h"
#include "node/model/schema/batch_plan.h"
#include "node/model/schema/footprint.h"
#include "node/server/namespace/quota_checks.h"

namespace vnetfs::node {

namespace {

// How often a waiting request looks again, in case that the lock is released through another member.
constexpr Duration kLockPollMin = milliseconds(10), kLockPollMax = milliseconds(250);
// Clients that use a file at the same time do not wait for a renewal in each request.
constexpr Duration kAliveFor = seconds(10);

Error too_many() {
  return Error(Code::too_large,
               "the file has " + std::to_string(FileLocks::kLocksMax) + " locks, which is the maximum");
}

// The new number of locks and waiting requests of a session.
struct LockCount {
  Id session;
  std::size_t count = 0;
  bool raised = false;
};
std::vector<LockCount> changed_counts(const FileLocks& before, const FileLocks& after) {
  std::map<Id, std::size_t> old_counts = counts_by_session(before), new_counts = counts_by_session(after);
  for (const auto& [session, count] : old_counts) new_counts.try_emplace(session, 0);
  std::vector<LockCount> changed;
  for (const auto& [session, count] : new_counts)
    if (count != old_counts[session]) changed.push_back(LockCount{session, count, count > old_counts[session]});
  return changed;
}

FootprintGrowth space_for_locks(const FileLocks& before, const FileLocks& after) {
  // A lock that stands for a lease is twice as large.
  auto size = [](const FileLocks& locks) {
    const auto leases =
        std::ranges::count_if(locks.held, [](const AdvisoryLock& lock) { return lock.lease.has_value(); });
    return locks.held.size() + locks.waiting.size() + std::size_t(leases);
  };
  if (size(after) <= size(before)) return {};
  auto was_held = [&before](const AdvisoryLock& lock) {
    return std::ranges::any_of(before.held, [&lock](const AdvisoryLock& old) {
      const bool covers =
          old.kind == lock.kind && old.owner == lock.owner && old.begin <= lock.begin && lock.end <= old.end;
      return (covers || old.lease) && old.session == lock.session;
    });
  };
  // Returning a lease, or releasing the middle of a range, can add locks, too. A new lock is the last one.
  const bool releases = after.waiting.size() <= before.waiting.size() && was_held(after.held.back());
  return {(size(after) - size(before)) * kRecordFootprint, releases ? SpaceUse::session : SpaceUse::history};
}

}  // namespace

LockManager::LockManager(Tree& tree, dht::Records& records, SessionRegistry& sessions, std::size_t of_key_max)
    : env_(tree.env()),
      tree_(tree),
      records_(records),
      sessions_(sessions),
      leases_(tree.options().leases),
      limit_("locks", of_key_max, std::bind_front(&LockManager::read_count, this)) {}

Task<Result<std::size_t>> LockManager::read_count(Id file, Id session, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Known known, co_await read(file, env_.now() + timeout));
  co_return counts_by_session(known.value)[session];
}

Task<Result<LockManager::Known>> LockManager::read(Id file, Instant deadline) {
  const Duration left = deadline - env_.now();
  if (left <= Duration(0)) co_return Code::timed_out;
  co_return co_await read_stored<FileLocks>(records_, key_of(file, RecordKind::locks), left);
}

Task<Result<bool>> LockManager::replace(Id file, Known before, FileLocks after, Instant deadline,
                                        std::optional<Id> attempt) {
  const std::vector<LockCount> counts = changed_counts(before.value, after);
  for (const LockCount& now : counts) {
    if (!now.raised) continue;
    if (exceeds_share(before.value, after, key_tag(now.session)))
      co_return Error(Code::too_large, "this access key has too many shared locks on the file");
    CO_RETURN_IF_ERROR(co_await limit_.raise(file, now.session, now.count, deadline - env_.now()));
  }
  const FootprintGrowth growth = space_for_locks(before.value, after);
  CO_ASSIGN_OR_RETURN(const auto space, co_await tree_.tenant_space->reserve(after.tenant, growth.bytes, growth.use));
  dht::Key key = key_of(file, RecordKind::locks);
  BatchPlan plan;
  plan.require_version(key, before.version);
  const std::optional<std::size_t> if_cancelled = require_not_cancelled(plan, file, attempt);
  plan.write(std::move(key), encode_record(after));
  const std::set<Id> old_holds = holds(before.value), new_holds = holds(after);
  for (const Id& hold : old_holds)
    if (!new_holds.contains(hold)) plan.erase(lock_hold_key(file, hold));
  for (const Id& hold : new_holds)
    if (!old_holds.contains(hold)) plan.write(lock_hold_key(file, hold), encode_record(LockHold()));
  const Duration left = std::max<Duration>(deadline - env_.now(), milliseconds(1));
  auto committed = co_await records_.commit(plan.take(), left);
  // Read again: every change can be repeated.
  if (committed.is(Code::outcome_unknown)) co_return false;
  if (!committed.ok()) co_return committed.error();
  if (!committed->done && committed->failed == if_cancelled) co_return attempt_cancelled();
  if (!committed->done) co_return false;
  for (const LockCount& now : counts) limit_.set(file, now.session, now.count);
  wake_waiting(file, before.value, after);
  co_return true;
}

Task<Status> LockManager::change(Id file, Edit edit, Duration timeout, std::optional<Id> attempt) {
  const Instant deadline = env_.now() + timeout;
  bool done = false;
  while (!done) {
    CO_ASSIGN_OR_RETURN(Known known, co_await read(file, deadline));
    FileLocks locks = known.value;
    if (!edit(locks)) co_return Status();
    CO_ASSIGN_OR_RETURN(done, co_await replace(file, std::move(known), std::move(locks), deadline, attempt));
  }
  co_return Status();
}

Task<Result<std::optional<AdvisoryLock>>> LockManager::blocker_now(Id file, FileLocks& locks,
                                                                   const AdvisoryLock& wanted, Instant deadline) {
  std::optional<AdvisoryLock> found;
  while (const AdvisoryLock* held = blocker(locks, wanted)) {
    found = *held;
    if (found->session == wanted.session) break;
    const Duration left = std::max<Duration>(deadline - env_.now(), milliseconds(1));
    CO_ASSIGN_OR_RETURN(bool there, co_await sessions_.exists(found->session, left));
    if (there && found->lease && leases_ != nullptr)
      leases_->recall(FoundLease{key_of(file, RecordKind::locks), found->lease->hold, *found->lease});
    if (there) break;
    release_session(locks, found->session);
    found.reset();
  }
  co_return found;
}

Task<Result<LockAnswer>> LockManager::lock(Id file, AdvisoryLock wanted, std::uint64_t ticket, Duration wait,
                                           Duration timeout, std::optional<Id> attempt, TenantTag tenant) {
  const Instant deadline = env_.now() + timeout, until = env_.now() + wait;
  Duration pause = kLockPollMin;
  bool registered = false;   // by this call
  dht::Version checked = 0;  // of the locks, when a deadlock was last searched
  while (true) {
    CO_ASSIGN_OR_RETURN(Known known, co_await read(file, deadline));
    FileLocks locks = known.value;
    if (tenant) locks.tenant = tenant;
    const bool listed = ticket != 0 && waits(locks, wanted.session, ticket);
    LockAnswer answer;
    if (registered && !listed) {
      answer.outcome = net::LockOutcome::withdrawn;
      co_return answer;
    }
    CO_ASSIGN_OR_RETURN(answer.blocked_by, co_await blocker_now(file, locks, wanted, deadline));
    if (!answer.blocked_by) {
      if (listed) (void)vnetfs::node::withdraw(locks, wanted.session, ticket);
      wanted.hold = env_.random().id();
      take(locks, wanted);
      CHECK_MSG(!locks.held.empty() && locks.held.back().session == wanted.session,
                "a client must get the hold of its own lock");
      answer.hold = locks.held.back().hold;
      if (locks.held.size() > FileLocks::kLocksMax) co_return too_many();
      CO_ASSIGN_OR_RETURN(bool done, co_await replace(file, std::move(known), std::move(locks), deadline, attempt));
      if (done) co_return answer;
      registered = false;  // the lock may have been acquired, although the outcome is unknown
      continue;
    }
    answer.outcome = net::LockOutcome::blocked;
    if (ticket == 0) co_return answer;
    const bool changed = std::exchange(checked, known.version) != known.version || checked == 0;
    if (changed && would_deadlock(locks, wanted)) {
      answer.outcome = net::LockOutcome::deadlock;
      if (listed) CO_RETURN_IF_ERROR(co_await withdraw(file, wanted.session, ticket, deadline - env_.now(), attempt));
      co_return answer;
    }
    if (!listed) {
      if (locks.waiting.size() >= FileLocks::kLocksMax) co_return too_many();
      locks.waiting.push_back({.lock = wanted, .ticket = ticket});
      CO_ASSIGN_OR_RETURN(registered, co_await replace(file, std::move(known), std::move(locks), deadline, attempt));
      if (!registered) continue;
    }
    registered = true;
    if (env_.now() >= until) co_return answer;
    CO_RETURN_IF_ERROR(co_await wait_for_release(file, std::min<Duration>(pause, until - env_.now())));
    pause = std::min(2 * pause, kLockPollMax);
  }
}

Task<Result<LockAnswer>> LockManager::test(Id file, AdvisoryLock wanted, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  CO_ASSIGN_OR_RETURN(Known known, co_await read(file, deadline));
  LockAnswer answer;
  CO_ASSIGN_OR_RETURN(answer.blocked_by, co_await blocker_now(file, known.value, wanted, deadline));
  if (answer.blocked_by) answer.outcome = net::LockOutcome::blocked;
  co_return answer;
}

Task<Result<bool>> LockManager::is_alive(Id file, Id session, std::map<Id, dht::Version>& first, Instant deadline) {
  const std::pair<Id, Id> holder(file, session);
  if (const Instant* seen = alive_.find(holder); seen && env_.now() < *seen + kAliveFor) co_return true;
  const Duration left = std::max<Duration>(deadline - env_.now(), milliseconds(1));
  CO_ASSIGN_OR_RETURN(const dht::Version version, co_await sessions_.version(session, left));
  if (version == 0 || first.try_emplace(session, version).first->second == version) co_return false;
  alive_[holder] = env_.now();
  co_return true;
}

// Programs conclude from a shared lock that another process uses the file and keeps it in order. SQLite, for example,
// then trusts the index of its log, whose last changes a dead machine has not stored.
Task<Result<LockAnswer>> LockManager::try_lock(Id file, AdvisoryLock wanted, bool only_test, Duration wait,
                                               Duration timeout, std::optional<Id> attempt, TenantTag tenant) {
  const Instant deadline = env_.now() + timeout, until = env_.now() + wait;
  std::map<Id, dht::Version> first;
  for (Duration pause = kLockPollMin;; pause = std::min(2 * pause, kLockPollMax)) {
    LockAnswer answer;
    if (only_test) {
      CO_ASSIGN_OR_RETURN(answer, co_await test(file, wanted, deadline - env_.now()));
    } else {
      CO_ASSIGN_OR_RETURN(answer, co_await lock(file, wanted, 0, Duration(0), deadline - env_.now(), attempt, tenant));
    }
    const std::optional<AdvisoryLock>& held = answer.blocked_by;
    if (wait == Duration(0) || !held || held->session == wanted.session) co_return answer;
    if (!held->lease) {
      if (held->exclusive) co_return answer;
      CO_ASSIGN_OR_RETURN(const bool alive, co_await is_alive(file, held->session, first, deadline));
      if (alive) co_return answer;
    }
    answer.outcome = net::LockOutcome::undecided;
    if (env_.now() >= until) co_return answer;
    CO_RETURN_IF_ERROR(co_await wait_for_release(file, std::min<Duration>(pause, until - env_.now())));
  }
}

Task<Status> LockManager::unlock(Id file, AdvisoryLock range, Duration timeout, std::optional<Id> attempt) {
  // Releasing the middle of a lock leaves two.
  bool full = false;
  Edit edit = [range, &full](FileLocks& locks) {
    const std::size_t locks_max = std::max(locks.held.size(), FileLocks::kLocksMax);
    const bool released = release(locks, range);
    full = locks.held.size() > locks_max;
    return released && !full;
  };
  CO_RETURN_IF_ERROR(co_await change(file, std::move(edit), timeout, attempt));
  if (full) co_return too_many();
  co_return Status();
}

Task<Status> LockManager::withdraw(Id file, Id session, std::uint64_t ticket, Duration timeout,
                                   std::optional<Id> attempt) {
  Edit edit = [session, ticket](FileLocks& locks) { return vnetfs::node::withdraw(locks, session, ticket); };
  return change(file, std::move(edit), timeout, attempt);
}

Task<Result<LockAnswer>> LockManager::grant_lease(Id file, WriteLease lease, Duration timeout,
                                                  std::optional<Id> attempt, TenantTag tenant) {
  LockAnswer answer;
  Edit edit = [&](FileLocks& locks) {
    if (tenant) locks.tenant = tenant;
    const AdvisoryLock* before = find_lease(locks, lease);
    answer.hold = before != nullptr ? before->hold : env_.random().id();
    const bool changed = before == nullptr && node::grant_lease(locks, lease, answer.hold);
    answer.outcome = before != nullptr || changed ? net::LockOutcome::granted : net::LockOutcome::blocked;
    return changed;
  };
  CO_RETURN_IF_ERROR(co_await change(file, std::move(edit), timeout, attempt));
  co_return answer;
}

Task<Status> LockManager::return_lease(Id file, WriteLease lease, std::vector<AdvisoryLock> granted, Duration timeout,
                                       std::optional<Id> attempt) {
  Edit edit = [lease, granted = std::move(granted)](FileLocks& locks) {
    return node::return_lease(locks, lease, granted);
  };
  return change(file, std::move(edit), timeout, attempt);
}

Task<Status> LockManager::release_sessions(Id file, std::vector<Id> sessions, Duration timeout) {
  Edit edit = [sessions = std::move(sessions)](FileLocks& locks) {
    const std::size_t before = locks.held.size() + locks.waiting.size();
    for (const Id& session : sessions) release_session(locks, session);
    return locks.held.size() + locks.waiting.size() < before;
  };
  return change(file, std::move(edit), timeout, std::nullopt);
}

Task<Status> LockManager::wait_for_release(Id file, Duration limit) {
  WaitPoint point(env_.loop());
  auto entry = waiting_.emplace(file, &point);

  const TimerId timer = env_.clock().call_at(env_.now() + limit, [&point] { point.wake(); });
  const bool woken = co_await point.wait();
  env_.clock().cancel(timer);
  waiting_.erase(entry);
  if (!woken) co_return Code::cancelled;
  co_return Status();
}

void LockManager::wake_waiting(const Id& file, const FileLocks& before, const FileLocks& after) {
  auto [first, last] = waiting_.equal_range(file);
  if (first == last) return;
  auto gone = [&after](const AdvisoryLock& held) { return !std::ranges::contains(after.held, held); };
  if (std::ranges::none_of(before.held, gone)) return;
  for (; first != last; ++first) first->second->wake();
}

}  // namespace vnetfs::node
