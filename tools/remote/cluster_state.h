// The state of a cluster, in the order that commands show.
#pragma once

#include <optional>

#include "node/client/health/cluster_summary.h"
#include "tools/remote/remote.h"

namespace vnetfs::remote {

using node::MemberGroup;
using node::SharedDevice;

using ClusterState = node::ClusterSummary;

Task<Result<ClusterState>> read_cluster_state(Remote& from);

// The estimated time to complete the work; empty while nothing is transferred.
std::optional<std::uint64_t> eta_seconds(const net::WorkReport& work);

}  // namespace vnetfs::remote
