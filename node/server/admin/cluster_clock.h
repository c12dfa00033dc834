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
  // If so, changes must be dated by the latest time that read() returns.
  bool may_be_behind() const { return (!confirmed_ && !alone_ && clocks_ <= 2) || lag_ > Duration(0); }
  // Keeps the clock of the node corrected, and reports when that of its machine is wrong. Ends if it is cancelled.
  Task<void> watch(std::function<void(std::string)> report, net::ReportProblems report_leap);

 private:
  bool is_connected(const dht::Member& member) const;
  // One node of each other machine, up to a limit; those that are likely to answer first.
  std::vector<dht::Member> choose() const;
  Task<void> ask(dht::Member member, std::vector<Duration>& origins);
  // Lets the node work by this origin, but nothing expires by it.
  void work_by(Duration origin);
  // Lets the node work by the most likely of these sorted origins.
  void presume(std::vector<Duration> origins, Duration own);
  // For a single server, which can compare its clock only with what it has shown before.
  void compare_with_past(Duration own);
  Task<Status> renew();

  CorrectedEnv& env_;
  dht::Membership& membership_;
  ClockLeaps leaps_;
  Gauge& offset_;
  Semaphore renewing_;              // for one task
  Duration earliest_{}, latest_{};  // origins
  Duration doubted_{};              // how far the clock of a single server may be ahead
  Duration lag_{};                  // how far it has been behind since the start
  std::optional<Duration> least_;   // the origin if no time has passed since the node saved it
  std::size_t clocks_ = 0;          // how many were compared last
  bool alone_ = false;              // the cluster has no other machine
  bool agreed_ = false;
  bool confirmed_ = false;  // the node works by a time that a majority of several machines has had
  std::optional<Instant> valid_until_;
};

}  // namespace vnetfs::node
