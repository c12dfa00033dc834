// The partitions of which this node has a replica but knows no leader. What their replicas contain helps to judge an
// outage, though it may be outdated.
#pragma once

#include <vector>

#include "base/env.h"
#include "dht/groups/host.h"
#include "net/messages/status.h"
#include "node/server/scan/partition_scan.h"

namespace vnetfs::node {

class LeaderlessPartitions {
 public:
  // The arguments must outlive it.
  LeaderlessPartitions(Env& env, dht::groups::Host& host, Placement& placement)
      : env_(env), host_(host), placement_(placement), begun_(env.now()) {}

  // Counts the chunks of as many partitions as possible in this time.
  Task<std::vector<net::LeaderlessPartition>> report(Duration within);

 private:
  Env& env_;
  dht::groups::Host& host_;
  Placement& placement_;
  const Instant begun_;
};

}  // namespace vnetfs::node
