#include <algorithm>
#include <cmath>
#include <random>
#include <thread>
#include <vector>

#include "base/limits.h"
#include "base/metrics.h"
#include "base/prometheus.h"
#include "tests/unit/test.h"

using namespace vnetfs;

TEST_CASE("percentiles are accurate to two percent over any range") {
  std::mt19937_64 random(3);
  for (double spread : {1.0, 5.0, 20.0}) {
    Histogram histogram;
    std::vector<std::uint64_t> values;
    for (int i = 0; i < 20'000; ++i) {
      double exponent = std::uniform_real_distribution<double>(0, spread)(random);
      values.push_back(static_cast<std::uint64_t>(std::exp(exponent)));
      histogram.record(values.back());
    }
    std::sort(values.begin(), values.end());
    for (double percent : {0.0, 1.0, 25.0, 50.0, 90.0, 99.0, 99.9, 100.0}) {
      auto rank = static_cast<std::size_t>(std::ceil(percent / 100 * 20'000));
      auto exact = static_cast<double>(values[rank == 0 ? 0 : rank - 1]);
      auto estimate = static_cast<double>(histogram.percentile(percent));
      CAPTURE(percent);
      EXPECT(estimate <= exact * 1.017 + 0.5);
      EXPECT(estimate >= exact * 0.983 - 0.5);
    }
    EXPECT_EQ(histogram.min(), values.front());
    EXPECT_EQ(histogram.max(), values.back());
  }
}

TEST_CASE("a histogram accepts the smallest and the largest number") {
  Histogram histogram;
  EXPECT_EQ(histogram.percentile(50), 0);
  EXPECT_EQ(histogram.min(), 0);
  EXPECT_EQ(histogram.mean(), 0);
  histogram.record(std::uint64_t(0));
  histogram.record(~std::uint64_t(0));
  histogram.record(milliseconds(-5));  // a clock that ran backwards
  EXPECT_EQ(histogram.count(), 3);
  EXPECT_EQ(histogram.percentile(50), 0);
  EXPECT_EQ(histogram.percentile(100), ~std::uint64_t(0));
  EXPECT_EQ(histogram.count_up_to(0), 2);
  EXPECT_EQ(histogram.count_up_to(~std::uint64_t(0)), 3);
}

TEST_CASE("histograms of several workers can be merged") {
  Histogram all, odd, even;
  for (std::uint64_t i = 1; i <= 10'000; ++i) (i % 2 ? odd : even).record(i);
  all.merge(odd);
  all.merge(even);
  EXPECT_EQ(all.count(), 10'000);
  EXPECT_EQ(all.sum(), 50'005'000);
  EXPECT_EQ(all.min(), 1);
  EXPECT_EQ(all.max(), 10'000);
  EXPECT(all.percentile(50) > 4'900);
  EXPECT(all.percentile(50) < 5'100);
}

TEST_CASE("concurrent increments are not lost") {
  Metrics metrics;
  std::vector<std::thread> threads;
  for (int t = 0; t < 4; ++t)
    threads.emplace_back([&metrics] {
      Counter& counter = metrics.counter("things_total", "things");
      Histogram& histogram = metrics.histogram("sizes", "sizes");
      Gauge& gauge = metrics.gauge("level", "level");
      for (int i = 0; i < 10'000; ++i) {
        counter.add();
        histogram.record(static_cast<std::uint64_t>(i));
        gauge.add(1);
      }
    });
  for (auto& thread : threads) thread.join();
  EXPECT_EQ(metrics.total("things_total"), 40'000);
  EXPECT_EQ(metrics.histogram("sizes", "").count(), 40'000);
  EXPECT_EQ(metrics.histogram("sizes", "").max(), 9'999);
  EXPECT_EQ(metrics.gauge("level", "").value(), 40'000);
}

TEST_CASE("a name with its labels is one series, listed in a stable order") {
  Metrics metrics;
  metrics.counter("b_total", "second", {{"peer", "x"}, {"kind", "read"}}).add(2);
  metrics.counter("b_total", "second", {{"kind", "read"}, {"peer", "x"}}).add(3);
  metrics.counter("b_total", "second", {{"peer", "a"}}).add(1);
  metrics.gauge("a", "first").set(0.5);
  EXPECT_EQ(prometheus_text(metrics),
            "# HELP a first\n# TYPE a gauge\na 0.5\n# HELP b_total second\n# TYPE b_total counter\n"
            "b_total{kind=\"read\",peer=\"x\"} 5\nb_total{peer=\"a\"} 1\n");
  EXPECT_EQ(metrics.total("b_total"), 6);
  EXPECT_EQ(metrics.total("nothing"), 0);
}

TEST_CASE("an unbounded number of labels does not use up the memory") {
  Metrics metrics;
  for (int i = 0; i < 5000; ++i) metrics.counter("calls_total", "calls", {{"peer", std::to_string(i)}}).add();
  EXPECT_EQ(std::size_t(std::ranges::count(prometheus_text(metrics), '{')), kMetricSeriesMax + 1);
  EXPECT_EQ(metrics.total("calls_total"), 5000);
}
