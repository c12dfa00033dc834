#include "net/link_meter.h"

#include <algorithm>
#include <limits>

#include "base/limits.h"

namespace vnetfs::net {

namespace {

// A period needs several samples, since a single pause of a peer says nothing about the link.
constexpr Duration kMeterPeriod = milliseconds(500);
constexpr unsigned kMeterPeriodSamples = 4;
constexpr std::uint64_t kMeterPeriodBytes = 16 * kMiB;
// Without further samples, an incomplete period and the complete ones count for so long.
constexpr Duration kOpenPeriodValid = seconds(5), kPeriodsValid = std::chrono::minutes(1);
// Until it is measured, a link with such a round trip is taken for slow, and any other for fast.
constexpr Duration kDistantRoundTrip = milliseconds(30);
constexpr double kDistantRate = 128.0 * kKiB, kUnlimitedRate = std::numeric_limits<double>::infinity();
constexpr std::size_t kStallBytes = 2 * kMiB;
constexpr Duration kStallAllowanceMax = seconds(15);
constexpr int kIdleStallRoundTrips = 20;
// More than a client has in flight. A call that waits longer than these take has a slow peer.
constexpr std::size_t kBacklogBytesMax = 128 * kMiB;

double rate_in(const TransferSample& sample) {
  return std::max(1.0,
                  static_cast<double>(sample.bytes) / to_seconds(std::max<Duration>(sample.time, microseconds(1))));
}

}  // namespace

void LinkMeter::add(Direction direction, TransferSample sample) {
  Estimate& estimate = estimates_[static_cast<std::size_t>(direction)];
  const Instant now = env_.now();
  // The samples of several connections overlap.
  if (measured(direction) || (estimate.samples > 0 && now < estimate.last + kOpenPeriodValid)) {
    sample.time = std::min<Duration>(sample.time, now - estimate.last);
  } else {
    estimate = Estimate();
  }
  estimate.last = now;
  estimate.period.bytes += sample.bytes;
  estimate.period.time += sample.time;
  const bool long_enough = ++estimate.samples >= kMeterPeriodSamples && estimate.period.time >= kMeterPeriod;
  if (!long_enough && estimate.period.bytes < kMeterPeriodBytes) return;
  estimate.rates[estimate.periods++ % estimate.rates.size()] = rate_in(estimate.period);
  estimate.period = TransferSample();
  estimate.samples = 0;
}

void LinkMeter::add_round_trip(Duration time) { round_trip_ = std::min(time, round_trip_.value_or(time)); }

// The upper quartile: slow peers lower some periods, and data that TCP delivers at once after a loss raises others.
std::optional<double> LinkMeter::measured(Direction direction) const {
  const Estimate& estimate = of(direction);
  const Duration age = env_.now() - estimate.last;
  if (estimate.periods == 0 && estimate.samples > 1 && age < kOpenPeriodValid) return rate_in(estimate.period);
  if (estimate.periods == 0 || age >= kPeriodsValid) return std::nullopt;
  auto rates = estimate.rates;
  const std::size_t count = std::min(estimate.periods, rates.size()), quartile = count * 3 / 4;
  std::nth_element(rates.data(), rates.data() + quartile, rates.data() + count);
  return rates[quartile];
}

double LinkMeter::assumed() const { return round_trip_ >= kDistantRoundTrip ? kDistantRate : kUnlimitedRate; }

Duration LinkMeter::time_for(std::size_t bytes) const {
  const std::optional<double> in = measured(Direction::receive), out = measured(Direction::send);
  const double rate = in || out ? std::min(in.value_or(kUnlimitedRate), out.value_or(kUnlimitedRate)) : assumed();
  return std::chrono::duration_cast<Duration>(std::chrono::duration<double>(static_cast<double>(bytes) / rate));
}

std::size_t LinkMeter::window(Direction direction, Duration time, std::size_t min, std::size_t max) const {
  const double bytes = measured(direction).value_or(assumed()) * to_seconds(time);
  if (bytes >= static_cast<double>(max)) return max;
  return std::min(max, std::max(min, static_cast<std::size_t>(bytes)));
}

Duration LinkMeter::stall_allowance() const {
  const Duration full = std::min(time_for(kStallBytes), kStallAllowanceMax);
  const bool busy = env_.now() < std::max(of(Direction::receive).last, of(Direction::send).last) + full;
  return busy ? full : std::min(full, kIdleStallRoundTrips * round_trip_.value_or(Duration(0)));
}

Instant LinkMeter::explains_wait_until(Instant begun, Instant progress) const {
  return std::min(std::max(begun, progress) + stall_allowance(), begun + time_for(kBacklogBytesMax));
}

}  // namespace vnetfs::net
