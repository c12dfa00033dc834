// `vortex recover`: shows the partitions that have no majority or no intact replica, and rebuilds them from what has
// survived.
#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <tuple>
#include <vector>

#include "net/messages/recovery.h"
#include "node/client/health/node_names.h"
#include "node/model/schema/file_description.h"
#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/commands/json_list.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"
#include "tools/vortex/commands.h"
#include "tools/vortex/recover_losses.h"

namespace vnetfs {

namespace {

// A survey waits for nodes that are slow, and a rebuild writes whole partitions.
constexpr Duration kSurveyTime = seconds(30), kRecoveryTime = std::chrono::hours(1);
constexpr Duration kRecoveryPause = milliseconds(500);

constexpr const char* kStageNames[] = {"fenced", "rebuilt", "checked"};

bool is_salvaged(const net::PartitionForecast& forecast) {
  return !forecast.empty && (forecast.replicas.front().damaged || forecast.replicas.front().unreadable);
}

std::string loss_text(const net::PartitionForecast& forecast) {
  if (forecast.empty) return "EVERYTHING: no replica has survived";
  const std::string damage = is_salvaged(forecast) ? "what its damaged blocks held" : "";
  if (!damage.empty())
    return damage + (forecast.missing_voters.empty() ? "" : ", and changes that it has not received");
  const std::optional<std::uint64_t>& leaderless_ms = forecast.replicas.front().leaderless_ms;
  if (!leaderless_ms) return "changes after its node last stopped";
  return "changes that it had not received " + human_age(*leaderless_ms / 1000) + " ago";
}

nlohmann::json survivor_json(const net::SurveyedReplica& replica) {
  nlohmann::json json = {{"node", replica.node.hex()},
                         {"damaged", replica.damaged || replica.unreadable},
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
                    {"old_data", recovery.rollback != 0},
                    {"records", recovery.records}});
  return list;
}

void add_forecast_rows(const net::PartitionForecast& forecast, const node::NodeNames& names, TextTable& table) {
  const std::string number = std::to_string(forecast.partition);
  if (forecast.empty) table.row({number, "none", "-", "-", "-", loss_text(forecast)});
  for (const net::SurveyedReplica& replica : forecast.replicas) {
    const bool used = !forecast.empty && &replica == &forecast.replicas.front();
    std::string loss = replica.damaged ? "(damaged or outdated: not used)" : "(has no newer data: not used)";
    auto count = [&replica](std::uint64_t net::ReplicaContent::* field) {
      return replica.content ? std::to_string(*replica.content.*field) : "-";
    };
    table.row({used ? number : "", names(replica.node), count(&net::ReplicaContent::files),
               count(&net::ReplicaContent::directories), count(&net::ReplicaContent::chunks),
               used ? loss_text(forecast) : loss});
  }
}

std::string absence_text(const net::AbsentNode& absent, const node::NodeNames& names) {
  const std::string node = "node " + names(absent.node) + " at " + absent.address.to_string();
  if (absent.responds) return node + " does not take part: " + absent.why;
  if (absent.why.empty()) return node + " does not respond";
  return node + " may be running: " + absent.why;
}

// The partitions without a majority, what they would lose, and the nodes that are missing.
void show_forecast(const net::ReportRecoveryResponse& report, const node::NodeNames& names, cli::Output& out) {
  TextTable table{">PARTITION", "SURVIVOR", ">FILES", ">DIRECTORIES", ">CHUNKS", "WOULD LOSE"};
  nlohmann::json partitions = nlohmann::json::array(), nodes = nlohmann::json::array();
  std::string notes;
  for (const net::PartitionForecast& forecast : report.partitions) {
    add_forecast_rows(forecast, names, table);
    partitions.push_back(forecast_json(forecast));
    for (const std::string& what : forecast.holds)
      notes += "partition " + std::to_string(forecast.partition) + " holds the " + remote::printable(what) + "\n";
  }
  for (const net::AbsentNode& absent : report.absent) {
    notes += remote::printable(absence_text(absent, names)) + "\n";
    nodes.push_back({{"id", absent.node.hex()},
                     {"name", names(absent.node)},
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
             (std::ranges::any_of(report.partitions, is_salvaged) ? " or no intact replica" : "") +
             (empty == 0 ? "" : "; " + std::to_string(empty) + " would be rebuilt EMPTY") + "\n");
  out.text(notes);
  out.put("partitions", std::move(partitions));
  out.put("absent_nodes", std::move(nodes));
}

// What to consider before rebuilding, and how to do it.
void show_warning(const net::ReportRecoveryResponse& report, cli::Output& out) {
  if (std::ranges::any_of(report.partitions, is_salvaged)) {
    out.text(
        "\nIf a disk had errors that have passed, restart its node first: nothing is lost then. Rebuilding keeps all\n"
        "that can be read, names what is lost, and moves the damaged files to damaged/ in the metadata directory.\n");
    if (report.absent.empty()) return out.text("To accept the loss: vortex recover --all --yes-lose-data\n");
  }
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

std::string outcome_text(const net::Recovery& recovery) {
  if (recovery.rollback != 0) return "continued with old data (--accept-old-data)";
  const char* what = recovery.stage == net::RecoveryStage::fenced ? "fenced, but not rebuilt," : "recovered";
  return std::string(what) + " with key " + remote::printable(recovery.key.substr(0, 8));
}

// The recoveries that the cluster has recorded, and whether their check is complete.
void show_recoveries(const net::ReportRecoveryResponse& report, cli::Output& out) {
  out.put("recoveries", recoveries_json(report.recoveries));
  std::map<std::pair<std::string, std::string>, std::uint64_t> runs;
  for (const net::Recovery& one : report.recoveries) ++runs[{node::time_text(one.time_ns), outcome_text(one)}];
  for (const auto& [run, count] : runs)
    out.text(run.first + ": " + counted(count, "partition", "partitions") + " " + run.second + "\n");
  if (!check_is_pending(report)) return;
  out.text("references to chunks are not checked yet: deleted data is not erased until then\n");
  out.text("when the check is complete, 'vortex recover' lists what is lost\n");
  if (!report.partitions.empty()) out.text("the check needs a majority in all partitions\n");
}

// What to do after the partitions of this report were rebuilt.
void show_next_steps(const net::ReportRecoveryResponse& report, const node::NodeNames& names, cli::Output& out) {
  std::string steps = "\nNext:\n";
  for (const net::AbsentNode& absent : report.absent)
    if (!absent.responds)
      steps += "  vortex evict " + names(absent.node) + "   lets other nodes take over its replicas now\n";
  if (!report.absent.empty())
    steps +=
        "  vortex recover --all --yes-lose-data   after that, gives up lost chunks and frees the space of lost files\n";
  steps +=
      "  vortex events           tells what the check has restored, and what it found to be lost\n"
      "  vortex doctor --deep    finds changes that were lost in part\n"
      "  vortex verify /         finds files that cannot be read; restore them from a backup\n";
  for (const net::PartitionForecast& forecast : report.partitions)
    if (std::ranges::count(forecast.holds, "access keys") > 0)
      steps +=
          "  vortex key list         keys that were revoked shortly before the failure may be valid again\n"
          "  vortex-node --new-root-key …   replaces root.key, if that is refused now\n";
  out.text(steps);
}

Result<std::set<std::uint32_t>> partitions_named(const cli::Invocation& invocation, std::uint32_t partitions) {
  std::set<std::uint32_t> named;
  for (const std::string& word : invocation.arguments) {
    const std::uint32_t number = cli::number_in<std::uint32_t>(word).value_or(partitions);
    if (number >= partitions)
      return Error(Code::invalid_argument,
                   "'" + word + "' is not a partition: they are numbered from 0 to " + std::to_string(partitions - 1));
    named.insert(number);
  }
  return named;
}

Status check_recover_flags(const cli::Invocation& invocation, cli::Output& out) {
  if (invocation.has("--all") && !invocation.arguments.empty())
    return Error(Code::invalid_argument, "name partitions or use --all, but not both");
  if (!invocation.has("--yes-lose-data") || invocation.has("--all") || !invocation.arguments.empty()) return Status();
  out.hint("'vortex recover' shows them; --all stands for all that it shows");
  return Error(Code::invalid_argument, "name the partitions that are to be rebuilt");
}

Task<Result<net::ReportRecoveryResponse>> read_recovery_report(remote::Remote& at) {
  net::ReportRecoveryResponse all;
  net::ReportRecoveryRequest request;
  while (true) {
    CO_ASSIGN_OR_RETURN(net::ReportRecoveryResponse page,
                        co_await at.session.ask<net::ReportRecovery>(request, at.timeout + kSurveyTime));
    std::ranges::move(page.partitions, std::back_inserter(all.partitions));
    std::ranges::move(page.recoveries, std::back_inserter(all.recoveries));
    all.absent = std::move(page.absent);
    if (page.next <= request.first) co_return all;
    request.first = page.next;
  }
}

net::AcceptedForecast accept_forecast(const net::ReportRecoveryResponse& report, std::uint32_t partition) {
  net::AcceptedForecast accepted{.partition = partition};
  const auto shown = std::ranges::find(report.partitions, partition, &net::PartitionForecast::partition);
  // A partition that was not shown must not be rebuilt, even if it has lost its majority since.
  accepted.log_term = UINT64_MAX;
  if (shown == report.partitions.end()) return accepted;
  accepted.log_term = shown->empty ? 0 : shown->replicas.front().log_term;
  accepted.log_index = shown->empty ? 0 : shown->replicas.front().log_index;
  return accepted;
}

// Waits for other recoveries, which may leave nothing to do.
Task<Status> rebuild_partitions(remote::Remote& at, net::RecoverPartitionsRequest request,
                                std::vector<net::Recovery>& rebuilt) {
  const Instant deadline = at.env.now() + at.timeout;
  while (true) {
    auto done = co_await at.session.ask<net::RecoverPartitions>(request, kRecoveryTime);
    if (done.ok()) {
      std::ranges::move(done->rebuilt, std::back_inserter(rebuilt));
      co_return Status();
    }
    if (!done.is(Code::busy) || at.env.now() >= deadline) co_return done.error();
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, kRecoveryPause));
  }
}

// Returns the latest report when the check is complete, cannot continue, or takes longer than --timeout.
Task<Result<net::ReportRecoveryResponse>> await_recovery_check(remote::Remote& at) {
  const Instant deadline = at.env.now() + at.timeout;
  while (true) {
    CO_ASSIGN_OR_RETURN(net::ReportRecoveryResponse report, co_await read_recovery_report(at));
    if (!check_is_pending(report) || !report.partitions.empty() || at.env.now() >= deadline) co_return report;
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, kRecoveryPause));
  }
}

