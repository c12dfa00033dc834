#include "node/server/admin/history_service.h"

#include "tests/unit/test.h"

using namespace vnetfs;

namespace {

net::HistorySample measurement_at(std::int64_t time_s, std::uint64_t amount) {
  net::HistorySample sample;
  sample.time_s = time_s;
  sample.seconds = 10;
  sample.bytes_received = sample.used = sample.chunks_under = amount;
  return sample;
}

}  // namespace

TEST_CASE("an interval of a history has the sum of activity, the last use of space and the most missing chunks") {
  node::History history(300, 4);
  history.record(measurement_at(3000, 7));
  history.record(measurement_at(3290, 2));
  history.record(measurement_at(3300, 1));
  const auto samples = history.report().samples;
  REQUIRE(samples.size() == 2);
  EXPECT_EQ(samples[0].time_s, 3000);
  EXPECT_EQ(samples[0].seconds, 20u);
  EXPECT_EQ(samples[0].bytes_received, 9u);
  EXPECT_EQ(samples[0].used, 2u);
  EXPECT_EQ(samples[0].chunks_under, 7u);
}

TEST_CASE("a history keeps its latest intervals, in order, whatever the clock does") {
  node::History history(10, 4);
  for (std::int64_t time = 1000; time < 2000; time += 10) history.record(measurement_at(time, 1));
  REQUIRE(history.report().samples.size() == 4);
  EXPECT_EQ(history.report().samples.front().time_s, 1960);
  history.record(measurement_at(1970, 1));
  EXPECT_EQ(history.report().samples.back().time_s, 1970);
  history.record(measurement_at(9000, 1));
  EXPECT_EQ(history.report().samples.size(), 1u);
}

TEST_CASE("the histories of nodes are added interval by interval") {
  node::History one(10, 3), other(10, 3);
  for (std::int64_t time : {100, 110, 120}) one.record(measurement_at(time, 1));
  for (std::int64_t time : {120, 130}) other.record(measurement_at(time, 4));
  net::HistoryReport sum = one.report();
  node::add_history(sum, other.report());
  REQUIRE(sum.samples.size() == 3);
  EXPECT_EQ(sum.samples[0].bytes_received, 1u);
  EXPECT_EQ(sum.samples[1].bytes_received, 5u);
  EXPECT_EQ(sum.samples[1].used, 5u);
  EXPECT_EQ(sum.samples[1].seconds, 10u);
  EXPECT_EQ(sum.samples[2].time_s, 130);
}
