// The time according to the clocks of several machines, so that one wrong clock ends no object lock.
#pragma once

#include <functional>

#include "base/corrected_clock.h"
#include "base/semaphore.h"
#include "dht/cluster/membership.h"
#include "net/messages/problem.h"
#include "node/model/schema/object_lock.h"
#include "node/server/admin/clock_leaps.h"

namespace vnetfs::node {

class ClusterClock {
 public:
  // The references must outlive it.
  ClusterClock(CorrectedEnv& env, net::Dispatcher& dispatcher, dht::Membership& membership, ClockLeaps leaps);

  // Reads the time that the node has seen before this start. Precedes the other calls.
  Task<void> load();
  // Asks other machines, unless they were asked in the last seconds. Fails only if it is cancelled.
  Task<Result<ClusterTime>> read();
  // Keeps the clock of the node corrected, and reports when that of its machine is wrong. Ends if it is cancelled.
  Task<void> watch(std::function<void(std::string)> report, net::ReportProblems report_leap);

 private:
  // One node of each other machine, up to a limit; those that are alive first.
  std::vector<dht::Member> choose() const;
  Task<void> ask(dht::Member member, std::vector<Duration>& origins);
  // Lets the node work by the most likely of these sorted origins.
  void presume(std::vector<Duration> origins, Duration own);
  Task<Status> renew();

  CorrectedEnv& env_;
  dht::Membership& membership_;
  ClockLeaps leaps_;
  Gauge& offset_;
  Semaphore renewing_;              // for one task
  Duration earliest_{}, latest_{};  // origins
  Duration doubted_{};              // how far the clock of a single server may be ahead
  std::optional<Duration> least_;   // the origin if no time has passed since the node saved it
  bool agreed_ = false;
  bool confirmed_ = false;  // a majority has had the same time since the start
  std::optional<Instant> valid_until_;
};

}  // namespace vnetfs::node
