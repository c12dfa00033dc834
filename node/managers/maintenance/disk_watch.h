// Counts read errors of the node's disk.
#pragma once

#include <deque>

#include "base/time.h"

namespace vnetfs::node {

class DiskWatch {
 public:
  // A disk with this many errors within this time is considered to be failing.
  static constexpr std::size_t kErrorsMax = 3;
  static constexpr Duration kWithin = std::chrono::hours(24);

  void note(Instant now) {
    errors_.push_back(now);
    if (errors_.size() > kErrorsMax) errors_.pop_front();
  }
  bool failing(Instant now) const { return errors_.size() >= kErrorsMax && now - errors_.front() < kWithin; }
  // Resets the count, after the node has reacted to the errors.
  void forget() { errors_.clear(); }

 private:
  std::deque<Instant> errors_;  // times of the latest errors
};

}  // namespace vnetfs::node
