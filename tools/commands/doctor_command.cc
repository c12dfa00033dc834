// `vortex doctor`: finds problems and suggests fixes.
#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/deadline.h"
#include "base/task_group.h"
#include "node/client/health/doctor.h"
#include "tools/cli/output.h"
#include "tools/cli/text_table.h"
#include "tools/commands/account_commands.h"
#include "tools/commands/json_list.h"
#include "tools/commands/shared_commands.h"
#include "tools/commands/state_json.h"

namespace vnetfs {

namespace {

using remote::ClusterState;
using remote::Remote;

// The number of nodes whose views are compared.
constexpr std::size_t kViewsMax = 64;
constexpr Duration kViewWithin = seconds(3);

Task<void> ask_view(Remote& from, net::Target target, std::vector<node::MembershipView>& into) {
  net::ListMembersRequest request;
  net::CallOptions options(kViewWithin);
  auto seen = co_await from.session.peers().call<net::ListMembers>(target, std::move(request), std::move(options));
  if (seen.ok()) into.push_back({.node = target.id, .members = std::move(seen->response)});
  if (seen.is(Code::unreachable))
    into.push_back({.node = target.id, .unreachable = std::string(seen.error().message())});
}

std::string word_of(node::Finding::Severity severity) {
  if (severity == node::Finding::Severity::critical) return "critical";
  return severity >= node::Finding::Severity::warning ? "warning" : "note";
}

nlohmann::json finding_json(const node::Finding& finding) {
  return {{"severity", word_of(finding.severity)},
          {"message", finding.problem},
          {"fix", finding.fix},
          {"unhealthy", finding.is_unhealthy()}};
}

Task<Status> doctor(Remote& from, const cli::Invocation&, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(ClusterState state, co_await remote::read_cluster_state(from));
  const node::Assessment health = co_await examine(from, state);
  std::vector<node::Finding> findings = health.findings;
  if (state.without_leader == 0) {
    const auto tenants = co_await with_timeout(from.env, from.timeout / 4, diagnose_tenants(from));
    if (tenants.ok()) findings.insert(findings.end(), tenants->begin(), tenants->end());
    std::ranges::stable_sort(findings, std::greater(), &node::Finding::severity);
  }
  for (const node::Finding& finding : findings) {
    out.text(word_of(finding.severity) + ": " + finding.problem + "\n");
    if (!finding.fix.empty()) out.text("  fix: " + finding.fix + "\n");
  }
  if (findings.empty())
    out.text("no problems found on " + counted(state.machines().size(), "machine", "machines") + " with " +
             counted(state.nodes_total, "node", "nodes") + "\n");
  out.put("health", health.verdict_name());
  out.put("findings", findings_json(findings));
  auto critical = [](const node::Finding& finding) { return finding.severity == node::Finding::Severity::critical; };
  const auto count = static_cast<std::uint64_t>(std::ranges::count_if(findings, critical));
  if (count > 0) co_return Error(Code::failed, counted(count, "critical problem", "critical problems") + " found");
  co_return Status();
}

}  // namespace

nlohmann::json findings_json(const std::vector<node::Finding>& findings) { return json_list(findings, finding_json); }

Task<node::Assessment> examine(Remote& from, const ClusterState& state) {
  std::vector<node::MembershipView> views;
  TaskGroup asking(from.env.loop());
  // The first node of each machine, then the second, and so on.
  std::multimap<std::size_t, const net::Member*> ranked;
  for (const auto& [machine, nodes] : state.machines()) {
    std::size_t rank = 0;
    for (const net::Member* node : nodes)
      if (node->health == net::Health::alive) ranked.emplace(rank++, node);
  }
  std::size_t asked = 0;
  for (const auto& [rank, node] : ranked)
    if (asked++ < kViewsMax) asking.spawn(ask_view(from, net::Target(node->id, node->address), views));
  co_await asking.join();
  co_return node::assess(state, views);
}

cli::Command doctor_command() {
  return cli::declare("Monitoring", "doctor", "", "find problems and suggest fixes", remote::with_cluster(doctor));
}

}  // namespace vnetfs
