// After the recovery of their partition, the records of the cluster's decisions may be older than what the nodes know.
#pragma once

#include <vector>

#include "dht/cluster/decision_store.h"

namespace vnetfs::dht {

// What a node knows without the records.
struct KnownDecisions {
  std::vector<Member> members;  // including those that left or were evicted
  net::ClusterSettings settings;
  std::vector<net::ClusterKey> keys;  // newest first
};

// Writes those that are missing in the records, or newer. Otherwise later decisions would get numbers that the nodes
// have seen already, and be ignored. `busy` if a decision was made at the same time.
Task<Status> restore_decisions(Env& env, Records& records, KnownDecisions known, Duration timeout);

}  // namespace vnetfs::dht
