// Has pending events appended to the ledger. The leader of the ledger's partition does that for all members, when one
// of them asks; so a cluster without events sends no messages.
#pragma once

#include "dht/cluster/membership.h"
#include "node/managers/ledger/ledger_backlog.h"
#include "node/server/jobs/job_scheduler.h"
#include "node/server/quotas/known_leaders.h"

namespace vnetfs::node {

class LedgerKeeper {
 public:
  // The references must outlive it.
  LedgerKeeper(Tree& tree, dht::Membership& membership, dht::groups::Host& host, KnownLeaders& leaders,
               std::uint64_t backlog_bytes_max);
  void serve(net::Dispatcher& dispatcher);
  // Call it when the node takes part in its cluster.
  void start(JobScheduler& jobs);

  // `at_once`: if it succeeds, the ledger has all events that were committed before.
  Task<Status> extend(bool at_once, Duration timeout);
  net::LedgerReport report() const;

 private:
  Task<JobRun> watch();
  Task<JobRun> extend_in_background();
  Task<Status> extend_here(bool at_once, Instant deadline);

  Env& env_;
  dht::Records& records_;
  dht::Membership& membership_;
  KnownLeaders& leaders_;
  HostRecords led_;
  LedgerBacklog backlog_;
  Semaphore mutex_;       // for extend_here()
  Instant extended_;      // when that last began
  bool pending_ = false;  // the last survey has found events
  Status failure_;        // the last one in the background, as long as events are pending
  Counter& entries_;
  Gauge &pending_bytes_, &stalled_;
  JobHandle extension_;
};

}  // namespace vnetfs::node
