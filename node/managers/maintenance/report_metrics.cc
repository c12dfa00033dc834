#include "node/managers/maintenance/report_metrics.h"

#include <map>

namespace vnetfs::node {

namespace {

Labels one_label(std::string name, std::string_view value) { return {{std::move(name), std::string(value)}}; }

void publish_work(Metrics& metrics, std::string_view manager, const net::WorkReport& work) {
  const Labels labels = one_label("manager", manager);
  metrics.gauge("vortex_background_pending_chunks", "Chunks that repair or rebalancing has yet to handle", labels)
      .set(work.left);
  metrics.gauge("vortex_background_pending_bytes", "Bytes that repair or rebalancing has yet to copy", labels)
      .set(work.bytes_left);
  metrics.gauge("vortex_background_paused", "1 if an administrator has paused the manager", labels).set(work.paused);
}

}  // namespace

void publish_replication(Metrics& metrics, const net::MaintenanceReport& report) {
  auto set = [&metrics](std::string_view name, std::string_view help, std::uint64_t chunks) {
    metrics.gauge(name, std::string(help) + ", in the partitions that this node leads").set(chunks);
  };
  const net::ChunkCounts& counts = report.counts;
  set("vortex_chunks", "Chunks", counts.chunks);
  set("vortex_chunks_under_replicated", "Chunks that lack copies", counts.under);
  set("vortex_chunks_endangered", "Chunks that one more failure may lose", counts.endangered);
  set("vortex_chunks_lost", "Chunks of which no remaining node has a copy", counts.lost);
  set("vortex_chunks_misplaced", "Chunks with copies on other nodes than their owners", counts.misplaced);
  publish_work(metrics, "repair", report.repair);
  publish_work(metrics, "rebalance", report.rebalance);
  metrics.gauge("vortex_scrub_finished_timestamp_seconds", "When all local copies were last verified; 0: never")
      .set(report.scrub.finished_ns / 1'000'000'000);
}

void publish_tolerance(Metrics& metrics, const net::ReplicationReport& report) {
  net::FailureTolerance tolerance = report.metadata;
  tolerance.lower_to(report.chunks);
  for (const auto& [domain, failures] : {std::pair("node", tolerance.nodes), std::pair("zone", tolerance.zones)})
    metrics
        .gauge("vortex_tolerated_failures", "Failures that the partitions led by this node and their chunks survive",
               one_label("domain", domain))
        .set(failures);
  metrics
      .gauge("vortex_chunk_records_unreadable", "Unreadable records of chunks, in the partitions that this node leads")
      .set(report.unreadable);
}

void publish_space(Metrics& metrics, const net::DiskReport& disks, const ChunkStore& chunks,
                   std::uint32_t free_permille) {
  metrics.gauge("vortex_space_used_bytes", "Copies of chunks on this node").set(chunks.stats().live_bytes);
  metrics.gauge("vortex_space_free_ratio", "Share of the space for chunks that is free").set(free_permille / 1000.0);
  metrics.gauge("vortex_space_reclaimable_bytes", "Deleted data that still takes up space")
      .set(disks.bytes_dead + disks.bytes_condemned);
  metrics.gauge("vortex_disk_available_bytes", "Free space on the fuller disk of this node").set(disks.available);
  metrics.gauge("vortex_disk_nearly_full", "1 if this node takes no new files").set(disks.nearly_full);
}

void publish_members(Metrics& metrics, dht::Membership& membership) {
  std::map<net::Health, std::size_t> counts = {
      {net::Health::alive, 0}, {net::Health::suspect, 0}, {net::Health::dead, 0}};
  membership.directory().for_each([&](const dht::Member& member) {
    if (dht::is_member(member.state)) ++counts[member.health];
    if (member.id == membership.id())
      metrics.gauge("vortex_space_capacity_bytes", "Space for chunks on this node").set(member.capacity);
  });
  for (const auto& [health, count] : counts)
    metrics.gauge("vortex_members_known", "Members as this node sees them", one_label("health", dht::to_string(health)))
        .set(count);
}

}  // namespace vnetfs::node
