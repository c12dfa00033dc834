// Periodic maintenance of the routing table.
#include <algorithm>
#include <utility>

#include "dht/kademlia/lookup.h"

namespace vnetfs::dht {

Task<void> Kademlia::maintain() {
  while (true) {
    Status slept = co_await sleep_for(env_, jittered(kMaintenancePeriod));
    if (!slept.ok()) co_return;
    run_maintenance();
  }
}

// Two thirds to four thirds of the duration, so that nodes that started together do not stay synchronized.
Duration Kademlia::jittered(Duration duration) {
  return Duration(
      static_cast<std::int64_t>(static_cast<double>(duration.count()) * (2 + 2 * env_.random().unit()) / 3));
}

void Kademlia::run_maintenance() {
  Instant now = env_.now();
  // Enough to check every contact in time.
  std::size_t due = 1 + table_.size() * 2 * static_cast<std::size_t>(kMaintenancePeriod.count()) /
                            static_cast<std::size_t>(options_.check_after.count());
  std::size_t most = std::max(kChecksMax, 2 * due);
  for (std::size_t i = 0; i < due && checks_ < most; ++i) {
    auto silent = table_.next_to_check(now, options_.check_after);
    if (!silent) break;
    begin_check(std::move(*silent));
  }
  if (checks_ < most) {
    if (auto oldest = table_.next_to_challenge(now, std::min(kChallengeAfter, options_.check_after)))
      begin_check(std::move(*oldest));
  }
  for (std::size_t i = 0; i < kVerifyEachRound && checks_ < most; ++i) {
    auto replacement = table_.next_to_verify();
    if (!replacement) break;
    begin_check(std::move(*replacement));
  }
  if (!refreshing_ && table_.size() + table_.replacements() > 0) {
    refreshing_ = true;
    tasks_.spawn(refresh());
  }
}

void Kademlia::begin_check(Contact contact) {
  ++checks_;
  counters_.checks.add();
  tasks_.spawn(check(std::move(contact)));
}

Task<void> Kademlia::check(Contact contact) {
  Status there = co_await ping(std::move(contact));
  if (!there.ok()) counters_.checks_failed.add();
  --checks_;
  checked_.notify_all();
}

// Runs one lookup at a time: of this node's own id if due, otherwise in the bucket that has gone longest without one.
Task<void> Kademlia::refresh() {
  Instant now = env_.now();
  if (now >= neighbours_due_) {
    neighbours_wait_ = std::min(2 * neighbours_wait_, kNeighboursAfter);
    co_await refresh_neighbourhood();
    neighbours_due_ = env_.now() + jittered(neighbours_wait_);
  } else if (!options_.all_to_all) {
    refreshed_.resize(std::max(refreshed_.size(), table_.depth()), kNever);
    auto oldest =
        std::min_element(refreshed_.begin(), refreshed_.begin() + static_cast<std::ptrdiff_t>(table_.depth()));
    if (oldest != refreshed_.end() && now >= *oldest + options_.refresh_after) {
      // Randomized, so that buckets do not stay synchronized.
      *oldest = now + jittered(options_.refresh_after) - options_.refresh_after;
      Lookup lookup(*this, random_in_bucket(static_cast<std::size_t>(oldest - refreshed_.begin())), FindOptions());
      (void)co_await lookup.run();
    }
  }
  refreshing_ = false;
}

Task<void> Kademlia::refresh_neighbourhood() {
  if (options_.all_to_all) {
    co_await scan_id_space();
    scanned_ = table_.size() > 0;
    co_return;
  }
  Lookup lookup(*this, self_.id, {.count = kBucketMax});
  auto found = co_await lookup.run();
  if (found.ok()) mark_neighbourhood_complete(*found);
}

// A random id that shares exactly `index` leading bits with this node's id.
Id Kademlia::random_in_bucket(std::size_t index) {
  Id id = env_.random().id();
  for (std::size_t bit = 0; bit <= index && bit < 8 * Id::kSize; ++bit) {
    auto mask = static_cast<std::uint8_t>(0x80 >> (bit % 8));
    bool ours = (self_.id.bytes[bit / 8] & mask) != 0;
    bool wanted = bit == index ? !ours : ours;
    id.bytes[bit / 8] = static_cast<std::uint8_t>(wanted ? id.bytes[bit / 8] | mask : id.bytes[bit / 8] & ~mask);
  }
  return id;
}

}  // namespace vnetfs::dht
