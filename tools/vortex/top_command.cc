// `vortex top`: live activity of the nodes and mounts.
#include <unistd.h>

#include <cmath>
#include <map>
#include <nlohmann/json.hpp>

#include "node/client/health/assessment.h"
#include "tools/cli/output.h"
#include "tools/cli/text_table.h"
#include "tools/remote/cluster_state.h"
#include "tools/vortex/commands.h"
#include "tools/vortex/mount_activity.h"

namespace vnetfs {

namespace {

using remote::ClusterState;
using remote::Remote;

struct Sample {
  Instant at{};
  std::map<NodeId, net::NodeReport> nodes;
  std::map<NodeId, std::uint64_t> applied;  // by leader, summed over its partitions
};

Sample sample_of(const ClusterState& state, Instant now) {
  Sample sample{.at = now};
  for (const net::NodeReport& report : state.nodes) sample.nodes[report.id] = report;
  for (const net::PartitionReport& partition : state.partitions) sample.applied[partition.leader] += partition.applied;
  return sample;
}

// The increase per second. 0 in the first sample, and after a decrease, as when a node leads fewer partitions.
double rate(std::uint64_t now, std::uint64_t before, double seconds) {
  return seconds > 0 && now > before ? static_cast<double>(now - before) / seconds : 0;
}

std::string rate_text(double value) { return value >= 0.5 ? std::to_string(std::llround(value)) : "-"; }

void show(const ClusterState& state, const Sample& now, const Sample& before, cli::Output& out) {
  const double seconds = before.nodes.empty() ? 0 : to_seconds(now.at - before.at);
  TextTable table{"NODE",      "ADDRESS", "HEALTH", ">USED",      ">SHARE",
                  ">STORED/s", ">CHUNKS", ">LEADS", ">CHANGES/s", ">METADATA"};
  const node::NodeNames names = state.names();
  nlohmann::json nodes = nlohmann::json::array();
  for (const net::Member& member : state.members.members) {
    auto report = now.nodes.find(member.id);
    std::string health(dht::to_string(member.health));
    if (report == now.nodes.end()) {
      table.row({names(member.id), member.address.to_string(), health, "-", "-", "-", "-", "-", "-", "-"});
      nodes.push_back({{"id", member.id.hex()}, {"name", names(member.id)}, {"health", health}});
      continue;
    }
    const net::NodeReport& node = report->second;
    auto old = before.nodes.find(member.id);
    double stored = old == before.nodes.end() ? 0 : rate(node.used, old->second.used, seconds);
    auto applied = now.applied.find(member.id), applied_before = before.applied.find(member.id);
    bool both = applied != now.applied.end() && applied_before != before.applied.end();
    double changes = both ? rate(applied->second, applied_before->second, seconds) : 0;
    double share = node.capacity > 0 ? static_cast<double>(node.used) / static_cast<double>(node.capacity) : 0;
    table.row({names(member.id), member.address.to_string(), health, human_size(node.used), human_share(share),
               stored > 0 ? human_size(static_cast<std::uint64_t>(stored)) : "-", std::to_string(node.chunks),
               std::to_string(node.leads), rate_text(changes), human_size(node.metadata_bytes)});
    nodes.push_back({{"id", member.id.hex()},
                     {"name", names(member.id)},
                     {"health", health},
                     {"used", node.used},
                     {"capacity", node.capacity},
                     {"stored_bytes_s", stored},
                     {"chunks", node.chunks},
                     {"leads", node.leads},
                     {"changes_s", changes},
                     {"metadata_bytes", node.metadata_bytes}});
  }
  out.text(table.to_text());
  for (const std::string& warning : node::assess(state).warnings()) out.text("warning: " + warning + "\n");
  out.put("nodes", nodes);
}

void show_mounts(const MountActivities& activities, cli::Output& out) {
  nlohmann::json mounts = nlohmann::json::array();
  for (const auto& [session, report] : activities) {
    const net::MountActivity& activity = report.activity;
    mounts.push_back({{"id", session.hex()}, {"host", activity.host}, {"mount_point", activity.mount_point}});
    put_activity(mounts.back(), activity);
  }
  if (!activities.empty()) out.text("\n" + busiest_mounts(activities));
  out.put("mounts", mounts);
}

Task<Status> top(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(double every, invocation.number("--every", 1, 0.1));
  // Without a terminal two samples are taken, since rates need them, and the second is shown.
  const bool live = ::isatty(STDOUT_FILENO) != 0 && !out.json();
  CO_ASSIGN_OR_RETURN(double samples, invocation.number("--count", live ? 1e9 : 1, 1));
  Sample before;
  for (double taken = 0; taken <= samples; ++taken) {
    CO_ASSIGN_OR_RETURN(ClusterState state, co_await remote::read_cluster_state(from));
    Sample now = sample_of(state, from.env.now());
    bool shown = live || taken > 0;
    MountActivities mounts;
    if (shown) mounts = co_await read_mount_activities(from);
    if (live) out.text("\x1b[H\x1b[J");
    if (shown) show(state, now, before, out);
    if (shown) show_mounts(mounts, out);
    before = std::move(now);
    if (taken == samples) break;
    auto pause = std::chrono::duration_cast<Duration>(std::chrono::duration<double>(every));
    Status slept = co_await sleep_for(from.env, pause);
    if (!slept.ok()) co_return Status();
  }
  co_return Status();
}

}  // namespace

cli::Command top_command() {
  return cli::declare(
      "Monitoring", "top", "", "show live node activity", remote::with_cluster(top),
      {{"--every", "SECONDS", "refresh interval (default: 1)"}, {"--count", "N", "exit after N refreshes"}},
      "Below the nodes are the ten busiest mounts, of those that 'vortex mounts' lists.");
}

}  // namespace vnetfs
