#include "node/client/mount/lock_leases.h"

#include "base/decrease.h"
#include "node/client/mount/open_files.h"
#include "node/model/protocol/lock_rules.h"

namespace vnetfs::node {

namespace {

// Requests for locks count for a lease, and it is kept, while they follow each other within this time.
constexpr Duration kLocksIdle = seconds(2);
// The pause after another client has used locks of the file, and after a refusal.
constexpr Duration kLocksSharedPause = seconds(1), kLocksRefusedPause = seconds(30);
// A lock adds two to the list at most, and releasing a range one.
constexpr std::size_t kLeasedLocksMax = net::LeaseLocksRequest::kLocksMax / 2;

}  // namespace

FileLocks LockLeases::locks_of(OpenFile& file) const {
  FileLocks all;
  for (const auto& [number, owner] : file.lock_owners)
    if (!files_.locks().lost_locks(owner))
      all.held.insert(all.held.end(), owner.locks.held.begin(), owner.locks.held.end());
  for (const auto& [ticket, waiter] : waiters_)
    if (waiter.file == &file) all.waiting.push_back({waiter.lock, ticket});
  return all;
}

void LockLeases::acquire_if_useful(MountedInode& inode) {
  OpenFile& file = *inode.file;
  LockLease& lease = file.lock_lease;
  const bool often =
      options_.lock_lease_after > 0 && inode.lockings.add(env_.now(), kLocksIdle) >= options_.lock_lease_after;
  if (!often || lease.state != LockLease::State::none || lease.requests > 0 || env_.now() < inode.lease_after) return;
  // The handle for changes under an exclusive lock would expire.
  if (!file.locked_handle().empty() || locks_of(file).held.size() >= kLeasedLocksMax || group_.cancelled()) return;
  lease = LockLease{.state = LockLease::State::acquiring};
  group_.spawn(hold(inode));
}

Task<void> LockLeases::hold(MountedInode& inode) {
  FileUse use(files_, inode);
  LockLease& lease = use->lock_lease;
  const Id hold = env_.random().id();
  leased_.emplace(hold, &*use);
  Result<WriteLease> prepared = Code::cancelled;
  const Status pinned = co_await files_.pins().pin(use);
  if (pinned.ok()) prepared = co_await leases_.prepare(hold, hold);
  if (prepared.ok()) {
    lease.session = files_.pins().sessions_lost();
    const net::LeaseLocksRequest request{prepared->session, use->handle, inode.id, hold, prepared->member};
    const auto granted = co_await session_.lease_locks(request);
    if (granted.ok() && granted->outcome == net::LockOutcome::granted) {
      lease.handle = granted->handle;
      lease.state = LockLease::State::held;
      lease.used = env_.now();
      use->changed.notify_all();
      co_await await_end(lease, use->changed);
    }
    // After an error, an earlier attempt may have succeeded.
    if (lease.state == LockLease::State::held || !granted.ok()) (void)(co_await return_lease(use, request)).ok();
    if (granted.is(Code::permission_denied)) inode.lease_after = env_.now() + kLocksRefusedPause;
    leases_.forget(hold);
  }
  if (lease.recalled || lease.handle.empty())
    inode.lease_after = std::max(inode.lease_after, env_.now() + kLocksSharedPause);
  leased_.erase(hold);
  lease.state = LockLease::State::none;
  use->changed.notify_all();
}

Task<void> LockLeases::await_end(LockLease& lease, Event& changed) {
  bool woken = !group_.cancelled();
  while (woken && !lease.recalled && env_.now() < lease.used + kLocksIdle) {
    const TimerId timer = env_.clock().call_at(lease.used + kLocksIdle, [&changed] { changed.notify_all(); });
    woken = co_await changed.wait();
    env_.clock().cancel(timer);
  }
}

Task<Status> LockLeases::return_lease(FileUse& use, net::LeaseLocksRequest request) {
  use->lock_lease.state = LockLease::State::returning;
  if (group_.cancelled()) co_return Code::cancelled;
  request.handle.clear();
  request.locks = locks_of(*use).held;
  while (true) {
    const auto returned = co_await session_.lease_locks(request);
    // The access key has too many locks. Until it has released some, the lease protects these.
    if (!returned.is(Code::too_large)) co_return Status();
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kLocksSharedPause));
  }
}

