// The recent checks of one member, and whether it fails them. Pure bookkeeping without clock or network.
#pragma once

#include <deque>
#include <optional>

#include "base/network.h"
#include "base/time.h"
#include "net/messages/peer_checks.h"

namespace vnetfs::node {

struct CheckResult {
  enum class Outcome : std::uint8_t {
    completed,
    unanswered,     // over a connection, although the member sends other messages
    no_connection,  // although the member sends messages
    silent,         // the member may be dead
  };
  Outcome outcome = Outcome::completed;
  Duration response{0};
  // As in net::CheckPeerResponse.
  Duration disk{0};
  std::optional<net::Impairment> fault;
  bool delayed = false;
  Duration running{0}, waiting{0};
  MachineTraffic traffic;
};

class PeerRecord {
 public:
  enum class Standing : std::uint8_t {
    sound,
    suspected,  // by the other observer
    impaired,
  };

  void add(const CheckResult& result, Instant now);
  // Judges the latest check by that of another member in the same round. It stands for the time `round`. Returns
  // whether it has failed.
  bool compare(const PeerRecord& reference, Duration round);

  // Why the member should be avoided, if it should. The worse its standing, the less evidence is needed.
  std::optional<net::Impairment> failure(Instant now, Standing standing) const;

 private:
  struct Check {
    Instant at;
    CheckResult result;
    std::optional<net::Impairment> failure;
    Duration weight{0};  // of its failure
  };
  Duration level(Duration CheckResult::* time) const;
  std::optional<net::Impairment> judge(const CheckResult& result, const PeerRecord& reference) const;
  bool judge_latest(const PeerRecord& reference, Duration round);
  // The mean of the last seconds.
  MachineTraffic traffic() const;
  bool reports_burst(const PeerRecord& reference) const;
  bool link_may_be_full(const PeerRecord& reference) const;
  bool delays_are_sporadic() const;
  std::ptrdiff_t late_responses() const;
  bool disk_has_slowed() const;
  void note_outage(Instant now);
  void excuse_delays(Instant since);

  std::deque<Check> checks_;  // of the last seconds
  Duration usual_response_{0}, usual_disk_{0};
  MachineTraffic latest_traffic_;
  std::optional<Instant> heard_, delayed_;
  std::optional<Instant> outage_, earlier_outage_;  // the last silent check of each
};

}  // namespace vnetfs::node
