// Locks of programs, which apply to all mounts.
//
// The kernel names their owners by numbers that it uses again, while a lock may be released late. So the cluster knows
// an owner by another number: an open file that is locked by flock() as long as it is open, and a program that locks
// ranges until it closes the file.
#include <algorithm>
#include <tuple>

#include "base/decrease.h"
#include "node/client/mount/locks.h"
#include "node/client/mount/open_files.h"
#include "node/client/mount/snapshot_inodes.h"
#include "node/model/protocol/lock_rules.h"
#include "node/model/protocol/session_messages.h"

namespace vnetfs::node {

namespace {

constexpr Duration kStoreAgain = milliseconds(200);

bool is_whole(const AdvisoryLock& range) { return range.begin == 0 && range.end == AdvisoryLock::kEndMax; }

bool is_exclusive(const AdvisoryLock& lock) { return lock.exclusive; }

void note_granted(LockOwner& owner, const AdvisoryLock& lock, std::string handle) {
  take(owner.locks, lock);
  const bool writes = std::ranges::any_of(owner.locks.held, is_exclusive);
  owner.handle = writes ? std::move(handle) : std::string();
}

void note_released(OpenFile& file, const AdvisoryLock& range) {
  auto found = file.lock_owners.find(range.owner);
  if (found == file.lock_owners.end()) return;
  LockOwner& owner = found->second;
  (void)release(owner.locks, range);
  if (std::ranges::none_of(owner.locks.held, is_exclusive)) owner.handle.clear();
  // Otherwise, a request whose result is unknown may have locked another range.
  if (is_whole(range)) file.lock_owners.erase(found);
}

// close() does not wait until the locks of an open file are released. Programs of this machine must not notice that.
Task<Status> wait_for_closed(OpenFile& file) {
  while (file.unlocking > 0) CO_RETURN_IF_ERROR(co_await file.changed.notified());
  co_return Status();
}

}  // namespace

Error FileLocker::locks_lost() {
  return Error(Code::expired, "locks of the file were lost, because no node could be reached");
}

std::uint64_t FileLocker::find_owner(const FileUse& use, const AdvisoryLock& lock) {
  if (lock.kind == LockKind::whole) return use.whole_owner_;
  const auto& owners = use.inode_.file->range_owners;
  auto found = owners.find(lock.owner);
  return found == owners.end() ? 0 : found->second;
}

std::uint64_t FileLocker::number_owner(FileUse& use, const AdvisoryLock& lock) {
  std::uint64_t& number = lock.kind == LockKind::whole ? use.whole_owner_ : use->range_owners[lock.owner];
  if (number == 0) number = ++last_lock_owner_;
  use.lock_owners_.emplace(lock.kind, number);
  return number;
}

Task<Result<net::LockOutcome>> FileLocker::lock(FileUse& use, AdvisoryLock wanted, ClientSession::Ticket ticket) {
  // In a snapshot, there are no exclusive locks that a shared one could conflict with.
  if (wanted.exclusive) CO_RETURN_IF_ERROR(check_writable(use.inode()));
  if (use.inode().snapshot) co_return net::LockOutcome::granted;
  CO_RETURN_IF_ERROR(complete(wanted));
  if (ticket == 0) CO_RETURN_IF_ERROR(co_await wait_for_closed(*use));
  // If the request is cancelled, the lock may be acquired nevertheless, and must be released at the end.
  const std::uint64_t number = wanted.owner = number_owner(use, wanted);
  const bool wrote = use->lock_owners[number].writes();
  if (lost_locks(use->lock_owners[number])) co_return locks_lost();
  // A program that gives up its exclusive lock for a shared one lets others read.
  if (!wanted.exclusive && wrote) CO_RETURN_IF_ERROR(co_await files_.write_back().store(use.inode()));
  // The handle for changes under the lock must stay valid when the file is renamed.
  if (wanted.exclusive) CO_RETURN_IF_ERROR(co_await files_.pins().pin(use));
  if (use->handle.empty()) CO_RETURN_IF_ERROR(co_await files_.refresh(use.inode()));
  CO_ASSIGN_OR_RETURN(LockAnswer answer, co_await files_.lock_leases().lock(use, wanted, ticket));
  if (!answer.granted()) co_return answer.outcome;
  LockOwner& owner = use->lock_owners[number];
  if (lost_locks(owner)) {
    // The session was lost during the request, and this lock belongs to the next one.
    (void)(co_await files_.lock_leases().unlock(use, wanted)).ok();
    co_return locks_lost();
  }
  const bool first = owner.locks.held.empty();
  owner.session = files_.pins().sessions_lost();
  note_granted(owner, wanted, std::move(answer.handle));
  // The previous owner of the lock may have changed the file.
  Status current = co_await files_.validate(use.inode());
  if (current.ok()) co_return answer.outcome;
  // What the owner had locked before could be in the same range, and stays.
  if (first) (void)(co_await release_lock(use, wanted)).ok();
  co_return current.error();
}

// The next owner of the lock sees what was written under it. What cannot be stored now is given up: later, it could
// undo changes of the next owner.
Task<Status> FileLocker::store_before_unlock(FileUse& use, std::uint64_t owner) {
  Status stored = co_await files_.write_back().store(use.inode());
  auto writes = [&] {
    auto found = use->lock_owners.find(owner);
    return found != use->lock_owners.end() && found->second.writes();
  };
  auto waits = [&] { return !stored.ok() && writes() && use->unsaved(); };
  while (waits() && !lost_locks(*use) && may_succeed(stored.error())) {
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kStoreAgain));
    stored = co_await files_.write_back().store(use.inode());
  }
  if (!waits() || stored.is(Code::cancelled)) co_return stored;
  CO_RETURN_IF_ERROR(co_await files_.write_back().hold(use.inode()));
  files_.write_back().give_up(use.inode(), stored.error());
  files_.write_back().release(use.inode());
  co_return stored;
}

