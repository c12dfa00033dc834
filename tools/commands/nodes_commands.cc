// `vortex nodes` and `vortex ring`, over a cluster.
#include <unistd.h>

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>

#include "tools/cli/output.h"
#include "tools/commands/node_arguments.h"
#include "tools/commands/nodes_view.h"
#include "tools/commands/ring_view.h"
#include "tools/commands/shared_commands.h"
#include "tools/commands/state_json.h"
#include "tools/remote/cluster_state.h"

namespace vnetfs {

namespace {

using remote::ClusterState;
using remote::Remote;

std::map<NodeId, net::NodeReport> by_id(const ClusterState& state) {
  std::map<NodeId, net::NodeReport> reports;
  for (const net::NodeReport& report : state.nodes) reports[report.id] = report;
  return reports;
}

std::vector<NodeView> node_views(const ClusterState& state) {
  std::map<NodeId, net::NodeReport> reports = by_id(state);
  const node::NodeNames names = state.names();
  std::vector<NodeView> views;
  for (const net::Member& member : state.members.members) {
    const net::NodeReport& report = reports[member.id];
    NodeView& view = views.emplace_back();
    view.id = member.id;
    view.address = member.address.to_string();
    view.name = names(member.id);
    view.location = member.location;
    view.maintenance = member.maintenance;
    view.health = dht::to_string(member.health);
    view.state = dht::to_string(member.state);
    view.capacity = member.capacity;
    view.used = report.used;
    view.used_hidden = state.totals_hidden;
    for (const net::DiskReport& disk : state.disks)
      if (disk.node == member.id) view.used += disk.metadata.bytes;
    view.leads = report.leads;
    view.uptime_s = report.uptime_s;
    view.version = report.version;
    view.level_newest = report.levels.supported.newest;
  }
  return views;
}

Task<Status> nodes(Remote& from, const cli::Invocation&, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(ClusterState state, co_await remote::read_cluster_state(from));
  out.text(nodes_text(node_views(state)));
  out.put("nodes", nodes_json(state));
  co_return Status();
}

RingView view_of(const ClusterState& state) {
  std::map<NodeId, net::NodeReport> reports = by_id(state);
  const node::NodeNames names = state.names();
  RingView view{.copies = state.members.settings.replicas, .stored = state.bytes_stored};
  for (const net::Member& member : state.members.members) {
    RingNodeView& node = view.nodes.emplace_back();
    bool lost = std::ranges::contains(state.members.lost, member.id);
    node.id = member.id;
    node.address = member.address.to_string();
    node.name = names(member.id);
    node.location = member.location;
    node.weight = member.state == net::MembershipState::active && !lost ? member.capacity : 0;
    node.used = reports[member.id].used;
    node.alive = member.health == net::Health::alive;
  }
  return view;
}

// The ring after the change that --with or --without describes.
Result<dht::Ring> ring_after(const RingView& view, const net::ListMembersResponse& members,
                             const cli::Invocation& invocation) {
  dht::Ring ring = ring_of(view);
  if (auto joins = invocation.text("--with")) {
    ASSIGN_OR_RETURN(std::vector<dht::RingNode> added, planned_nodes(*joins, view));
    for (dht::RingNode& node : added) ring = dht::with_node(ring, std::move(node));
  }
  if (auto leaves = invocation.text("--without")) {
    ASSIGN_OR_RETURN(const std::vector<net::Member> leaving, members_named(members, *leaves));
    for (const net::Member& member : leaving) ring = dht::without_node(ring, member.id);
  }
  return ring;
}

Task<Status> ring(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(ClusterState state, co_await remote::read_cluster_state(from));
  RingView view = view_of(state);
  if (invocation.has("--with") || invocation.has("--without")) {
    CO_ASSIGN_OR_RETURN(dht::Ring after, ring_after(view, state.members, invocation));
    dht::RingPreview preview = dht::preview_bytes(ring_of(view), after, view.copies, view.stored);
    out.text(preview_text(preview, view));
    out.put_all(preview_json(preview));
    co_return Status();
  }
  const RingStyle style{.color = ::isatty(STDOUT_FILENO) != 0};
  out.text(ring_text(view, style));
  out.put_all(ring_json(view));
  co_return Status();
}

}  // namespace

nlohmann::json nodes_json(const ClusterState& state) { return nodes_json(node_views(state)); }

std::vector<cli::Command> nodes_commands() {
  return {
      cli::declare("Monitoring", "nodes", "", "list nodes", remote::with_cluster(nodes)),
      cli::declare(
          "Monitoring", "ring", "", "show how data is distributed over the nodes", remote::with_cluster(ring),
          {{"--with", "DISKS", "preview the addition of a machine or of disks"},
           {"--without", "MACHINE|NODE", "preview the removal of this node or machine"}},
          "--with and --without change nothing: they show how much data such a change would move.\n"
          "DISKS is [COUNTx]SIZE[,ZONE][,machine=NAME]: 4x2TiB,rack-3 is a new machine with four disks in a zone, and\n"
          "2TiB,machine=alpha is another disk for alpha.")};
}

}  // namespace vnetfs
