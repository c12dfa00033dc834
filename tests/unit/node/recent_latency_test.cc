#include "node/server/disks/recent_latency.h"

#include "tests/unit/test.h"

using namespace vnetfs;

TEST_CASE("the recent latency ignores stalls, and expires") {
  Histogram syncs;
  node::RecentLatency latency(syncs);
  for (int ms : {2, 9000, 2, 9000, 9000, 2}) {
    EXPECT_EQ(latency.median_us(), 0);
    syncs.record(milliseconds(ms));
    latency.end_interval();
  }
  EXPECT_EQ(latency.median_us(), 2000);
  for (std::size_t i = 0; i < node::RecentLatency::kIntervals; ++i) latency.end_interval();
  EXPECT_EQ(latency.median_us(), 0);
}
