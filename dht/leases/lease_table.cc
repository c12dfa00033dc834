#include "dht/leases/lease_table.h"

#include <algorithm>

#include "base/check.h"

namespace vnetfs::dht {

namespace {
// A key without leases is remembered for this time after the last request, which is usually repeated within some
// milliseconds.
constexpr Duration kAskedLately = seconds(1);
// A lease that is recalled sooner has cost more than it has saved.
constexpr Duration kLeaseUseful = milliseconds(30);
}  // namespace

LeaseAnswer LeaseTable::grant(const Id& key, const LeaseHolder& holder, raft::Index last, raft::Index applied,
                              Instant now) {
  if (leases_ >= kPartitionLeasesMax || keys_.size() >= kPartitionLeasesMax) {
    auto known = keys_.find(key);
    if (known == keys_.end() || !known->second.leases.contains(holder)) return LeaseAnswer::refused;
  }
  auto [at, added] = keys_.try_emplace(key);
  Leased& leased = at->second;
  // Commands in the log were proposed without begin_write().
  if (added) leased.barrier = last;
  leased.asked = now;
  if (leased.writes > 0 || now < leased.paused_until) return LeaseAnswer::refused;
  if (applied < leased.barrier) return LeaseAnswer::later;
  auto [held, first] = leased.leases.try_emplace(holder);
  Lease& lease = held->second;
  leases_ += first;
  if (lease.recalled && now < lease.until) return LeaseAnswer::refused;
  if (now >= lease.until) lease.number = ++last_lease_;
  lease.recalled = false;
  lease.until = now + kLeaseEnd;
  return LeaseAnswer::granted;
}

void LeaseTable::begin_write(const Id& key) { ++keys_[key].writes; }

void LeaseTable::end_write(const Id& key, raft::Index last) {
  Leased& leased = keys_.at(key);
  CHECK(leased.writes > 0);
  --leased.writes;
  leased.barrier = std::max(leased.barrier, last);
}

void LeaseTable::recall(const Id& key, Instant now, std::vector<Recall>& into) {
  auto at = keys_.find(key);
  if (at == keys_.end()) return;
  Leased& leased = at->second;
  drop_ended(leased, now);
  const std::size_t before = into.size();
  for (auto& [holder, lease] : leased.leases) {
    if (lease.recalled) continue;
    lease.recalled = true;
    into.push_back({.key = key, .holder = holder, .lease = lease.number, .until = lease.until});
  }
  if (into.size() == before) return;
  const bool soon = leased.pause > Duration(0) && now < leased.paused_until + std::max(leased.pause, kLeaseUseful);
  leased.pause = soon ? std::min(2 * leased.pause, pauses_.max) : pauses_.min;
  leased.paused_until = now + leased.pause;
}

void LeaseTable::returned(const Recall& recall) {
  auto at = keys_.find(recall.key);
  if (at == keys_.end()) return;
  auto held = at->second.leases.find(recall.holder);
  // The holder may have got another lease since.
  if (held == at->second.leases.end() || held->second.number != recall.lease) return;
  at->second.leases.erase(held);
  --leases_;
}

std::optional<Instant> LeaseTable::held_until(const Id& key, Instant now) {
  auto at = keys_.find(key);
  if (at == keys_.end()) return std::nullopt;
  drop_ended(at->second, now);
  std::optional<Instant> until;
  for (const auto& [holder, lease] : at->second.leases) until = std::max(until.value_or(lease.until), lease.until);
  return until;
}

void LeaseTable::drop_ended(Leased& leased, Instant now) {
  leases_ -= std::erase_if(leased.leases, [now](const auto& held) { return held.second.until <= now; });
}

std::vector<Id> LeaseTable::leased() const {
  std::vector<Id> keys;
  for (const auto& [key, leased] : keys_)
    if (!leased.leases.empty()) keys.push_back(key);
  return keys;
}

void LeaseTable::sweep(Instant now) {
  for (auto at = keys_.begin(); at != keys_.end();) {
    Leased& leased = at->second;
    drop_ended(leased, now);
    const bool needed = !leased.leases.empty() || leased.writes > 0 || now < leased.asked + kAskedLately ||
                        now < leased.paused_until + leased.pause;
    at = needed ? std::next(at) : keys_.erase(at);
  }
}

}  // namespace vnetfs::dht
