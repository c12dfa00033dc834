// Recognizes a full link by the round trips of heartbeats. Such a link drops packets, and TCP takes several of its long
// round trips to repeat them, so silence means less there.
#pragma once

#include "base/clock.h"

namespace vnetfs::dht {

class Congestion {
 public:
  void add_round_trip(Duration time, Instant now);
  // For how long a connection may stall. Zero unless the link has been full lately.
  Duration stall(Instant now) const;

 private:
  Duration shortest_ = Duration::max();
  Duration delay_{0};  // beyond the shortest round trip; the longest recent one
  Instant delayed_;
};

}  // namespace vnetfs::dht
