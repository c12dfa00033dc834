// The pending events in the partitions that this node leads. It finds them without a request, and limits their size.
#pragma once

#include <map>
#include <set>

#include "base/semaphore.h"
#include "net/messages/ledger.h"
#include "net/messages/status.h"
#include "node/server/namespace/tree.h"
#include "node/server/scan/led_records.h"

namespace vnetfs::node {

class LedgerBacklog {
 public:
  // The references must outlive it. `bytes_max` is for each partition.
  LedgerBacklog(const LedRecords& led, Tree& tree, std::uint64_t bytes_max)
      : env_(tree.env()), led_(led), tree_(tree), bytes_max_(bytes_max), mutex_(env_.loop(), 1) {}

  // Examines the partitions whose outboxes have changed.
  Task<Result<net::ListOutboxesResponse>> survey();
  // The next three use the last survey. Makes audited changes wait where the backlog is full, or ends that.
  Task<Status> limit();
  net::LedgerReport report() const;
  // An error if a partition could not be read.
  const Status& surveyed() const { return surveyed_; }

 private:
  struct Surveyed {
    dht::Version version = 0;
    std::set<Id> outboxes;
    std::uint64_t bytes = 0;
    bool full = false;  // the partition has the record that says so
    // The version of its oldest record, and when that was first found.
    dht::Version oldest = UINT64_MAX;
    Instant since;
  };
  Task<Status> walk(dht::PartitionNumber partition, dht::Version version);

  Env& env_;
  const LedRecords& led_;
  Tree& tree_;
  const std::uint64_t bytes_max_;
  Semaphore mutex_;  // for surveys
  std::map<dht::PartitionNumber, Surveyed> partitions_;
  Status surveyed_;
};

}  // namespace vnetfs::node
