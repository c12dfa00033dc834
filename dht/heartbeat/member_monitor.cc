#include "dht/heartbeat/member_monitor.h"

namespace vnetfs::dht {

namespace {
// Until then the connection may only be waiting to be made again.
constexpr Duration kLinkDownAfter = seconds(3);
}  // namespace

void MemberMonitor::become(State state, Instant now) {
  state_ = state;
  entered_ = now;
}

void MemberMonitor::heard(Instant now) {
  if (heard_ > since_) timeout_.add_interval(now - heard_);
  heard_ = std::max(heard_, now);
  broken_ = link_down_ = false;
  if (state_ >= State::suspect) flapped(now);
  if (state_ != State::healthy) become(State::healthy, now);
}

// A suspicion was false.
void MemberMonitor::flapped(Instant now) {
  if (flaps_ < kFlapsMax) ++flaps_;
  flapped_ = now;
}

void MemberMonitor::restart(Instant now) {
  since_ = now;
  broken_ = link_down_ = false;
  become(State::healthy, now);
}

void MemberMonitor::delayed(Instant now, Duration by, const MonitorTimes& times) {
  // After a long delay the peers have also given up on this node, and connections are made anew.
  bool long_time = by >= 2 * times.period;
  since_ = long_time ? now : std::min(now, std::max(heard_, since_) + by);
  entered_ = long_time ? now : std::min(now, entered_ + by);
  not_before_ = now + std::min(by / 2, times.period);
  broken_ = false;
}

void MemberMonitor::refuted(Instant now, const MonitorTimes& times) {
  if (state_ >= State::suspect) flapped(now);
  restart(now);
  reachable_until_ = now + kReachablePeriods * times.period;
}

void MemberMonitor::probes_requested(std::size_t helpers, Instant now) {
  helpers_ = helpers;
  answers_ = 0;
  probed_at_ = now;
}

void MemberMonitor::probe_returned(bool reached, Instant now, const MonitorTimes& times) {
  ++answers_;
  if (!reached || (state_ != State::probing && state_ != State::suspect)) return;
  // Only the connection from this node is bad.
  link_down_ = silence(now) >= kLinkDownAfter;
  broken_ = false;
  reachable_until_ = now + kReachablePeriods * times.period;
  become(State::healthy, now);
}

MemberMonitor::Action MemberMonitor::tick(Instant now, const MonitorTimes& times) {
  if (flaps_ > 0 && now - flapped_ > kFlapExpiry) {
    --flaps_;
    flapped_ = now;
  }
  if (now < not_before_) return Action::none;
  switch (state_) {
    case State::healthy: {
      if (now < reachable_until_) return Action::none;
      if (!broken_ && silence(now) < timeout(times)) return Action::none;
      become(State::probing, now);
      return Action::probe;
    }
    case State::probing: {
      bool all_probes_failed = helpers_ > 0 && answers_ == helpers_;
      if (!all_probes_failed && now < entered_ + times.probe) return Action::none;
      // A broken connection alone is not enough: the peer may be reconnecting.
      if (silence(now) < 2 * times.period) return Action::none;
      become(State::suspect, now);
      return Action::suspect;
    }
    case State::suspect: {
      // If no member responds at all, this node is more likely the isolated one.
      if (now < entered_ + times.confirm * (unanswered() ? kIsolatedFactor : 1)) return Action::none;
      become(State::dead, now);
      return Action::declare_dead;
    }
    case State::dead:
      return Action::none;
  }
  return Action::none;
}

Instant MemberMonitor::next_tick(Instant now, const MonitorTimes& times) const {
  if (state_ == State::dead) return Instant::max();
  // While a suspicion is being verified, check often.
  if (state_ != State::healthy || broken_) return std::max(now + times.period / 4, not_before_);
  return std::max({std::max(heard_, since_) + timeout(times), reachable_until_, not_before_});
}

}  // namespace vnetfs::dht
