// Telling a member that fails from one that is only busy.
#include "node/server/checks/peer_record.h"

#include "tests/unit/test.h"

using namespace vnetfs;

namespace {

// After ten usual seconds, and ten with these results.
std::optional<net::Impairment> impairment_after(node::CheckResult own, node::CheckResult other) {
  constexpr Duration kRound = milliseconds(500);
  const node::CheckResult usual{.response = milliseconds(1)};
  node::PeerRecord record, reference;
  Instant now{};
  for (int round = 0; round < 40; ++round, now += kRound) {
    record.add(round < 20 ? usual : own, now);
    reference.add(round < 20 ? usual : other, now);
    record.compare(reference, kRound);
  }
  return record.failure(now, false);
}

}  // namespace

TEST_CASE("slow responses impair a member unless its link carries much more than that of the reference") {
  const node::CheckResult slow{.response = milliseconds(300), .traffic = {.bytes_sent = 600'000}};
  EXPECT(impairment_after(slow, {.traffic = {.bytes_sent = 500'000}}) == net::Impairment::network);
  EXPECT(!impairment_after(slow, {.traffic = {.bytes_sent = 30'000}}));
}

TEST_CASE("a member that waits for a processor is impaired unless it also runs much, or all wait") {
  const node::CheckResult starved{.running = milliseconds(45), .waiting = milliseconds(500)};
  EXPECT(impairment_after(starved, {.waiting = milliseconds(20)}) == net::Impairment::processor);
  EXPECT(!impairment_after(starved, starved));
  EXPECT(!impairment_after({.running = milliseconds(400), .waiting = milliseconds(600)}, {}));
}
