#include "tools/console/reports.h"

#include <map>
#include <nlohmann/json.hpp>

#include "net/messages/status.h"
#include "tools/commands/state_json.h"
#include "tools/console/api.h"

namespace vnetfs::console {

namespace {

constexpr std::uint32_t kEventsShown = 300;

nlohmann::json detailed_nodes(const remote::ClusterState& state) {
  std::map<std::string, nlohmann::json> details;
  for (const net::NodeReport& node : state.nodes) {
    nlohmann::json& fields = details[node.id.hex()];
    fields["responds"] = true;
    fields["partitions"] = node.groups;
    if (state.totals_hidden) continue;
    fields["chunks"] = node.chunks;
    fields["disk_available"] = node.disk_available;
  }
  for (const net::DiskReport& disk : state.disks)
    if (disk.nearly_full) details[disk.node.hex()]["disk_full"] = true;
  for (const NodeId& id : state.members.lost) details[id.hex()]["lost"] = true;
  nlohmann::json nodes = nodes_json(state);
  for (nlohmann::json& node : nodes) {
    auto found = details.find(node["id"].get<std::string>());
    if (found != details.end()) node.update(found->second);
  }
  return nodes;
}

std::string overview_text(const remote::ClusterState& state, const std::vector<Finding>& findings, WallTime now) {
  return json_text({{"time_ms", now.time_since_epoch() / milliseconds(1)},
                    {"replicas", state.members.settings.replicas},
                    {"problem", state.problem()},
                    {"status", status_json(state)},
                    {"nodes", detailed_nodes(state)},
                    {"findings", findings_json(findings)}});
}

std::string history_text(const net::HistoryReport& history) {
  nlohmann::json columns = {{"step_s", history.step_s}};
  auto add = [&](const char* name, auto field) {
    nlohmann::json& column = columns[name] = nlohmann::json::array();
    for (const net::HistorySample& sample : history.samples) column.push_back(sample.*field);
  };
  add("time_s", &net::HistorySample::time_s);
  add("seconds", &net::HistorySample::seconds);
  add("bytes_received", &net::HistorySample::bytes_received);
  add("bytes_sent", &net::HistorySample::bytes_sent);
  add("requests", &net::HistorySample::requests);
  add("requests_us", &net::HistorySample::requests_us);
  add("bytes_copied", &net::HistorySample::bytes_copied);
  add("used", &net::HistorySample::used);
  add("capacity", &net::HistorySample::capacity);
  add("chunks_underreplicated", &net::HistorySample::chunks_under);
  return json_text(columns);
}

Task<Result<std::string>> read_history(node::ClientParts& client, bool day) {
  const std::uint32_t section = day ? net::status::kLastDay : net::status::kLastHour;
  CO_ASSIGN_OR_RETURN(const auto report, co_await client.session.report(section, kApiTimeout));
  co_return history_text(report.history);
}

}  // namespace

Task<Result<std::string>> read_overview(node::ClientParts& client) {
  remote::Remote from(client, kApiTimeout);
  CO_ASSIGN_OR_RETURN(const remote::ClusterState state, co_await remote::read_cluster_state(from));
  const std::vector<Finding> findings = co_await examine(from, state);
  co_return overview_text(state, findings, client.env.clock().wall_now());
}

Task<Result<std::string>> read_events(node::ClientParts& client) {
  net::ReportStatusRequest request(net::status::kEvents);
  request.events_max = kEventsShown;
  CO_ASSIGN_OR_RETURN(const auto all, co_await client.session.ask<net::ReportStatus>(request, kApiTimeout));
  co_return json_text({{"events", events_json(all.events)}});
}

Task<Result<std::string>> read_hour(node::ClientParts& client) { return read_history(client, false); }
Task<Result<std::string>> read_day(node::ClientParts& client) { return read_history(client, true); }

}  // namespace vnetfs::console
