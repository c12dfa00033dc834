// How one node judges the health of one member. A pure state machine: the caller supplies the time, has other members
// probe, and gossips suspicions.
#pragma once

#include <algorithm>
#include <cstddef>

#include "dht/members/member.h"

namespace vnetfs::dht {

// Learns how regular one peer's messages are, and derives the silence after which the peer is suspected.
class AdaptiveTimeout {
 public:
  // Adds the time between two messages. The caller omits gaps during which it was itself delayed.
  void add_interval(Duration gap) {
    if (mean_ == Duration(0)) {
      mean_ = gap;
      deviation_ = gap / 4;
      return;
    }
    Duration off = gap > mean_ ? gap - mean_ : mean_ - gap;
    deviation_ += (off - deviation_) / 8;
    mean_ += (gap - mean_) / 16;
  }

  // The timeout if a message is expected every `period`: the mean gap plus six mean deviations, within limits.
  Duration timeout(Duration period) const {
    Duration usual = std::max(mean_, period);
    Duration spread = std::max(deviation_, period / 5);
    return std::min(usual + kDeviations * spread, kPeriodsMax * period);
  }

 private:
  static constexpr int kDeviations = 6;
  // Upper limit, however irregular the messages are.
  static constexpr int kPeriodsMax = 8;
  Duration mean_{0}, deviation_{0};
};

struct MonitorTimes {
  Duration period = kHeartbeatInterval;  // expected time between two messages of the member
  Duration probe = 2 * kHeartbeatInterval;
  // From the gossiped suspicion to the declaration of death; the member can refute it meanwhile.
  Duration confirm = 2 * kHeartbeatInterval;
  Duration stall{0};  // further silence that a congested link explains
};

class MemberMonitor {
 public:
  enum class State : std::uint8_t {
    healthy,
    probing,  // silent for too long, or its connection broke: other members are probing it
    suspect,  // no probe succeeded
    dead,
  };
  enum class Action : std::uint8_t { none, probe, suspect, declare_dead };

  explicit MemberMonitor(Instant now) : since_(now) {}

  State state() const { return state_; }
  // When the member was last heard; long ago if never.
  Instant heard_at() const { return heard_; }

  // Other members have reached it since this node last heard it.
  bool link_is_down() const { return link_down_; }

  void heard(Instant now);
  // The connection broke or could not be made: start probing without waiting for the timeout.
  void connection_lost() { broken_ = true; }
  // Starts over: earlier silence does not count.
  void restart(Instant now);
  // This process was delayed for `by`: silence during that time does not count.
  void delayed(Instant now, Duration by, const MonitorTimes& times);
  // The member refuted a report through others: only the connection from this node to it is bad.
  void refuted(Instant now, const MonitorTimes& times);

  Action tick(Instant now, const MonitorTimes& times);
  // When tick() must be called next, unless another event comes first.
  Instant next_tick(Instant now, const MonitorTimes& times) const;
  // Probes were requested from this many members; none if no member could be asked.
  void probes_requested(std::size_t helpers, Instant now);
  // A member has returned its probe's result. Members that do not respond are not counted.
  void probe_returned(bool reached, Instant now, const MonitorTimes& times);

  // When probes were last requested.
  Instant probed_at() const { return probed_at_; }
  // Were probes requested? Were they, and has no member responded?
  bool was_probed() const { return helpers_ > 0; }
  bool unanswered() const { return helpers_ > 0 && answers_ == 0; }

  // Number of recent false suspicions; each one lengthens the timeout for a while.
  int flaps() const { return flaps_; }

 private:
  static constexpr int kFlapsMax = 3;
  static constexpr int kIsolatedFactor = 4;
  static constexpr int kReachablePeriods = 4;
  static constexpr Duration kFlapExpiry = seconds(60);

  // The silence after which probing starts.
  Duration timeout(const MonitorTimes& times) const {
    return timeout_.timeout(times.period) * (1 + flaps_) + times.stall;
  }
  Duration silence(Instant now) const { return now - std::max(heard_, since_); }
  void become(State state, Instant now);
  void flapped(Instant now);

  State state_ = State::healthy;
  Instant since_;  // earlier silence does not count
  Instant heard_{};
  Instant entered_{};          // when state_ was entered
  Instant reachable_until_{};  // another member reached it
  Instant not_before_{};       // messages that arrived while this process was delayed must be handled first
  Instant probed_at_{};
  Instant flapped_{};
  AdaptiveTimeout timeout_;
  bool broken_ = false, link_down_ = false;
  int flaps_ = 0;
  std::size_t helpers_ = 0, answers_ = 0;
};

}  // namespace vnetfs::dht
