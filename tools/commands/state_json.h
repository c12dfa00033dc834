// What commands print with --json, for a caller that reads the state of the cluster once for all of them.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <vector>

#include "net/messages/status.h"
#include "node/client/health/assessment.h"
#include "tools/remote/cluster_state.h"

namespace vnetfs {

// The object of `vortex status`.
nlohmann::json status_json(const remote::ClusterState& state, const node::Assessment& health);
// The lists of `vortex nodes`, `vortex doctor` and `vortex events`.
nlohmann::json nodes_json(const remote::ClusterState& state);
nlohmann::json findings_json(const std::vector<node::Finding>& findings);
nlohmann::json events_json(const std::vector<net::EventReport>& events, const node::NodeNames& names);

// The assessment, with further warnings from asking some nodes how they see the others.
Task<node::Assessment> examine(remote::Remote& from, const remote::ClusterState& state);

}  // namespace vnetfs
