#include "dht/heartbeat/member_monitor.h"

#include "dht/heartbeat/congestion.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::dht;

namespace {

using Action = MemberMonitor::Action;
using State = MemberMonitor::State;
constexpr Duration kStep = milliseconds(10);

Instant begin() { return Instant() + seconds(1000); }

// The time, a peer that may send heartbeats, and the action that the watch requests.
struct WatchRig {
  Instant now = begin();
  MonitorTimes times;
  MemberMonitor monitor{begin()};

  void beat(int count, Duration period = kHeartbeatInterval) {
    for (int i = 0; i < count; ++i) {
      now += period;
      monitor.heard(now);
    }
  }
  // Waits until the watch requests the action and returns the time that took.
  Duration wait_for(Action action, Duration limit = seconds(30)) {
    Instant from = now;
    while (now < from + limit) {
      now += kStep;
      Action wanted = monitor.tick(now, times);
      if (wanted == action) return now - from;
      if (wanted != Action::none) return Duration::max();
    }
    return Duration::max();
  }
};

}  // namespace

TEST_CASE("a silent peer is probed through others, then suspected, then declared dead, within two seconds") {
  WatchRig rig;
  rig.beat(20);
  Duration asked = rig.wait_for(Action::probe);
  EXPECT(asked >= 2 * kHeartbeatInterval);
  EXPECT(asked <= 3 * kHeartbeatInterval);
  rig.monitor.probes_requested(3, rig.now);
  for (int i = 0; i < 3; ++i) rig.monitor.probe_returned(false, rig.now, rig.times);
  EXPECT(rig.wait_for(Action::suspect) <= kStep);
  EXPECT(rig.wait_for(Action::declare_dead) <= rig.times.confirm + kStep);
  EXPECT(rig.monitor.state() == State::dead);
}

TEST_CASE("the link to a peer that only others reach is down until the peer is heard") {
  WatchRig rig;
  rig.beat(20);
  rig.wait_for(Action::probe);
  rig.monitor.probe_returned(true, rig.now, rig.times);
  EXPECT(!rig.monitor.link_is_down());
  rig.now += seconds(10);
  rig.wait_for(Action::probe);
  rig.monitor.probe_returned(true, rig.now, rig.times);
  EXPECT(rig.monitor.link_is_down());
  rig.beat(1);
  EXPECT(!rig.monitor.link_is_down());
}

TEST_CASE("an irregular link is given more time, within limits") {
  WatchRig regular, irregular;
  regular.beat(100);
  for (int i = 0; i < 50; ++i) irregular.beat(1, milliseconds(i % 2 == 0 ? 100 : 700));
  Duration less = regular.wait_for(Action::probe), more = irregular.wait_for(Action::probe);
  EXPECT(more > less + milliseconds(300));
  WatchRig wild;
  for (int i = 0; i < 50; ++i) wild.beat(1, seconds(i % 2 == 0 ? 1 : 60));
  EXPECT(wild.wait_for(Action::probe) <= 9 * kHeartbeatInterval);
}

TEST_CASE("a single bad link does not cause a false death") {
  WatchRig rig;
  rig.beat(20);
  for (int round = 0; round < 20; ++round) {
    REQUIRE(rig.wait_for(Action::probe) != Duration::max());
    rig.monitor.probes_requested(3, rig.now);
    rig.monitor.probe_returned(false, rig.now, rig.times);
    rig.monitor.probe_returned(true, rig.now, rig.times);
    EXPECT(rig.monitor.state() == State::healthy);
  }
}

TEST_CASE("a broken connection causes a probe immediately, and a new one ends the suspicion") {
  WatchRig rig;
  rig.beat(20);
  rig.monitor.connection_lost();
  EXPECT(rig.monitor.tick(rig.now, rig.times) == Action::probe);
  rig.monitor.probes_requested(1, rig.now);
  rig.monitor.probe_returned(false, rig.now, rig.times);
  // The peer may be reconnecting.
  EXPECT(rig.monitor.tick(rig.now + kStep, rig.times) == Action::none);
  rig.monitor.heard(rig.now + 2 * kStep);
  EXPECT(rig.monitor.state() == State::healthy);
}

TEST_CASE("an observer that was delayed itself suspects no peer for it") {
  WatchRig rig;
  rig.beat(20);
  rig.now += seconds(5);
  rig.monitor.delayed(rig.now, seconds(5), rig.times);
  EXPECT(rig.monitor.tick(rig.now, rig.times) == Action::none);
  EXPECT(rig.wait_for(Action::probe) >= 2 * kHeartbeatInterval);
}

TEST_CASE("an observer with occasional delays still detects deaths, only slightly later") {
  for (Duration hiccup : {Duration(milliseconds(150)), Duration(milliseconds(700))}) {
    WatchRig rig;
    rig.beat(20);
    Instant from = rig.now;
    Duration since_hiccup{0};
    while (rig.monitor.state() != State::dead && rig.now < from + seconds(30)) {
      rig.now += kStep;
      since_hiccup += kStep;
      if (since_hiccup >= seconds(1)) {
        rig.now += hiccup;
        since_hiccup = Duration(0);
        rig.monitor.delayed(rig.now, hiccup, rig.times);
      }
      if (rig.monitor.tick(rig.now, rig.times) == Action::probe) rig.monitor.probes_requested(0, rig.now);
    }
    EXPECT(rig.now < from + seconds(10));
  }
}

