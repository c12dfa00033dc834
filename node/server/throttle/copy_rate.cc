#include "node/server/throttle/copy_rate.h"

#include <algorithm>
#include <vector>

namespace vnetfs::node {

namespace {

// The percentile: one of 200 requests may be slower. Stricter than the 99th that is promised, since the rate
// oscillates.
constexpr std::size_t kShare = 199;
// Clients count as active for this time after a request.
constexpr Duration kAtWork = seconds(1);
// Latencies are back to normal this long after the last copy.
constexpr Duration kQuietAfter = seconds(2);
// When copies leave no such gap, they pause for `kPause`: every `kPauseOften` while the rate is low or latencies are
// unknown, otherwise every `kPauseEvery`.
constexpr Duration kPause = seconds(3), kPauseEvery = std::chrono::minutes(10), kPauseOften = seconds(30);
constexpr Duration kAdjustEvery = milliseconds(250);
// How long a measured latency ratio stays valid.
constexpr Duration kRatioValidFor = seconds(5);
// Lower latencies are treated as equal to this one.
constexpr Duration kLatencyFloor = milliseconds(1);
// The rate is reduced above this latency ratio, to stay clear of 2. It falls quickly and rises slowly.
constexpr double kLatencyRatioMax = 1.6;
constexpr double kDown = 0.6, kUp = 1.1;

// Traffic is light with at most so many requests per second, and so many in progress on average.
constexpr double kLightRequestsMax = 50, kLightConcurrencyMax = 2;
constexpr Duration kTrafficPeriod = seconds(1);
constexpr double kConcurrencyWeight = 0.3;
// Beside light traffic, the rate is reduced if copies take more than this share of the time and a request is this slow,
// or requests pile up. On a hard disk, a lower latency would not let several copies share a sync.
constexpr double kCopyingShareMax = 0.85;
constexpr Duration kLightLatencyMax = milliseconds(300);
// It rises quickly up to that share, and slowly beyond it.
constexpr double kLightDown = 0.85, kLightUpMin = 1.03, kLightUpMax = 1.3;

}  // namespace

void LatencyWindow::add(Instant now, Duration took) {
  if (times_.size() >= count_max_) times_.pop_front();
  times_.emplace_back(now, took);
}

std::optional<Duration> LatencyWindow::slowest(Instant now) {
  while (times_.size() > kept_ && now - times_.front().first > age_max_) times_.pop_front();
  if (times_.size() < kEnough) return std::nullopt;
  std::vector<Duration> sorted;
  for (const auto& [at, took] : times_) sorted.push_back(took);
  auto percentile = sorted.begin() + static_cast<std::ptrdiff_t>((sorted.size() - 1) * kShare / (kShare + 1));
  std::nth_element(sorted.begin(), percentile, sorted.end());
  return *percentile;
}

void CopyRateController::served(Instant now, RequestKind kind, Duration took) {
  served_ = now;
  Times& times = times_[static_cast<std::size_t>(kind)];
  const bool quiet = copies_ == 0 && (!ended_ || now - took - *ended_ >= kQuietAfter);
  (quiet ? times.usual : times.beside).add(now, took);
  if (quiet) learned_ = now;
  ++period_.requests;
  period_.waited += took;
  period_.slowest = std::max(period_.slowest, took);
  if (now - period_.begun >= kTrafficPeriod) end_period(now);
  if (!light_ && now - adjusted_ >= kAdjustEvery) adjust_rate(now);
}

void CopyRateController::count_copying(Instant now) {
  if (copies_ > 0) period_.copying += now - counted_;
  counted_ = now;
}

void CopyRateController::begin(Instant now) {
  count_copying(now);
  ++copies_;
}

void CopyRateController::end(Instant now) {
  count_copying(now);
  decrease(copies_);
  ended_ = now;
}

void CopyRateController::end_period(Instant now) {
  count_copying(now);
  const Period period = std::exchange(period_, Period{.begun = now});
  const double length = to_seconds(now - period.begun);
  concurrency_ += kConcurrencyWeight * (to_seconds(period.waited) / length - concurrency_);
  light_ = static_cast<double>(period.requests) <= kLightRequestsMax * length && concurrency_ <= kLightConcurrencyMax;
  if (!light_) return;
  const bool delayed = period.slowest > kLightLatencyMax || to_seconds(period.waited) > length;
  const double headroom = kCopyingShareMax * length / to_seconds(std::max(period.copying, kLatencyFloor));
  if (delayed && headroom < 1) {
    rate_ = std::max(rate_ * kLightDown, kRateMin);
  } else if (held_) {
    rate_ = std::min(rate_ * std::clamp(headroom, kLightUpMin, kLightUpMax), kRateMax);
  }
  // A rate that is in use stays valid, so that a short burst of requests does not reset it.
  if (std::exchange(held_, false)) compared_ = now;
  latency_ratio_ = 0;
}

std::optional<double> CopyRateController::rate(Instant now) const {
  if (!served_ || now - *served_ > kAtWork) return std::nullopt;
  return rate_;
}

bool CopyRateController::pauses(Instant now) const { return paused_ && now - *paused_ < kPause; }

void CopyRateController::adjust_rate(Instant now) {
  adjusted_ = now;
  std::optional<double> ratio;
  bool unknown = false;
  for (Times& times : times_) {
    auto beside = times.beside.slowest(now);
    if (!beside) continue;
    auto usual = times.usual.slowest(now);
    unknown = unknown || !usual;
    if (usual) ratio = std::max(ratio.value_or(0), to_seconds(*beside) / to_seconds(std::max(*usual, kLatencyFloor)));
  }
  if (ratio) {
    latency_ratio_ = *ratio;
    compared_ = now;
  }
  if (now - compared_ > kRatioValidFor) {
    latency_ratio_ = 0;
    rate_ = std::min(rate_, kRateInitial);
  } else if (ratio && latency_ratio_ > kLatencyRatioMax) {
    rate_ = std::max(rate_ * kDown, kRateMin);
    // Do not count the same slow requests twice.
    for (Times& times : times_) times.beside.clear();
  } else if (ratio && held_) {
    rate_ = std::min(rate_ * kUp, kRateMax);
  }
  held_ = false;
  const Duration every = unknown || rate_ <= kRateInitial ? kPauseOften : kPauseEvery;
  if (learned_ && now - *learned_ < every) return;
  learned_ = paused_ = now;
}

}  // namespace vnetfs::node
