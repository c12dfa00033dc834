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

// Removes the tree, and fails as long as a node has a chunk.
inline Task<Status> remove_all_chunks(node::ClientParts& client, std::string tree, Duration timeout) {
  const auto removed = co_await client.names.remove_tree(std::move(tree), timeout);
  if (!removed.ok() && !removed.is(Code::not_found)) co_return removed.error();
  CO_ASSIGN_OR_RETURN(const auto summary, co_await node::read_cluster_summary(client.session, timeout));
  for (const auto& each : summary.nodes)
    if (each.chunks > 0) co_return Error(Code::failed, "a node has " + std::to_string(each.chunks) + " chunks");
  co_return Status();
}

}  // namespace vnetfs::sim
