// The time that a node has seen last, also before a restart. A clock that shows less is behind. A single server has
// nothing else to compare with: after a leap ahead, nothing may expire until an administrator has had time to notice.
#pragma once

#include <optional>
#include <string>

#include "base/checked_file.h"
#include "base/codec.h"
#include "base/env.h"

namespace vnetfs::node {

class ClockLeaps {
 public:
  static constexpr Duration kLeapMin = std::chrono::hours(24), kDoubtedFor = std::chrono::hours(24);

  // `env` and `cipher`, which may be null, must outlive it.
  ClockLeaps(Env& env, std::string path, const Cipher* cipher) : env_(env), path_(std::move(path)), cipher_(cipher) {}

  // Returns the last time that was believed. Without a valid file, the first time observed is.
  Task<std::optional<WallTime>> load();
  // Other machines agree that this is the time.
  void confirm(WallTime now) { state_ = State{.seen_ns = now.time_since_epoch().count()}; }
  // Returns how far `now` may be ahead. Must be called every few minutes.
  Duration observe(WallTime now);
  // Writes the file, if a leap has begun or ended or the time in it is old.
  Task<void> save();

 private:
  struct State {
    std::int64_t seen_ns = 0;     // the latest time observed
    std::int64_t leap_ns = 0;     // the part of it that is in doubt
    std::int64_t first_ns = 0;    // the part of that which will be believed next
    std::int64_t doubted_ns = 0;  // for how long the node has run with that part
    VORTEX_FIELDS(seen_ns, leap_ns, first_ns, doubted_ns, kExtensions)
  };

  Env& env_;
  const std::string path_;
  const Cipher* const cipher_;
  std::optional<State> state_, saved_;
  std::optional<Instant> observed_;
};

}  // namespace vnetfs::node
