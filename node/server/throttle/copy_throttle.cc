#include "node/server/throttle/copy_throttle.h"

#include <algorithm>

#include "base/limits.h"
#include "base/units.h"

namespace vnetfs::node {

namespace {
constexpr Duration kReportedFor = seconds(5);
// Longest and shortest sleep. The rate may change meanwhile, and shorter sleeps may end too early.
constexpr Duration kHeldMin = milliseconds(1), kHeldMax = milliseconds(100);
constexpr double kChargedMax = 2.0 * static_cast<double>(kChunkStoredMax);
}  // namespace

CopyThrottle::CopyThrottle(Env& env)
    : env_(env),
      mutex_(env.loop(), 1),
      clients_(env.metrics()),
      rate_gauge_(env.metrics().gauge("vortex_background_copy_bytes_per_second",
                                      "Rate limit for background copies while clients are busy; 0: no limit")),
      latency_gauge_(env.metrics().gauge(
          "vortex_background_copy_slowdown",
          "Latency of the slowest 1% of client requests during background copies, relative to normal")) {}

void CopyThrottle::served(RequestKind kind, Instant begun) {
  const Instant now = env_.now();
  controller_.served(now, kind, now - begun);
  clients_.requests.record(now - begun);
}

std::optional<double> CopyThrottle::update_debt() {
  const Instant now = env_.now();
  const std::optional<double> rate = controller_.rate(now);
  owed_ = rate ? std::max(0.0, owed_ - *rate * to_seconds(now - debt_at_)) : 0;
  debt_at_ = now;
  return rate;
}

void CopyThrottle::charge(std::size_t bytes) {
  if (update_debt() && owed_ < kChargedMax) owed_ = std::min(owed_ + static_cast<double>(bytes), kChargedMax);
}

std::optional<Duration> CopyThrottle::wait() {
  const std::optional<double> rate = update_debt();
  if (!rate) return std::nullopt;
  if (controller_.pauses(env_.now())) return kHeldMax;
  if (owed_ < 1) return std::nullopt;
  controller_.held();
  report_rate(*rate);
  const std::chrono::duration<double> left(owed_ / *rate);
  return std::clamp(std::chrono::duration_cast<Duration>(left), kHeldMin, kHeldMax);
}

Task<Status> CopyThrottle::admit(std::size_t bytes) {
  CO_ASSIGN_OR_RETURN(Permit lock, co_await mutex_.acquire(1));
  while (const auto left = wait()) CO_RETURN_IF_ERROR(co_await sleep_for(env_, *left));
  owed_ += static_cast<double>(bytes);
  co_return Status();
}

void CopyThrottle::report_rate(double rate) {
  reported_rate_ = rate;
  rate_gauge_.set(rate);
  latency_gauge_.set(controller_.latency_ratio());
  env_.clock().cancel(forget_);
  auto forget = [this] {
    reported_rate_ = 0;
    rate_gauge_.set(0);
    latency_gauge_.set(0);
  };
  forget_ = env_.clock().call_at(env_.now() + kReportedFor, forget);
}

std::string CopyThrottle::limit_reason() const {
  if (reported_rate_ == 0) return "";
  return "throttled to " + format_size(static_cast<std::uint64_t>(reported_rate_) >> 20 << 20) +
         "/s while clients are active";
}

}  // namespace vnetfs::node
