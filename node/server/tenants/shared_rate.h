// Rate limits that hold for all nodes together, however the load is spread over them.
//
// A limit is a schedule, as in the generic cell rate algorithm: at 100 requests a second, each takes 10 ms of it. One
// member keeps the schedule in memory, and the others reserve slices of it.
#pragma once

#include "base/lru_cache.h"
#include "base/semaphore.h"
#include "dht/cluster/membership.h"
#include "net/messages/tenants.h"

namespace vnetfs::node {

class RateSchedules {
 public:
  // After a pause, so much of a schedule can be used at once.
  static constexpr Duration kBurst = seconds(1);

  RateSchedules(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership);

  struct Slice {
    Duration length{0};
    Instant usable_from;
  };
  // If the keeper does not respond, this node takes an equal part of the limit. Fails only with `cancelled`.
  Task<Result<Slice>> reserve(std::string limit);
  Env& env() { return env_; }

 private:
  static constexpr std::size_t kSchedulesMax = 16'384;
  // Returns the time to wait.
  Duration reserve_here(const std::string& limit, Duration length);
  net::Target keeper_of(const std::string& limit) const;

  Env& env_;
  dht::Membership& membership_;
  LruCache<std::string, Instant> reserved_until_{kSchedulesMax};
};

// One queue for a limit on this node.
class SharedRate {
 public:
  SharedRate(RateSchedules& schedules, std::string limit)
      : schedules_(schedules), limit_(std::move(limit)), line_(schedules.env().loop(), 1) {}

  // Whether take() would return at once.
  bool ready() const { return line_.used() == 0 && credit_ > Duration(0); }
  // Waits until all earlier units are paid for. Returns whether the limit was reached. Fails only with `cancelled`.
  Task<Result<bool>> take(std::uint64_t units, std::uint64_t units_per_s);
  // Without waiting, at the expense of later calls. A rate of 0 is no limit.
  void charge(std::uint64_t units, std::uint64_t units_per_s);

 private:
  RateSchedules& schedules_;
  const std::string limit_;
  Semaphore line_;  // held by the first caller
  Duration credit_{0};
  std::optional<RateSchedules::Slice> reserved_;  // and not yet usable; it outlasts a cancelled caller
  Instant reached_at_ = Instant::min();
};

}  // namespace vnetfs::node
