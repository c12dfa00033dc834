// The state of a cluster, with the names and in the order that commands show.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "node/client/remote/cluster_summary.h"
#include "tools/remote/node_names.h"
#include "tools/remote/remote.h"

namespace vnetfs::remote {

using node::MemberGroup;
using node::SharedDevice;

struct ClusterState : node::ClusterSummary {
  NodeNames names() const { return NodeNames(members.members); }
  // By name. Groups point into `members`.
  std::map<std::string, MemberGroup> machines() const;
};

Task<Result<ClusterState>> read_cluster_state(Remote& from);

// The estimated time to complete the work; empty while nothing is transferred.
std::optional<std::uint64_t> eta_seconds(const net::WorkReport& work);

}  // namespace vnetfs::remote
