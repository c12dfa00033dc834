// Measures the link between this process and the nodes of its cluster (docs/design/slow-links.md).
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "base/env.h"

namespace vnetfs::net {

// Parts of large frames, and the time for which their receiver has waited for them.
struct TransferSample {
  std::uint64_t bytes = 0;
  Duration time{0};
};

enum class Direction : std::uint8_t { receive, send };

// All connections count together, since they probably share the slowest part of their paths.
class LinkMeter {
 public:
  explicit LinkMeter(Env& env) : env_(env) {}

  // The sample has just ended.
  void add(Direction direction, TransferSample sample);
  void add_round_trip(Duration time);

  // The bytes that the link carries in this time, within the bounds; `max` prevails.
  std::size_t window(Direction direction, Duration time, std::size_t min, std::size_t max) const;
  // For how long TCP may starve one connection while others fill the link. Nearly zero on a fast link.
  Duration stall_allowance() const;
  // Up to when the link, rather than the peer, explains why a call has no response. `progress`: of its connection.
  Instant explains_wait_until(Instant begun, Instant progress) const;
  Instant last_progress(Direction direction) const { return of(direction).last; }

 private:
  struct Estimate {
    std::array<double, 16> rates{};  // of the latest periods, in bytes per second
    std::size_t periods = 0;
    TransferSample period;  // the incomplete one
    unsigned samples = 0;   // in it
    Instant last;           // the end of the latest sample
  };
  const Estimate& of(Direction direction) const { return estimates_[static_cast<std::size_t>(direction)]; }
  std::optional<double> measured(Direction direction) const;
  double assumed() const;
  // In the slower direction.
  Duration time_for(std::size_t bytes) const;

  Env& env_;
  std::array<Estimate, 2> estimates_;
  std::optional<Duration> round_trip_;  // the shortest one
};

}  // namespace vnetfs::net
