// What commands print with --json, for a caller that reads the state of the cluster once for all of them.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <vector>

#include "net/messages/status.h"
#include "tools/commands/doctor.h"
#include "tools/remote/cluster_state.h"

namespace vnetfs {

// The object of `vortex status`.
nlohmann::json status_json(const remote::ClusterState& state);
// The lists of `vortex nodes`, `vortex doctor` and `vortex events`.
nlohmann::json nodes_json(const remote::ClusterState& state);
nlohmann::json findings_json(const std::vector<Finding>& findings);
nlohmann::json events_json(const std::vector<net::EventReport>& events, const remote::NodeNames& names);

// The findings of `vortex doctor`, for which some nodes are asked how they see the others.
Task<std::vector<Finding>> examine(remote::Remote& from, const remote::ClusterState& state);

}  // namespace vnetfs
