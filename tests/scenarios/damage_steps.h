// What an administrator does about damage, as steps of scenarios. Each fails until its work is done.
#pragma once

#include <set>

#include "node/client/health/cluster_summary.h"
#include "tests/scenarios/client_steps.h"

namespace vnetfs::sim {

// The paths of the files that are not empty, at any depth.
std::vector<std::string> files_below(Drive& drive, const std::string& directory);

Task<Status> scrub_everywhere(node::ClientParts& client);
Task<Status> require_health(node::ClientParts& client);
// The two halves of `vortex recover --all --yes-lose-data`. They add the paths that it names; an empty one stands for a
// whole partition.
Task<Status> recover_all(node::ClientParts& client, Run& run, std::set<std::string>& named);
Task<Status> accept_lost_data(node::ClientParts& client, std::set<std::string>& named);

}  // namespace vnetfs::sim
