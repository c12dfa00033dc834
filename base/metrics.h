// Metrics: counters, gauges and histograms. Safe to call from any thread.
// Names begin with `vortex_` and end with a base unit (`_seconds`, `_bytes`); counters end with `_total`. Durations are
// recorded in nanoseconds: an exporter divides the values of `_seconds` histograms by 1e9.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "base/time.h"

namespace vnetfs {

class Counter {
 public:
  void add(std::uint64_t count = 1) { value_.fetch_add(count, std::memory_order_relaxed); }
  std::uint64_t value() const { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<std::uint64_t> value_{0};
};

class Gauge {
 public:
  template <class N>
    requires std::is_arithmetic_v<N>
  void set(N value) {
    value_.store(static_cast<double>(value), std::memory_order_relaxed);
  }
  template <class N>
    requires std::is_arithmetic_v<N>
  void add(N difference) {
    value_.fetch_add(static_cast<double>(difference), std::memory_order_relaxed);
  }
  double value() const { return value_.load(std::memory_order_relaxed); }

 private:
  std::atomic<double> value_{0};
};

// Log-linear buckets, 32 per doubling: a percentile is off by at most 1.6%. Takes up to 15 KiB, allocated as values
// occur. Durations are recorded in nanoseconds.
class Histogram {
 public:
  Histogram() = default;
  ~Histogram();
  Histogram(const Histogram&) = delete;
  Histogram& operator=(const Histogram&) = delete;

  void record(std::uint64_t value);
  void record(Duration duration) { record(duration.count() < 0 ? 0 : static_cast<std::uint64_t>(duration.count())); }
  // Adds the values of another histogram.
  void merge(const Histogram& other);

  std::uint64_t count() const { return count_.load(std::memory_order_relaxed); }
  std::uint64_t sum() const { return sum_.load(std::memory_order_relaxed); }
  std::uint64_t min() const;
  std::uint64_t max() const { return max_.load(std::memory_order_relaxed); }
  double mean() const;
  // The value that `percent` of all values do not exceed, for example percentile(99.9); 0 if there are none.
  std::uint64_t percentile(double percent) const;
  // The number of values up to `bound`, with the precision of a bucket.
  std::uint64_t count_up_to(std::uint64_t bound) const;

 private:
  static constexpr unsigned kSubBits = 5;
  static constexpr std::size_t kSubBuckets = std::size_t(1) << kSubBits;
  static constexpr std::size_t kRows = 64 - kSubBits + 1;
  using Row = std::array<std::atomic<std::uint64_t>, kSubBuckets>;

  static std::size_t row_of(std::uint64_t value);
  static std::uint64_t lowest(std::size_t row, std::size_t sub);
  static std::uint64_t width(std::size_t row) { return row == 0 ? 1 : std::uint64_t(1) << (row - 1); }
  void add(std::size_t row, std::size_t sub, std::uint64_t count);
  void widen(std::uint64_t low, std::uint64_t high);

  std::array<std::atomic<Row*>, kRows> rows_{};  // allocated on first use
  std::atomic<std::uint64_t> count_{0}, sum_{0}, max_{0}, min_{~std::uint64_t(0)};
};

using Labels = std::vector<std::pair<std::string, std::string>>;

// The registry. The same name and labels return the same object, which lives as long as the registry. A name has one
// kind. Beyond kMetricSeriesMax series a metric counts the rest under the label overflow="true".
class Metrics {
 public:
  Counter& counter(std::string_view name, std::string_view help, Labels labels = Labels());
  Gauge& gauge(std::string_view name, std::string_view help, Labels labels = Labels());
  Histogram& histogram(std::string_view name, std::string_view help, Labels labels = Labels());

  // The sum of a counter over all series; 0 if it is not registered.
  std::uint64_t total(std::string_view counter_name) const;

 private:
  friend std::string prometheus_text(const Metrics& metrics);

  struct Family {
    std::string help;
    std::variant<std::map<Labels, Counter>, std::map<Labels, Gauge>, std::map<Labels, Histogram>> series;
  };
  template <class Metric>
  Metric& find(std::string_view name, std::string_view help, Labels labels);

  mutable std::mutex mutex_;
  std::map<std::string, Family, std::less<>> families_;
};

}  // namespace vnetfs