// Shows the recoveries and what is lost. With `accept`, gives up lost chunks, and releases those of lost files.
Task<Status> conclude(remote::Remote& at, net::ReportRecoveryResponse report, bool accept, cli::Output& out) {
  Result<net::ReviewLostChunksResponse> chunks = net::ReviewLostChunksResponse();
  if (report.partitions.empty()) chunks = co_await review_lost_chunks(at, accept);
  // The check may have been waiting for one of these chunks.
  if (accept && chunks.ok() && chunks->chunks > 0 && check_is_pending(report)) {
    CO_ASSIGN_OR_RETURN(report, co_await await_recovery_check(at));
  }
  show_recoveries(report, out);
  if (!report.partitions.empty()) co_return Status();
  CO_RETURN_IF_ERROR(chunks);
  CO_RETURN_IF_ERROR(co_await show_losses(at, std::move(report.recoveries), std::move(*chunks), out));
  if (accept) CO_RETURN_IF_ERROR(co_await release_lost_files(at, out));
  co_return Status();
}

Task<Status> recover_named(remote::Remote& at, net::ReportRecoveryResponse report, std::set<std::uint32_t> named,
                           bool all, std::vector<net::Recovery>& rebuilt, cli::Output& out) {
  Status done;
  while (done.ok() && !named.empty()) {
    net::RecoverPartitionsRequest request;
    while (!named.empty() && request.partitions.size() < net::kRecoveryPartitionsMax)
      request.partitions.push_back(accept_forecast(report, named.extract(named.begin()).value()));
    done = co_await rebuild_partitions(at, std::move(request), rebuilt);
  }
  show_rebuilt(rebuilt, out);
  if (done.is(Code::precondition_failed) && report.partitions.empty()) {
    out.hint("a partition with a majority needs no recovery; 'vortex recover' shows those that have none");
    co_return done;
  }
  if (!done.ok()) {
    out.hint(done.is(Code::precondition_failed)
                 ? "'vortex recover' shows which partitions have no majority and which nodes may be running. Check "
                   "these machines: start their nodes if the disks are intact, and switch them off otherwise"
                 : "partitions may be fenced but not rebuilt yet: run the same command again");
    co_return done;
  }
  if (rebuilt.empty()) {
    out.text("nothing was rebuilt: these partitions were recovered before, and have a majority\n");
    co_return Status();
  }
  auto after = co_await await_recovery_check(at);
  if (!after.ok()) out.text("the result of the check is not known yet: 'vortex recover' lists what is lost\n");
  // Absent nodes may have copies that the rebuilt partitions do not know of.
  if (after.ok()) done = co_await conclude(at, *after, all && report.absent.empty(), out);
  if (!done.ok()) out.hint("the partitions are rebuilt; 'vortex recover' lists what they have lost");
  show_next_steps(report, node::NodeNames(at.session.members().members), out);
  co_return done;
}

