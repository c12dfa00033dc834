// Computes the rate of background copies that keeps the 99th percentile latency of client requests below twice its
// value without copies. Beside light traffic, that would leave a slow disk almost idle, since any copy delays a request
// several times over. There, copies get most of the time of the disk, but must not queue up.
// Pure: the caller passes the time.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "base/decrease.h"
#include "base/time.h"

namespace vnetfs::node {

// Latencies are compared separately for each kind of request.
enum class RequestKind : std::uint8_t { read_name, write_name, get_chunk, put_chunk, sync_chunks };
inline constexpr std::size_t kRequestKinds = 5;

// Recent latencies.
class LatencyWindow {
 public:
  // The least number of samples for a percentile.
  static constexpr std::size_t kEnough = 10;
  // Samples expire after `age_max`, except for the latest `kept`.
  LatencyWindow(std::size_t count_max, Duration age_max, std::size_t kept)
      : count_max_(count_max), age_max_(age_max), kept_(kept) {}
  void add(Instant now, Duration took);
  // A high percentile; nothing when there are too few samples.
  std::optional<Duration> slowest(Instant now);
  void clear() { times_.clear(); }

 private:
  const std::size_t count_max_;
  const Duration age_max_;
  const std::size_t kept_;
  std::deque<std::pair<Instant, Duration>> times_;  // the latest, in their order
};

class CopyRateController {
 public:
  // Limits in bytes per second: the lowest, so that repair always progresses; the initial one, which is not exceeded
  // while the latencies of heavy traffic are unknown; and the highest.
  static constexpr double kRateMin = 1 << 20, kRateInitial = 8 << 20, kRateMax = 1 << 30;

  // Records the latency of a client's request.
  void served(Instant now, RequestKind kind, Duration took);
  // Counts the background copies in progress.
  void begin(Instant now);
  void end(Instant now);
  // The limit in bytes per second; nothing when no client is active.
  std::optional<double> rate(Instant now) const;
  // A copy was delayed by the rate, so the rate may be too low.
  void held() { held_ = true; }
  // True while no copy may begin, so that latencies without copies can be measured.
  bool pauses(Instant now) const;
  // Latency during copies relative to the latency without them; 0 when unknown.
  double latency_ratio() const { return latency_ratio_; }

 private:
  struct Times {
    LatencyWindow usual{512, std::chrono::minutes(10), LatencyWindow::kEnough};  // without copies
    LatencyWindow beside{1024, seconds(5), 0};  // during copies, since the rate was last reduced
  };
  // What has happened since the traffic was last classified.
  struct Period {
    Instant begun{};
    std::size_t requests = 0;
    Duration waited{}, slowest{};  // the sum and the maximum of their latencies
    Duration copying{};            // with at least one copy in progress
  };
  void count_copying(Instant now);
  void end_period(Instant now);
  void adjust_rate(Instant now);

  std::array<Times, kRequestKinds> times_;
  std::optional<Instant> served_, ended_;  // the latest request, and the end of the latest copy
  std::optional<Instant> learned_;         // the latest sample without copies, or the latest pause for one
  std::optional<Instant> paused_;
  Instant adjusted_{}, compared_{}, counted_{};
  Period period_;
  double concurrency_ = 0;  // the average number of requests in progress, smoothed over some periods
  bool light_ = false;      // the traffic of the last period
  std::size_t copies_ = 0;
  bool held_ = false;  // a copy was delayed since the rate was last adjusted
  double rate_ = kRateInitial, latency_ratio_ = 0;
};

}  // namespace vnetfs::node