TEST_CASE("heartbeats that arrived while the observer was delayed are processed before it decides") {
  WatchRig rig;
  rig.beat(20);
  REQUIRE(rig.wait_for(Action::probe) != Duration::max());
  rig.monitor.probes_requested(0, rig.now);
  REQUIRE(rig.wait_for(Action::suspect) != Duration::max());
  rig.now += rig.times.confirm - kStep;
  REQUIRE(rig.monitor.tick(rig.now, rig.times) == Action::none);
  for (Duration late : {Duration(milliseconds(200)), Duration(seconds(5))}) {
    rig.now += late + kStep;
    rig.monitor.delayed(rig.now, late, rig.times);
    EXPECT(rig.monitor.tick(rig.now, rig.times) == Action::none);
  }
  rig.monitor.heard(rig.now);
  EXPECT(rig.monitor.state() == State::healthy);
}

TEST_CASE("a refuted suspicion ends, and the next one takes longer") {
  WatchRig rig;
  rig.beat(20);
  Duration first = rig.wait_for(Action::probe);
  rig.monitor.probes_requested(0, rig.now);
  REQUIRE(rig.wait_for(Action::suspect) != Duration::max());
  rig.monitor.refuted(rig.now, rig.times);
  EXPECT(rig.monitor.state() == State::healthy);
  EXPECT(rig.wait_for(Action::probe) > first + kHeartbeatInterval);
}

TEST_CASE("a peer that is watched again after its death can be declared dead again") {
  WatchRig rig;
  for (int round = 0; round < 3; ++round) {
    REQUIRE(rig.wait_for(Action::probe) != Duration::max());
    rig.monitor.probes_requested(0, rig.now);
    REQUIRE(rig.wait_for(Action::suspect) != Duration::max());
    REQUIRE(rig.wait_for(Action::declare_dead) != Duration::max());
    rig.monitor.restart(rig.now);
  }
}

TEST_CASE("an observer that receives no answers at all takes longer to declare a death") {
  WatchRig together, alone;
  for (WatchRig* rig : {&together, &alone}) {
    rig->beat(20);
    REQUIRE(rig->wait_for(Action::probe) != Duration::max());
    rig->monitor.probes_requested(3, rig->now);
  }
  together.monitor.probe_returned(false, together.now, together.times);
  REQUIRE(together.wait_for(Action::suspect) != Duration::max());
  REQUIRE(alone.wait_for(Action::suspect) != Duration::max());
  EXPECT(alone.wait_for(Action::declare_dead) >= 3 * together.wait_for(Action::declare_dead));
}

TEST_CASE("in a cluster of two nodes each detects the death of the other") {
  WatchRig rig;
  rig.beat(20);
  REQUIRE(rig.wait_for(Action::probe) != Duration::max());
  rig.monitor.probes_requested(0, rig.now);
  REQUIRE(rig.wait_for(Action::suspect) != Duration::max());
  EXPECT(rig.wait_for(Action::declare_dead) <= rig.times.confirm + kStep);
}

TEST_CASE("a flapping peer is given more and more time, within limits, and recovers its reputation later") {
  WatchRig rig;
  rig.beat(20);
  Duration first = rig.wait_for(Action::probe);
  Duration last{0};
  for (int round = 0; round < 6; ++round) {
    rig.monitor.probes_requested(0, rig.now);
    REQUIRE(rig.wait_for(Action::suspect) != Duration::max());
    rig.beat(50);
    last = rig.wait_for(Action::probe);
  }
  EXPECT(last >= 3 * first);
  EXPECT(last <= 5 * first);
  rig.monitor.heard(rig.now);
  for (int i = 0; i < 1200; ++i) {
    rig.beat(1);
    EXPECT(rig.monitor.tick(rig.now, rig.times) == Action::none);
  }
  EXPECT(rig.monitor.flaps() == 0);
}

TEST_CASE("for a member that was never heard, the time counts from the start of the watch") {
  WatchRig rig;
  EXPECT(rig.wait_for(Action::probe) >= 2 * kHeartbeatInterval);
}

TEST_CASE("the result does not depend on how often the watch is polled") {
  WatchRig often, seldom;
  for (WatchRig* rig : {&often, &seldom}) {
    rig->beat(10);
    rig->beat(10, milliseconds(410));
  }
  Instant silent = seldom.now;
  while (seldom.monitor.tick(seldom.now, seldom.times) == Action::none)
    seldom.now = seldom.monitor.next_tick(seldom.now, seldom.times);
  EXPECT(seldom.monitor.state() == State::probing);
  EXPECT(often.wait_for(Action::probe) - (seldom.now - silent) < kStep);
  // During a suspicion it must be polled often.
  EXPECT(seldom.monitor.next_tick(seldom.now, seldom.times) <= seldom.now + kHeartbeatInterval / 4);
}

TEST_CASE("a member may be silent for longer while its link is full, and only then") {
  WatchRig rig;
  rig.beat(20);
  Congestion congestion;
  for (const int ms : {300, 320, 305}) congestion.add_round_trip(milliseconds(ms), rig.now);
  EXPECT(congestion.stall(rig.now) == Duration(0));
  for (const int ms : {3000, 300}) congestion.add_round_trip(milliseconds(ms), rig.now);
  rig.times.stall = congestion.stall(rig.now);
  const Duration silence = rig.wait_for(Action::probe);
  EXPECT(silence > seconds(6));
  EXPECT(silence < seconds(7));
  EXPECT(congestion.stall(rig.now + seconds(10)) == Duration(0));
}
