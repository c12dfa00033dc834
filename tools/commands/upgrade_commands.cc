// `vortex upgrade status` and `vortex upgrade finish`.
#include <algorithm>
#include <nlohmann/json.hpp>

#include "node/client/health/upgrade_progress.h"
#include "tools/cli/output.h"
#include "tools/cli/text_table.h"
#include "tools/commands/repeat.h"
#include "tools/commands/shared_commands.h"

namespace vnetfs {

namespace {

void show_upgrade(const remote::ClusterState& state, cli::Output& out) {
  const node::UpgradeProgress progress(state);
  const node::NodeNames names = state.names();
  TextTable table({"NODE", "VERSION", "SUPPORTS", "REQUIRES"});
  nlohmann::json nodes = nlohmann::json::array();
  for (const net::Member& member : state.members.members) {
    const auto report = std::ranges::find(state.nodes, member.id, &net::NodeReport::id);
    nodes.push_back({{"id", member.id.hex()}, {"name", names(member.id)}, {"responds", report != state.nodes.end()}});
    if (report == state.nodes.end()) {
      table.row({names(member.id), "not responding", "-", "-"});
      continue;
    }
    const net::NodeLevels& levels = report->levels;
    table.row({names(member.id), report->version, levels.supported.to_string(), std::to_string(levels.stored)});
    nodes.back().update({{"version", report->version},
                         {"level_oldest", levels.supported.oldest},
                         {"level_newest", levels.supported.newest},
                         {"level_stored", levels.stored}});
  }
  out.text(table.to_text() + "\nformat level " + std::to_string(progress.level) + ": " + progress.text + "\n");
  if (!progress.advice.empty()) out.text(progress.advice + "\n");
  out.put_all({{"format_level", progress.level},
               {"target_level", progress.target},
               {"stage", progress.stage_name()},
               {"nodes", nodes}});
}

Task<Status> run_upgrade_status(remote::Remote& at, const cli::Invocation&, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(const remote::ClusterState state, co_await remote::read_cluster_state(at));
  show_upgrade(state, out);
  co_return Status();
}

Task<Status> ask_to_finish_upgrade(remote::Remote& at, cli::Output& out) {
  const net::FinishUpgradeRequest request;
  CO_ASSIGN_OR_RETURN(const auto finished, co_await at.session.ask<net::FinishUpgrade>(request, at.timeout));
  out.text("the cluster uses format level " + std::to_string(finished.level) + "\n");
  out.put("format_level", finished.level);
  co_return Status();
}

Task<Status> run_upgrade_finish(remote::Remote& at, const cli::Invocation&, cli::Output& out) {
  RepeatedStep ask = [&] { return ask_to_finish_upgrade(at, out); };
  Status finished = co_await repeat_until_done(at, std::move(ask), out);
  if (!finished.ok() && !finished.is(Code::permission_denied))
    out.hint("'vortex upgrade status' shows all nodes; it is safe to repeat this command");
  co_return finished;
}

}  // namespace

std::vector<cli::Command> upgrade_commands() {
  return {cli::declare("Administration", "upgrade status", "", "show the versions and format levels of the nodes",
                       remote::with_cluster(run_upgrade_status)),
          cli::declare("Administration", "upgrade finish", "", "enable the formats of the new version",
                       remote::with_cluster(run_upgrade_finish), {},
                       "All members must be alive and run the new version. Afterwards no node can go\n"
                       "back to a version without the new format level.")};
}

}  // namespace vnetfs
