#include "node/model/protocol/lock_rules.h"

#include <algorithm>

namespace vnetfs::node {

namespace {

bool overlap(const AdvisoryLock& a, const AdvisoryLock& b) { return a.begin < b.end && b.begin < a.end; }

bool blocks(const AdvisoryLock& held, const AdvisoryLock& wanted) {
  return held.kind == wanted.kind && (held.exclusive || wanted.exclusive) && overlap(held, wanted) &&
         !same_owner(held, wanted);
}

}  // namespace

Status complete(AdvisoryLock& lock) {
  if (lock.kind == LockKind::whole) {
    lock.begin = 0;
    lock.end = AdvisoryLock::kEndMax;
  }
  return lock.begin < lock.end ? Status() : Status(Error(Code::invalid_argument, "the range of a lock is empty"));
}

bool same_owner(const AdvisoryLock& a, const AdvisoryLock& b) {
  return a.kind == b.kind && a.owner == b.owner && a.session == b.session;
}

const AdvisoryLock* blocker(const FileLocks& locks, const AdvisoryLock& wanted) {
  auto found = std::ranges::find_if(locks.held, [&wanted](const AdvisoryLock& held) { return blocks(held, wanted); });
  return found == locks.held.end() ? nullptr : &*found;
}

bool release(FileLocks& locks, const AdvisoryLock& range) {
  std::vector<AdvisoryLock> kept;
  kept.reserve(locks.held.size() + 1);
  bool released = false;
  for (const AdvisoryLock& held : locks.held) {
    if (!same_owner(held, range) || !overlap(held, range)) {
      kept.push_back(held);
      continue;
    }
    released = true;
    AdvisoryLock before = held, after = held;
    before.end = range.begin;
    after.begin = range.end;
    if (before.begin < before.end) kept.push_back(before);
    if (after.begin < after.end) kept.push_back(after);
  }
  locks.held = std::move(kept);
  return released;
}

void take(FileLocks& locks, AdvisoryLock lock) {
  CHECK_MSG(blocker(locks, lock) == nullptr, "a lock is taken only when nothing blocks it");
  CHECK(lock.begin < lock.end);
  for (const AdvisoryLock& held : locks.held)
    if (same_owner(held, lock)) lock.hold = held.hold;
  release(locks, lock);
  // Merge it with its neighbours, so that the list stays as short as possible.
  for (std::size_t i = 0; i < locks.held.size();) {
    const AdvisoryLock& held = locks.held[i];
    const bool adjacent = held.end == lock.begin || lock.end == held.begin;
    if (!adjacent || !same_owner(held, lock) || held.exclusive != lock.exclusive) {
      ++i;
      continue;
    }
    lock.begin = std::min(lock.begin, held.begin);
    lock.end = std::max(lock.end, held.end);
    locks.held.erase(locks.held.begin() + static_cast<std::ptrdiff_t>(i));
  }
  locks.held.push_back(lock);
}

void release_session(FileLocks& locks, const Id& session) {
  std::erase_if(locks.held, [&session](const AdvisoryLock& held) { return held.session == session; });
  std::erase_if(locks.waiting, [&session](const WaitingLock& waiting) { return waiting.lock.session == session; });
}

const AdvisoryLock* find_lease(const FileLocks& locks, const WriteLease& lease) {
  auto is_lease = [&lease](const AdvisoryLock& held) { return held.lease && held.lease->is(lease); };
  auto found = std::ranges::find_if(locks.held, is_lease);
  return found == locks.held.end() ? nullptr : &*found;
}

bool grant_lease(FileLocks& locks, const WriteLease& lease, const Id& hold) {
  auto is_other = [&lease](const AdvisoryLock& held) { return held.session != lease.session; };
  if (!locks.waiting.empty() || std::ranges::any_of(locks.held, is_other)) return false;
  locks.held.clear();
  for (const LockKind kind : {LockKind::range, LockKind::whole})
    locks.held.push_back({.kind = kind, .exclusive = true, .session = lease.session, .hold = hold, .lease = lease});
  return true;
}

bool return_lease(FileLocks& locks, const WriteLease& lease, std::vector<AdvisoryLock> granted) {
  const AdvisoryLock* leased = find_lease(locks, lease);
  if (leased == nullptr) return false;
  // Changes under these locks depend on it.
  const Id hold = leased->hold;
  locks.held.clear();
  for (AdvisoryLock& lock : granted) {
    lock.session = lease.session;
    lock.hold = hold;
    lock.lease.reset();
    if (complete(lock).ok() && blocker(locks, lock) == nullptr) take(locks, lock);
  }
  return true;
}

bool withdraw(FileLocks& locks, const Id& session, std::uint64_t ticket) {
  auto meant = [&](const WaitingLock& waiting) { return waiting.ticket == ticket && waiting.lock.session == session; };
  return std::erase_if(locks.waiting, meant) > 0;
}

bool waits(const FileLocks& locks, const Id& session, std::uint64_t ticket) {
  auto meant = [&](const WaitingLock& waiting) { return waiting.ticket == ticket && waiting.lock.session == session; };
  return std::ranges::any_of(locks.waiting, meant);
}

bool would_deadlock(const FileLocks& locks, const AdvisoryLock& wanted) {
  if (wanted.kind != LockKind::range) return false;
  std::vector<const AdvisoryLock*> requests(1, &wanted);
  std::set<std::pair<Id, std::uint64_t>> seen;
  while (!requests.empty()) {
    const AdvisoryLock* request = requests.back();
    requests.pop_back();
    for (const AdvisoryLock& held : locks.held) {
      if (!blocks(held, *request)) continue;
      if (same_owner(held, wanted)) return true;
      if (!seen.emplace(held.session, held.owner).second) continue;
      for (const WaitingLock& waiting : locks.waiting)
        if (same_owner(waiting.lock, held)) requests.push_back(&waiting.lock);
    }
  }
  return false;
}

bool exceeds_share(const FileLocks& before, const FileLocks& after, KeyTag key) {
  auto counts = [key](const AdvisoryLock& lock) { return !lock.exclusive && key_tag(lock.session) == key; };
  auto exceeds = [&counts](const auto& old_list, const auto& list, auto lock_of) {
    const auto own = std::ranges::count_if(list, counts, lock_of);
    const bool more = own > std::ranges::count_if(old_list, counts, lock_of);
    return more && std::size_t(own) + list.size() > FileLocks::kLocksMax + 1;
  };
  return exceeds(before.held, after.held, std::identity()) ||
         exceeds(before.waiting, after.waiting, &WaitingLock::lock);
}

std::map<Id, std::size_t> counts_by_session(const FileLocks& locks) {
  std::map<Id, std::size_t> counts;
  for (const AdvisoryLock& held : locks.held) ++counts[held.session];
  for (const WaitingLock& waiting : locks.waiting) ++counts[waiting.lock.session];
  return counts;
}

std::set<Id> holds(const FileLocks& locks) {
  std::set<Id> ids;
  for (const AdvisoryLock& held : locks.held) ids.insert(held.hold);
  return ids;
}

}  // namespace vnetfs::node
