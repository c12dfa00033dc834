// Commands that show and control repair, rebalancing and scrubbing, and the list of events.
#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/units.h"
#include "node/model/schema/file_description.h"
#include "tools/cli/output.h"
#include "tools/cli/text_table.h"
#include "tools/commands/shared_commands.h"
#include "tools/commands/state_json.h"
#include "tools/commands/work_view.h"
#include "tools/remote/cluster_state.h"
#include "tools/remote/file_text.h"

namespace vnetfs {

namespace {

using nlohmann::json;
using remote::ClusterState;
using remote::Remote;

template <net::WorkReport node::ClusterSummary::* kWork>
Task<Status> show_work(Remote& from, const cli::Invocation&, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(ClusterState state, co_await remote::read_cluster_state(from));
  const net::WorkReport& work = state.*kWork;
  out.put_all(work_json(work));
  out.text(work_text(work) + "\n");
  out.put("conversion", work_json(state.conversion));
  if (state.conversion.left > 0) out.text("conversion: " + work_text(state.conversion) + "\n");
  if (state.partitions_unscanned > 0)
    out.text(counted(state.partitions_unscanned, "partition is", "partitions are") + " not scanned yet\n");
  co_return Status();
}

Task<Status> control(Remote& at, net::ManagerCommand what, std::uint64_t rate) {
  const net::ControlManagersRequest request{.what = what, .rate_bytes = rate};
  CO_RETURN_IF_ERROR(co_await at.session.ask<net::ControlManagers>(request, at.timeout));
  co_return Status();
}

template <net::ManagerCommand kWhat>
Task<Status> send_command(Remote& at, const cli::Invocation&, cli::Output&) {
  return control(at, kWhat, 0);
}

Task<Status> scrub_start(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const net::ControlManagersRequest request{
      .what = net::ManagerCommand::start_scrub, .everywhere = true, .erase_orphans = invocation.has("--erase-orphans")};
  CO_ASSIGN_OR_RETURN(const auto done, co_await at.session.ask<net::ControlManagers>(request, at.timeout));
  out.put("nodes", done.nodes);
  co_return Status();
}

Task<Status> repair_resume(Remote& at, const cli::Invocation& invocation, cli::Output&) {
  bool anyway = invocation.has("--anyway");
  return control(at, anyway ? net::ManagerCommand::resume_repair_anyway : net::ManagerCommand::resume_repair, 0);
}

Task<Status> rebalance_rate(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  std::uint64_t rate = 0;
  if (invocation.arguments[0] != "unlimited") {
    CO_ASSIGN_OR_RETURN(rate, parse_size(invocation.arguments[0]));
  }
  CO_RETURN_IF_ERROR(co_await control(at, net::ManagerCommand::set_rate, rate));
  out.put("rate_bytes", rate);
  co_return Status();
}

Task<Status> scrub_status(Remote& from, const cli::Invocation&, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(ClusterState state, co_await remote::read_cluster_state(from));
  const node::NodeNames names = state.names();
  auto position = [&state](const net::MaintenanceReport& node) {
    return std::ranges::find(state.members.members, node.node, &net::Member::id);
  };
  std::ranges::sort(state.maintenance, {}, position);
  json nodes = json::array();
  for (const net::MaintenanceReport& node : state.maintenance) {
    const net::ScrubWork& scrub = node.scrub;
    std::string finished = scrub.finished_ns == 0 ? std::string() : node::time_text(scrub.finished_ns);
    nodes.push_back({{"id", node.node.hex()},
                     {"name", names(node.node)},
                     {"active", scrub.active},
                     {"passes", scrub.passes},
                     {"bytes", scrub.bytes},
                     {"chunks", scrub.values},
                     {"damaged", scrub.damaged},
                     {"finished", finished}});
    std::string text = names(node.node) + "  " + (scrub.active ? "running, " : "idle, ");
    text += counted(scrub.passes, "pass", "passes");
    if (!finished.empty())
      text += "; last finished " + finished + ": " + counted(scrub.values, "chunk", "chunks") + ", " +
              human_size(scrub.bytes) + ", " + std::to_string(scrub.damaged) + " damaged";
    out.text(text + "\n");
  }
  out.put("nodes", nodes);
  co_return Status();
}

Task<Status> events(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(double count, invocation.number("--count", 100, 1));
  net::ReportStatusRequest request(net::status::kEvents);
  request.events_max = static_cast<std::uint32_t>(std::min(count, 1000.0));
  CO_ASSIGN_OR_RETURN(net::StatusReport all, co_await from.session.ask<net::ReportStatus>(request, from.timeout));
  const node::NodeNames names(from.session.members().members);
  for (const net::EventReport& event : all.events) {
    std::string time = node::time_text(event.time_ns);
    out.text(time + "  " + names(event.node) + "  " + event.kind + ": " + remote::printable(event.text) + "\n");
  }
  out.put("events", events_json(all.events, names));
  co_return Status();
}

}  // namespace

json events_json(const std::vector<net::EventReport>& events, const node::NodeNames& names) {
  json list = json::array();
  for (const net::EventReport& event : events) {
    const std::string time = node::time_text(event.time_ns);
    list.push_back({{"time", time},
                    {"node", event.node.hex()},
                    {"name", names(event.node)},
                    {"kind", event.kind},
                    {"text", event.text}});
  }
  return list;
}

std::vector<cli::Command> repair_commands() {
  using net::ManagerCommand;
  auto administration = [](const char* name, const char* summary, remote::Body body) {
    return cli::declare("Administration", name, "", summary, remote::with_cluster(std::move(body)));
  };
  cli::Command resume = administration("repair resume", "resume repair", repair_resume);
  resume.flags = {{"--anyway", "", "repair for one hour even if many nodes appear to be dead"}};
  return {
      cli::declare("Monitoring", "events", "", "show recent events of all nodes", remote::with_cluster(events),
                   {{"--count", "N", "show the latest N events (default: 100)"}}),
      administration("repair status", "show repair progress", show_work<&ClusterState::repair>),
      administration("repair pause", "stop replacing missing copies until 'repair resume'",
                     send_command<ManagerCommand::pause_repair>),
      resume,
      administration("rebalance status", "show rebalancing progress", show_work<&ClusterState::rebalance>),
      administration("rebalance pause", "stop moving copies to their owners until 'rebalance resume'",
                     send_command<ManagerCommand::pause_rebalance>),
      administration("rebalance resume", "resume rebalancing", send_command<ManagerCommand::resume_rebalance>),
      cli::declare("Administration", "rebalance rate", "SIZE|unlimited", "limit the rate at which nodes receive copies",
                   remote::with_cluster(rebalance_rate), {},
                   "SIZE is in bytes per second and node, such as 50MiB. The limit applies to repair and rebalancing."),
      cli::declare("Administration", "scrub start", "", "verify all stored chunks and metadata now",
                   remote::with_cluster(scrub_start),
                   {{"--erase-orphans", "", "also erase the objects in tiers that no file needs"}},
                   "Do not use --erase-orphans if the cluster was restored from old disks: it does not know the newer "
                   "files."),
      administration("scrub status", "show the results of that verification", scrub_status)};
}

}  // namespace vnetfs