// Shows the report, and rebuilds what the command line accepts.
Task<Status> act_on_report(remote::Remote& at, const cli::Invocation& invocation, net::ReportRecoveryResponse report,
                           std::set<std::uint32_t> named, std::vector<net::Recovery>& rebuilt, cli::Output& out) {
  if (invocation.has("--all"))
    for (const net::PartitionForecast& forecast : report.partitions) named.insert(forecast.partition);
  if (!invocation.arguments.empty())
    std::erase_if(report.partitions, [&named](const auto& forecast) { return !named.contains(forecast.partition); });
  if (report.partitions.empty() && invocation.arguments.empty()) out.text("all partitions have a majority\n");
  show_forecast(report, node::NodeNames(at.session.members().members), out);
  if (invocation.has("--yes-lose-data") && !named.empty())
    co_return co_await recover_named(at, std::move(report), std::move(named), invocation.has("--all"), rebuilt, out);
  show_rebuilt({}, out);
  CO_RETURN_IF_ERROR(co_await conclude(at, report, invocation.has("--yes-lose-data"), out));
  if (named.empty() && !report.partitions.empty()) show_warning(report, out);
  if (named.empty()) co_return Status();
  out.hint("add --yes-lose-data if the missing nodes are lost for good, and switched off");
  co_return Error(Code::invalid_argument, "nothing was rebuilt, since that can lose data");
}

