#include "node/server/admin/limited_reports.h"

#include <algorithm>
#include <array>
#include <string_view>

namespace vnetfs::node {

namespace {

constexpr std::array<std::string_view, 6> kNodeEvents = {"disk",       "health", "maintenance",
                                                         "membership", "member", "restored"};
// Whether disks are full is not among them, nor are the counters of HTTP, which reveal the sizes of files.
constexpr std::array<std::string_view, 11> kNodeMetrics = {"vortex_dht_",
                                                           "vortex_heartbeats_",
                                                           "vortex_members_",
                                                           "vortex_net_conn",
                                                           "vortex_node_info",
                                                           "vortex_raft_groups ",
                                                           "vortex_raft_groups_damaged",
                                                           "vortex_raft_groups_leaderless",
                                                           "vortex_raft_groups_leading",
                                                           "vortex_raft_groups_misplaced",
                                                           "vortex_value_store_damaged"};

}  // namespace

void limit(net::StatusReport& report) {
  for (net::NodeReport& node : report.nodes) {
    node.used = node.chunks = node.chunks_damaged = node.metadata_bytes = 0;
    node.disk_available = node.capacity;
  }
  for (net::PartitionReport& partition : report.partitions)
    partition.applied = partition.lag = partition.records = partition.bytes = 0;
  for (net::MaintenanceReport& node : report.maintenance) {
    node.counts = net::ChunkCounts();
    node.under_peak = 0;
    node.failing_tiers.clear();
    node.repair = net::WorkReport{.paused = node.repair.paused};
    node.rebalance = net::WorkReport{.paused = node.rebalance.paused};
    node.conversion = net::WorkReport{.paused = node.conversion.paused};
    node.scrub.values = node.scrub.bytes = node.scrub.damaged = 0;
  }
  for (net::ReplicationReport& node : report.replication) {
    node.below_policy = node.unreadable = node.copies_wanted = node.copies_required = 0;
    node.chunks = node.degraded = net::FailureTolerance();
    for (net::LeaderlessPartition& partition : node.leaderless) {
      partition.applied = partition.records = 0;
      partition.counted = false;
      partition.counts = net::ChunkCounts();
    }
  }
  for (net::DiskReport& disk : report.disks) {
    disk.available = disk.bytes_dead = disk.bytes_condemned = 0;
    disk.nearly_full = disk.full = false;
    disk.chunk_storage = disk.metadata_storage = net::StorageReport();
    disk.metadata = net::MetadataUsage();
  }
  std::erase_if(report.events,
                [](const net::EventReport& event) { return !std::ranges::contains(kNodeEvents, event.kind); });
  report.ledger = net::LedgerReport();
  report.problems.clear();
  report.mirrors.clear();
  report.metrics = limited_metrics(report.metrics);
}

std::string limited_metrics(std::string_view text) {
  // Each metric begins with this and its name.
  constexpr std::string_view kHelp = "# HELP ";
  std::string shown;
  while (!text.empty()) {
    const std::size_t next = text.find(kHelp, 1);
    const std::string_view metric = text.substr(0, next);
    auto begins = [&metric, kHelp](std::string_view name) { return metric.substr(kHelp.size()).starts_with(name); };
    if (metric.starts_with(kHelp) && std::ranges::any_of(kNodeMetrics, begins)) shown += metric;
    text.remove_prefix(metric.size());
  }
  return shown;
}

}  // namespace vnetfs::node
