#include "dht/heartbeat/congestion.h"

#include <algorithm>

namespace vnetfs::dht {

namespace {
constexpr Duration kCongestedFromDelay = milliseconds(50), kCongestionLasts = seconds(15);
// Enough to lose a packet three times, since TCP doubles its timeout.
constexpr int kCongestedStallDelays = 24;
constexpr Duration kCongestedStallMax = seconds(6);
// With each round trip, so that a longer route counts as a full link only for some minutes.
constexpr Duration kShortestAging = std::chrono::microseconds(50);
}  // namespace

void Congestion::add_round_trip(Duration time, Instant now) {
  shortest_ = std::min(shortest_, time - kShortestAging) + kShortestAging;
  const Duration delay = time - shortest_;
  if (delay < kCongestedFromDelay || (delay < delay_ && now < delayed_ + kCongestionLasts / 2)) return;
  delay_ = delay;
  delayed_ = now;
}

Duration Congestion::stall(Instant now) const {
  return now < delayed_ + kCongestionLasts ? std::min(kCongestedStallDelays * delay_, kCongestedStallMax) : Duration(0);
}

}  // namespace vnetfs::dht
