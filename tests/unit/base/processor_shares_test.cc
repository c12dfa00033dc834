#include "base/processor_shares.h"

#include "tests/unit/test.h"

namespace vnetfs {
namespace {

// A greedy party that wants a whole core of eight, beside a modest one.
struct SharedMachine {
  bool scarce = true, expensive = true;
  int modest_every_ms = 1;
  std::uint64_t commits = 0, own_commits = 0;  // per millisecond

  // Returns the cores that the greedy one gets.
  double run() const {
    constexpr std::uint16_t kModest = 1, kGreedy = 2;
    constexpr int kTicks = 10'000;
    constexpr Duration kTick = milliseconds(1);
    ProcessorShares shares(8, [this] { return ThreadTimes{milliseconds(20), milliseconds(scarce ? 20 : 1)}; });
    Instant now = Instant() + seconds(1), paused_until = now;
    double got = 0;
    for (int tick = 1; tick <= kTicks; ++tick, now += kTick) {
      if (tick % modest_every_ms == 0) EXPECT(shares.charge(kModest, {.time = kTick / 10, .waits = 3}, now) <= now);
      shares.count_uncharged(commits, now);
      if (now < paused_until) continue;
      paused_until = shares.charge(kGreedy, {kTick, expensive ? kTick : Duration(0), 1, own_commits}, now);
      ++got;
    }
    return got / kTicks;
  }
};

TEST_CASE("expensive requests yield scarce processors to a busy competitor, but keep a part") {
  for (const SharedMachine& machine : {SharedMachine(), SharedMachine{.modest_every_ms = 1000, .commits = 1}}) {
    const double cores = machine.run();
    EXPECT(cores > 0.24);
    EXPECT(cores < 0.3);
  }
}

TEST_CASE("nothing else limits the processors of a party") {
  EXPECT(SharedMachine{.scarce = false}.run() == 1);
  EXPECT(SharedMachine{.expensive = false}.run() == 1);
  EXPECT(SharedMachine{.modest_every_ms = 50}.run() == 1);
  const SharedMachine committing{.modest_every_ms = 1000, .commits = 1, .own_commits = 1};
  EXPECT(committing.run() == 1);
}

}  // namespace
}  // namespace vnetfs
