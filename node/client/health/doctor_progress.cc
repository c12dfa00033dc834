#include "node/client/health/doctor_progress.h"

#include <algorithm>
#include <set>

#include "base/readable_text.h"

namespace vnetfs::node {

namespace {

// All replicas are in place on nodes that are alive, and yet they tolerate less than their number allows.
bool has_broken_links(const ClusterSummary& state) {
  if (state.nodes_alive < state.nodes_total || state.partitions.empty() || !state.damaged.empty() ||
      !state.waiting.empty() || state.without_leader + state.short_of_replicas + state.partitions_misplaced > 0)
    return false;
  return std::ranges::all_of(state.partitions, [&state](const net::PartitionReport& partition) {
    return (std::ranges::count(partition.members, true, &net::PartitionReplica::voter) - 1) / 2 >
           state.metadata_tolerates.disks;
  });
}

}  // namespace

std::vector<Finding> diagnose_progress(const ClusterSummary& state) {
  std::vector<Finding> findings;
  if (has_broken_links(state))
    findings.push_back({Finding::Severity::degraded, "some nodes cannot reach each other",
                        "check the network and the firewalls between the machines"});
  std::set<std::string> tiers;
  for (const net::MaintenanceReport& report : state.maintenance)
    tiers.insert(report.failing_tiers.begin(), report.failing_tiers.end());
  for (const std::string& tier : tiers)
    findings.push_back({Finding::Severity::degraded, "tier " + tier + " is failing", "repair its store"});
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
