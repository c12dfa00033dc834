#include "tools/vortex/recovery_view.h"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <tuple>

#include "node/model/schema/file_description.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/commands/json_list.h"
#include "tools/remote/file_text.h"

namespace vnetfs {

namespace {

constexpr const char* kStageNames[] = {"fenced", "rebuilt", "checked"};

std::string loss_text(const net::PartitionForecast& forecast) {
  if (forecast.empty) return "EVERYTHING: no replica has survived";
  const std::optional<std::uint64_t>& leaderless_ms = forecast.replicas.front().leaderless_ms;
  if (!leaderless_ms) return "changes after its node last stopped";
  return "changes that it had not received " + human_age(*leaderless_ms / 1000) + " ago";
}

nlohmann::json survivor_json(const net::SurveyedReplica& replica) {
  nlohmann::json json = {{"node", replica.node.hex()},
                         {"damaged", replica.damaged},
                         {"log_term", replica.log_term},
                         {"log_index", replica.log_index}};
  if (replica.leaderless_ms) json["leaderless_s"] = *replica.leaderless_ms / 1000;
  if (!replica.content) return json;
  json["records"] = replica.content->records;
  json["files"] = replica.content->files;
  json["directories"] = replica.content->directories;
  json["chunks"] = replica.content->chunks;
  json["transactions"] = replica.content->transactions;
  return json;
}

nlohmann::json forecast_json(const net::PartitionForecast& forecast) {
  const auto survivors = json_list(forecast.replicas, survivor_json);
  const auto missing = json_list(forecast.missing_voters, &NodeId::hex);
  return {{"id", forecast.partition},    {"survivors", survivors},  {"missing_voters", missing},
          {"node", forecast.node.hex()}, {"empty", forecast.empty}, {"holds", forecast.holds},
          {"loses", loss_text(forecast)}};
}

nlohmann::json recoveries_json(const std::vector<net::Recovery>& recoveries) {
  nlohmann::json list = nlohmann::json::array();
  for (const net::Recovery& recovery : recoveries)
    list.push_back({{"id", recovery.partition},
                    {"epoch", recovery.epoch},
                    {"stage", kStageNames[static_cast<std::size_t>(recovery.stage)]},
                    {"time", node::time_text(recovery.time_ns)},
                    {"key", recovery.key},
                    {"node", recovery.node.hex()},
                    {"empty", recovery.empty},
                    {"records", recovery.records}});
  return list;
}

void add_forecast_rows(const net::PartitionForecast& forecast, TextTable& table) {
  const std::string number = std::to_string(forecast.partition);
  if (forecast.empty) table.row({number, "none", "-", "-", "-", loss_text(forecast)});
  for (const net::SurveyedReplica& replica : forecast.replicas) {
    const bool used = !forecast.empty && &replica == &forecast.replicas.front();
    std::string loss = replica.damaged ? "(damaged or outdated: not used)" : "(has no newer data: not used)";
    auto count = [&replica](std::uint64_t net::ReplicaContent::*field) {
      return replica.content ? std::to_string(*replica.content.*field) : "-";
    };
    table.row({used ? number : "", replica.node.short_hex(), count(&net::ReplicaContent::files),
               count(&net::ReplicaContent::directories), count(&net::ReplicaContent::chunks),
               used ? loss_text(forecast) : loss});
  }
}

std::string absence_text(const net::AbsentNode& absent) {
  const std::string node = "node " + absent.node.short_hex() + " at " + absent.address.to_string();
  if (absent.responds) return node + " does not take part: " + absent.why;
  if (absent.why.empty()) return node + " does not respond";
  return node + " may be running: " + absent.why;
}

}  // namespace

void show_forecast(const net::ReportRecoveryResponse& report, cli::Output& out) {
  TextTable table{">PARTITION", "SURVIVOR", ">FILES", ">DIRECTORIES", ">CHUNKS", "WOULD LOSE"};
  nlohmann::json partitions = nlohmann::json::array(), nodes = nlohmann::json::array();
  std::string notes;
  for (const net::PartitionForecast& forecast : report.partitions) {
    add_forecast_rows(forecast, table);
    partitions.push_back(forecast_json(forecast));
    for (const std::string& what : forecast.holds)
      notes += "partition " + std::to_string(forecast.partition) + " holds the " + remote::printable(what) + "\n";
  }
  for (const net::AbsentNode& absent : report.absent) {
    notes += remote::printable(absence_text(absent)) + "\n";
    nodes.push_back({{"id", absent.node.hex()},
                     {"address", absent.address.to_string()},
                     {"responds", absent.responds},
                     {"may_be_running", absent.responds || !absent.why.empty()},
                     {"why", absent.why}});
  }
  out.text(table.to_text());
  const auto empty =
      static_cast<std::uint64_t>(std::ranges::count(report.partitions, true, &net::PartitionForecast::empty));
  if (!report.partitions.empty())
    out.text(counted(report.partitions.size(), "partition has", "partitions have") + " no majority" +
             (empty == 0 ? "" : "; " + std::to_string(empty) + " would be rebuilt EMPTY") + "\n");
  out.text(notes);
  out.put("partitions", std::move(partitions));
  out.put("absent_nodes", std::move(nodes));
}

void show_warning(cli::Output& out) {
  out.text(
      "\nIf the missing nodes can be started, do that: nothing is lost then. Otherwise make sure that their machines\n"
      "are off, and not just cut off by the network. Then: vortex recover --all --yes-lose-data\n");
}

void show_rebuilt(const std::vector<net::Recovery>& rebuilt, cli::Output& out) {
  out.put("rebuilt", recoveries_json(rebuilt));
  std::vector<std::string> empty;
  for (const net::Recovery& recovery : rebuilt)
    if (recovery.empty) empty.push_back(std::to_string(recovery.partition));
  if (!rebuilt.empty()) out.text("\nrebuilt " + counted(rebuilt.size(), "partition", "partitions") + "\n");
  if (!empty.empty()) out.text("rebuilt EMPTY, so their files are lost: " + cli::joined(empty, ", ") + "\n");
}

bool check_is_pending(const net::ReportRecoveryResponse& report) {
  return std::ranges::any_of(report.recoveries,
                             [](const auto& one) { return one.stage != net::RecoveryStage::checked; });
}

void show_recoveries(const net::ReportRecoveryResponse& report, cli::Output& out) {
  out.put("recoveries", recoveries_json(report.recoveries));
  std::map<std::tuple<std::string, std::string, bool>, std::uint64_t> runs;
  for (const net::Recovery& one : report.recoveries)
    ++runs[{node::time_text(one.time_ns), one.key.substr(0, 8), one.stage == net::RecoveryStage::fenced}];
  for (const auto& [run, count] : runs) {
    const auto& [time, key, unfinished] = run;
    out.text(time + ": " + counted(count, "partition", "partitions") +
             (unfinished ? " fenced, but not rebuilt," : " recovered") + " with key " + remote::printable(key) + "\n");
  }
  if (!check_is_pending(report)) return;
  out.text("references to chunks are not checked yet: deleted data is not erased until then\n");
  if (!report.partitions.empty()) out.text("the check needs a majority in all partitions\n");
}

void show_next_steps(const net::ReportRecoveryResponse& report, cli::Output& out) {
  std::string steps = "\nNext:\n";
  for (const net::AbsentNode& absent : report.absent)
    if (!absent.responds)
      steps += "  vortex evict " + absent.node.short_hex() + "   lets other nodes take over its replicas now\n";
  steps +=
      "  vortex events           tells what the check has restored, and what it found to be lost\n"
      "  vortex doctor --deep    finds changes that were lost in part\n"
      "  vortex verify /         finds files that cannot be read; restore them from a backup\n";
  for (const net::PartitionForecast& forecast : report.partitions)
    if (std::ranges::count(forecast.holds, "access keys") > 0)
      steps += "  vortex key list         keys that were revoked shortly before the failure may be valid again\n";
  out.text(steps);
}

}  // namespace vnetfs