void LockLeases::recalled(const Id& hold) {
  const auto found = leased_.find(hold);
  if (found == leased_.end()) return;
  found->second->lock_lease.recalled = true;
  found->second->changed.notify_all();
}

void LockLeases::interrupt(ClientSession::Ticket ticket) {
  session_.interrupt(ticket);
  const auto found = waiters_.find(ticket);
  if (found == waiters_.end()) return;
  found->second.interrupted = true;
  found->second.file->changed.notify_all();
}

bool LockLeases::is_interrupted(ClientSession::Ticket ticket) const {
  const auto found = waiters_.find(ticket);
  return found != waiters_.end() && found->second.interrupted;
}

Task<Result<bool>> LockLeases::await_settled(FileUse& use, ClientSession::Ticket ticket) {
  LockLease& lease = use->lock_lease;
  while (lease.state != LockLease::State::none && !is_interrupted(ticket)) {
    if (lease.state == LockLease::State::held && !lease.recalled) {
      const bool valid = session_.valid() && lease.session == files_.pins().sessions_lost();
      lease.used = env_.now();
      if (valid && locks_of(*use).held.size() < kLeasedLocksMax) co_return true;
      lease.recalled = true;
      use->changed.notify_all();
    }
    CO_RETURN_IF_ERROR(co_await use->changed.notified());
  }
  co_return false;
}

// Nothing if the cluster must be asked.
Task<Result<std::optional<LockAnswer>>> LockLeases::lock_here(FileUse& use, AdvisoryLock wanted,
                                                              ClientSession::Ticket ticket) {
  while (true) {
    CO_ASSIGN_OR_RETURN(const bool leased, co_await await_settled(use, ticket));
    if (is_interrupted(ticket)) co_return LockAnswer{.outcome = net::LockOutcome::withdrawn};
    if (!leased) co_return std::nullopt;
    const FileLocks locks = locks_of(*use);
    if (blocker(locks, wanted) == nullptr) {
      // A shared lock may take the place of an exclusive one.
      use->changed.notify_all();
      co_return LockAnswer{.handle = use->lock_lease.handle};
    }
    if (ticket == 0) co_return LockAnswer{.outcome = net::LockOutcome::blocked};
    if (would_deadlock(locks, wanted)) co_return LockAnswer{.outcome = net::LockOutcome::deadlock};
    CO_RETURN_IF_ERROR(co_await use->changed.notified());
  }
}

Task<Result<LockAnswer>> LockLeases::lock(FileUse& use, AdvisoryLock wanted, ClientSession::Ticket ticket) {
  acquire_if_useful(use.inode());
  if (ticket != 0) waiters_.emplace(ticket, Waiter{&*use, wanted});
  auto here = co_await lock_here(use, wanted, ticket);
  waiters_.erase(ticket);
  if (!here.ok()) co_return here.error();
  if (*here) co_return std::move(**here);
  ++use->lock_lease.requests;
  auto answer = co_await session_.lock(use.inode().id, use->handle, wanted, ticket);
  decrease(use->lock_lease.requests);
  co_return answer;
}

Task<Result<std::optional<AdvisoryLock>>> LockLeases::test(FileUse& use, AdvisoryLock wanted) {
  CO_ASSIGN_OR_RETURN(const bool leased, co_await await_settled(use, 0));
  if (leased) {
    const FileLocks locks = locks_of(*use);
    const AdvisoryLock* found = blocker(locks, wanted);
    co_return found != nullptr ? std::optional(*found) : std::nullopt;
  }
  ++use->lock_lease.requests;
  auto answer = co_await session_.test_lock(use.inode().id, use->handle, wanted, client_.timeout());
  decrease(use->lock_lease.requests);
  co_return answer;
}

Task<Status> LockLeases::unlock(FileUse& use, AdvisoryLock range) {
  use->changed.notify_all();
  // A lease that is being returned may still name the range.
  CO_ASSIGN_OR_RETURN(const bool leased, co_await await_settled(use, 0));
  if (leased) co_return Status();
  ++use->lock_lease.requests;
  Status unlocked = co_await session_.unlock(use.inode().id, range);
  decrease(use->lock_lease.requests);
  co_return unlocked;
}

}  // namespace vnetfs::node
