#include "node/client/health/doctor_metadata.h"

#include <algorithm>

#include "base/readable_text.h"

namespace vnetfs::node {

namespace {

using Severity = Finding::Severity;

constexpr std::uint64_t kIndexBytesPerChunk = 40;
// With fewer metadata replicas for each node, the fullest has more than twice the mean.
constexpr std::size_t kReplicasPerNodeMin = 10;

void check_tables(const std::string& node, const net::MetadataUsage& usage, std::vector<Finding>& findings) {
  if (usage.damaged > 0)
    findings.push_back(
        {Severity::critical,
         node + " cannot read a part of " + counted(usage.damaged, "metadata replica", "metadata replicas"),
         "check its disk. Each is repaired as soon as other replicas provide that part. If none can, 'vortex verify /' "
         "names the files concerned, and 'vortex recover --all --yes-lose-data' gives up only that part"});
  if (usage.congested > 0)
    findings.push_back({Severity::warning, node + " cannot write metadata as fast as it changes: stores are delayed",
                        "put its metadata on an SSD (--meta-dir), or restart it with a larger --metadata-memory"});
}

void check_chunk_index(const std::string& node, std::uint64_t chunks, std::uint64_t memory,
                       std::vector<Finding>& findings) {
  const std::uint64_t most = memory / kIndexBytesPerChunk;
  if (most == 0 || chunks <= most / 5 * 4) return;
  const std::string has = node + " has " + std::to_string(chunks) + " copies of chunks";
  const std::string fix = "restart it with a larger --metadata-memory, or add machines";
  if (chunks >= most)
    return findings.push_back({Severity::critical, has + " and refuses new ones: their index is full", fix});
  findings.push_back({Severity::warning, has + ", and will refuse more than " + std::to_string(most), fix});
}

void check_ledger(const ClusterSummary& state, std::vector<Finding>& findings) {
  const net::LedgerReport& ledger = state.ledger;
  if (ledger.partitions_full == 0 && !state.ledger_is_stalled()) return;
  std::string problem = human_size(ledger.pending_bytes) + " of events are waiting for the ledger";
  if (!ledger.failure.empty()) problem += " (" + ledger.failure + ")";
  if (ledger.partitions_full > 0)
    problem += ": changes in audited directories wait in " + counted(ledger.partitions_full, "partition", "partitions");
  findings.push_back(
      {ledger.partitions_full > 0 ? Severity::critical : Severity::degraded, problem,
       "start the nodes that are down, or free disk space; 'vortex policy set DIR audit=off' ends the auditing"});
}

}  // namespace

std::vector<Finding> diagnose_metadata(const ClusterSummary& state) {
  std::vector<Finding> findings;
  const NodeNames names = state.names();
  for (const net::DiskReport& disk : state.disks) {
    const std::string node = "node " + names(disk.node);
    check_tables(node, disk.metadata, findings);
    const auto report = std::ranges::find(state.nodes, disk.node, &net::NodeReport::id);
    if (report != state.nodes.end()) check_chunk_index(node, report->chunks, disk.metadata.memory_max, findings);
  }
  check_ledger(state, findings);
  const net::ClusterSettings& settings = state.members.settings;
  const std::size_t replicas = std::size_t(settings.partitions) * settings.metadata_replicas;
  if (state.nodes_total > kReplicasPerNodeMin && replicas < kReplicasPerNodeMin * state.nodes_total)
    findings.push_back(
        {Severity::note,
         std::to_string(settings.partitions) + " partitions are too few to fill all disks evenly with small files",
         "if that matters, move to a cluster that was created with more --partitions"});
  return findings;
}

}  // namespace vnetfs::node
