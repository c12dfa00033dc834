// `vortex doctor --deep` in the simulator.
#pragma once

#include "node/server/namespace/consistency_check.h"
#include "tests/scenarios/full_node.h"

namespace vnetfs::sim {

// Checks the metadata of the whole cluster, as a client with an administration key.
Task<Result<node::ConsistencyReport>> deep_check(Env& env, ClusterPlan plan, node::AccessKeyText key);
// All records of the cluster, now or at an epoch, in the order of their keys within each partition. The client must be
// connected.
Task<Result<std::vector<dht::Record>>> read_all_records(FullClient& admin, std::uint32_t partitions,
                                                        dht::SnapshotEpoch epoch = 0);

}  // namespace vnetfs::sim
