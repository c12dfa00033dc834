#include "net/peer_timeouts.h"

#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::net;

namespace {

const Instant kBegin = Instant() + std::chrono::hours(1);

// Checks at every requested time until the connection fails or `end` is reached. `late`: delay of every check.
PeerTimeouts::Verdict check_until(PeerTimeouts& timeouts, const PeerTimeouts::Activity& activity, Instant& now,
                                  Instant end, Duration late = Duration(0)) {
  PeerTimeouts::Verdict verdict;
  while (now < end && !verdict.failure) {
    verdict = timeouts.check(activity, now, late);
    REQUIRE((verdict.failure || verdict.next > now));
    if (!verdict.failure) now = verdict.next + late;
  }
  return verdict;
}

}  // namespace

TEST_CASE("a peer that does not respond to a ping has failed, and cannot read why") {
  PeerTimeouts timeouts(kBegin);
  Instant now = kBegin;
  auto verdict = check_until(timeouts, PeerTimeouts::Activity(), now, kBegin + std::chrono::hours(1));
  REQUIRE(verdict.failure);
  EXPECT(!verdict.reachable);
  EXPECT(now >= kBegin + kPingAfter + kPingTimeout);
  EXPECT(now <= kBegin + kPingAfter + kPingTimeout + kDeadlineRecheck);
}

TEST_CASE("a peer that responds is pinged again only after a pause") {
  PeerTimeouts timeouts(kBegin);
  const PeerTimeouts::Activity idle;
  Instant now = kBegin + kPingAfter;
  EXPECT(timeouts.check(idle, now, Duration(0)).ping);
  timeouts.received(now);
  auto verdict = timeouts.check(idle, now, Duration(0));
  EXPECT(!verdict.ping);
  EXPECT(verdict.next == now + kPingAfter);
}

TEST_CASE("the peers of a process that was suspended are not blamed for it") {
  PeerTimeouts timeouts(kBegin);
  const PeerTimeouts::Activity idle;
  const Instant asked = kBegin + kPingAfter;
  EXPECT(timeouts.check(idle, asked, Duration(0)).ping);
  const Instant resumed = asked + std::chrono::minutes(10);
  auto verdict = timeouts.check(idle, resumed, std::chrono::minutes(9));
  EXPECT(!verdict.failure);
  EXPECT(verdict.next <= resumed + kDeadlineRecheck);
  // Unless they are still silent at the second check.
  EXPECT(timeouts.check(idle, verdict.next, Duration(0)).failure);
}

TEST_CASE("a message of any size must arrive at the minimum rate") {
  for (std::size_t size : {std::size_t(1), 100 * kSlowestBytesPerSecond}) {
    PeerTimeouts timeouts(kBegin);
    PeerTimeouts::Activity receiving;
    receiving.frame = 1;
    receiving.frame_size = size;
    Instant now = kBegin;
    PeerTimeouts::Verdict verdict;
    // Each byte counts as a sign of life, so no ping is missing.
    while (!verdict.failure && now < kBegin + std::chrono::hours(1)) {
      timeouts.received(now);
      verdict = timeouts.check(receiving, now, Duration(0));
      if (!verdict.failure) now = verdict.next;
    }
    EXPECT(verdict.failure);
    EXPECT(verdict.reachable);
    const Duration allowed = kReadTimeout;
    EXPECT(now - kBegin >= allowed);
    EXPECT(now - kBegin <= allowed + 2 * kDeadlineRecheck);
  }
}

TEST_CASE("while this side does not read, the peer is not blamed for silence") {
  PeerTimeouts timeouts(kBegin);
  PeerTimeouts::Activity blocked;
  blocked.reads = false;
  Instant now = kBegin;
  EXPECT(!check_until(timeouts, blocked, now, kBegin + std::chrono::hours(1)).failure);
}

TEST_CASE("a peer that others report as dead gets a shorter deadline") {
  PeerTimeouts timeouts(kBegin);
  EXPECT(timeouts.suspect(kBegin));
  EXPECT(!timeouts.suspect(kBegin));
  Instant now = kBegin;
  EXPECT(check_until(timeouts, PeerTimeouts::Activity(), now, kBegin + std::chrono::hours(1)).failure);
  EXPECT(now <= kBegin + kSuspectPingTimeout + kDeadlineRecheck);
}

TEST_CASE("only the time after a ping counts as silence") {
  PeerTimeouts timeouts(kBegin);
  timeouts.call_begun(kBegin);
  EXPECT(timeouts.silence(kBegin + seconds(1), seconds(2)).length == Duration(0));
  auto first = timeouts.silence(kBegin + seconds(60), seconds(2));
  EXPECT(first.ping);
  EXPECT(first.length == seconds(2));
  auto second = timeouts.silence(kBegin + seconds(61), seconds(2));
  EXPECT(!second.ping);
  EXPECT(second.length == seconds(3));
}