// --all does not stand for a partition that loses its majority while the command runs.
bool shows_only_new_damage(const net::ReportRecoveryResponse& report, const std::set<std::uint32_t>& shown) {
  return !report.partitions.empty() && std::ranges::all_of(report.partitions, [&shown](const auto& forecast) {
    return is_salvaged(forecast) && forecast.missing_voters.empty() && !shown.contains(forecast.partition);
  });
}

Task<Status> run_recover(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_RETURN_IF_ERROR(check_recover_flags(invocation, out));
  Status connected = co_await at.connect(at.timeout);
  if (connected.is(Code::busy) || connected.is(Code::timed_out))
    out.hint("if the nodes cannot check your key, use a node's own: --connect ITS_ADDRESS --key DATA/recovery.key");
  if (connected.is(Code::unauthenticated))
    out.hint(
        "use an administration key, or the recovery.key of the node that you connect to; no other node accepts that "
        "one: --connect ITS_ADDRESS --key DATA/recovery.key");
  CO_RETURN_IF_ERROR(std::move(connected));
  CO_ASSIGN_OR_RETURN(const std::set<std::uint32_t> named,
                      partitions_named(invocation, at.session.members().settings.partitions));
  CO_ASSIGN_OR_RETURN(net::ReportRecoveryResponse report, co_await read_recovery_report(at));
  std::vector<net::Recovery> rebuilt;
  // The check and the search for losses read all records, and so can be the first to meet a damaged block.
  for (std::set<std::uint32_t> shown;;) {
    for (const net::PartitionForecast& forecast : report.partitions) shown.insert(forecast.partition);
    const Status done = co_await act_on_report(at, invocation, std::move(report), named, rebuilt, out);
    // Any error counts: a partition that needs the block to replay its log just does not respond.
    const bool may_have_met_damage = !done.ok() || !rebuilt.empty();
    if (!named.empty() || !may_have_met_damage) co_return done;
    auto later = co_await read_recovery_report(at);
    if (!later.ok() || !shows_only_new_damage(*later, shown)) co_return done;
    out.text("\nreading all records has revealed damage that was not known\n");
    out.hint("");
    report = std::move(*later);
  }
}

}  // namespace

cli::Command recover_command() {
  return cli::declare(
      "Disaster", "recover", "[PARTITION...]", "show what is lost or damaged beyond repair, or accept that loss",
      remote::without_connection(run_recover),
      {{"--all", "", "name all partitions that have no majority or no intact replica, and all lost chunks"},
       {"--yes-lose-data", "", "rebuild the named partitions, although changes may be lost"}},
      "Without arguments it changes nothing, and shows what has survived and what would be lost. If the missing nodes\n"
      "can be started, do that instead. Rebuilding uses the survivor with the newest data; a partition without any\n"
      "survivor is rebuilt empty. It requires an administration key. If no node can check that, use the file\n"
      "recovery.key in the data directory of the node that you connect to. If that is encrypted,\n"
      "'vortex-node unseal' prints it.\n"
      "A damaged replica is rebuilt from all that can be read, and its files are kept. Afterwards the command lists\n"
      "what is lost, by path. A lost chunk is given up: the cluster is healthy again, and its files stay as they are.\n"
      "If no node is missing, the chunks of files whose names are lost are released.");
}

}  // namespace vnetfs