Task<Status> FileLocker::release_lock(FileUse& use, AdvisoryLock range) {
  Status stored = co_await store_before_unlock(use, range.owner);
  Status unlocked = Code::cancelled;
  if (!stored.is(Code::cancelled)) {
    note_released(*use, range);
    unlocked = co_await files_.lock_leases().unlock(use, range);
  }
  // A program was killed while it waited for this. Its locks must not stay.
  const bool later = unlocked.is(Code::cancelled) && !group_.cancelled();
  if (later) group_.spawn(unlock_later(use.inode(), range));
  co_return stored.ok() ? unlocked : stored;
}

Task<void> FileLocker::unlock_later(MountedInode& inode, AdvisoryLock range) {
  FileUse use(files_, inode);
  (void)(co_await release_lock(use, range)).ok();
}

Task<Status> FileLocker::unlock(FileUse& use, AdvisoryLock range) {
  range.owner = find_owner(use, range);
  if (range.owner == 0) co_return Status();
  co_return co_await release_lock(use, range);
}

Task<Status> FileLocker::unlock_closed(FileUse& use, std::uint64_t owner) {
  auto found = use->range_owners.find(owner);
  if (found == use->range_owners.end()) co_return Status();
  AdvisoryLock all{.owner = found->second};
  use->range_owners.erase(found);
  co_return co_await release_lock(use, all);
}

bool FileUse::has_locks() const {
  auto left = [this](const auto& owner) { return inode_.file->lock_owners.contains(owner.second); };
  return std::ranges::any_of(lock_owners_, left);
}

Task<Status> FileLocker::unlock_all(FileUse& use) {
  Status last;
  ++use->unlocking;
  while (!use.lock_owners_.empty()) {
    AdvisoryLock all;
    std::tie(all.kind, all.owner) = *use.lock_owners_.begin();
    use.lock_owners_.erase(use.lock_owners_.begin());
    if (!use->lock_owners.contains(all.owner)) continue;
    std::erase_if(use->range_owners, [&all](const auto& known) { return known.second == all.owner; });
    Status unlocked = co_await release_lock(use, all);
    if (!unlocked.ok()) last = std::move(unlocked);
  }
  decrease(use->unlocking);
  use->changed.notify_all();
  co_return last;
}

Task<Result<std::optional<AdvisoryLock>>> FileLocker::test_lock(FileUse& use, AdvisoryLock wanted) {
  if (use.inode().snapshot) co_return std::optional<AdvisoryLock>();
  CO_RETURN_IF_ERROR(co_await wait_for_closed(*use));
  if (use->handle.empty()) CO_RETURN_IF_ERROR(co_await files_.refresh(use.inode()));
  wanted.owner = find_owner(use, wanted);
  co_return co_await files_.lock_leases().test(use, wanted);
}

bool FileLocker::lost_locks(const LockOwner& owner) const {
  return !owner.locks.held.empty() && owner.session != files_.pins().sessions_lost();
}

bool FileLocker::lost_locks(const OpenFile& file) const {
  auto lost = [this](const auto& owner) { return owner.second.writes() && lost_locks(owner.second); };
  return std::ranges::any_of(file.lock_owners, lost);
}

Task<Status> FileLocker::check_locks(OpenFile& file, std::string refused) {
  CO_RETURN_IF_ERROR(co_await session_.secure(client_.timeout()));
  if (lost_locks(file)) co_return locks_lost();
  // The program has released the last range that it had locked.
  for (auto& [number, owner] : file.lock_owners)
    if (owner.handle == refused) owner.handle.clear();
  co_return Status();
}

}  // namespace vnetfs::node
