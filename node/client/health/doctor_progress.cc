#include "node/client/health/doctor_progress.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/readable_text.h"

namespace vnetfs::node {

namespace {

// The pairs of machines that work, but cannot reach each other.
std::set<std::pair<std::string, std::string>> broken_links(const ClusterSummary& state) {
  std::map<NodeId, std::string> machines;
  for (const auto& [name, nodes] : state.machines())
    for (const net::Member* node : nodes)
      if (node->health == net::Health::alive && !state.members.impairment(node->id)) machines[node->id] = name;
  std::set<std::pair<std::string, std::string>> links;
  for (const net::ReplicationReport& report : state.replication)
    for (const NodeId& other : report.cut_off)
      if (machines.contains(report.node) && machines.contains(other))
        links.insert(std::minmax(machines[report.node], machines[other]));
  return links;
}

}  // namespace

std::vector<Finding> diagnose_progress(const ClusterSummary& state) {
  std::vector<Finding> findings;
  for (const auto& [one, other] : broken_links(state))
    findings.push_back({Finding::Severity::degraded,
                        "nodes of " + (one == other ? one : one + " and " + other) + " cannot reach each other",
                        "check the network and the firewalls between the machines"});
  std::set<std::string> tiers;
  for (const net::MaintenanceReport& report : state.maintenance)
    tiers.insert(report.failing_tiers.begin(), report.failing_tiers.end());
  for (const std::string& tier : tiers)
    findings.push_back({Finding::Severity::degraded, "tier " + tier + " is failing", "repair its store"});
  if (std::ranges::any_of(state.maintenance, &net::MaintenanceReport::recovery_unchecked))
    findings.push_back({Finding::Severity::pending,
                        "the check after a recovery is not complete: files may be lost, and deleted data is not erased",
                        "wait; 'vortex recover' then lists what is lost. If this lasts, see 'vortex events'"});
  auto pending = [&findings](std::uint64_t count, const char* one, const char* many, const char* what) {
    if (count > 0) findings.push_back({Finding::Severity::pending, counted(count, one, many) + what, ""});
  };
  pending(state.short_of_replicas, "partition has", "partitions have", " too few replicas");
  pending(state.partitions_misplaced, "partition has", "partitions have", " misplaced replicas");
  if (state.without_leader == 0)
    pending(state.partitions_unscanned, "partition is", "partitions are", " not scanned yet");
  const net::ChunkCounts& counts = state.counts;
  pending(counts.under - std::min(counts.under, counts.lost), "chunk is", "chunks are", " under-replicated");
  pending(counts.misplaced, "chunk is", "chunks are", " misplaced");
  pending(counts.converting, "chunk is", "chunks are", " being converted");
  return findings;
}

}  // namespace vnetfs::node
