// `vortex recover`: shows the partitions that have no majority, and rebuilds them from what has survived.
#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>
#include <set>

#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/remote/remote.h"
#include "tools/vortex/commands.h"
#include "tools/vortex/recovery_view.h"

namespace vnetfs {

namespace {

// A survey waits for nodes that are slow, and a rebuild writes whole partitions.
constexpr Duration kSurveyTime = seconds(30), kRecoveryTime = std::chrono::hours(1);
constexpr Duration kRecoveryPause = milliseconds(500);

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

Task<Status> recover_named(remote::Remote& at, net::ReportRecoveryResponse report, std::set<std::uint32_t> named,
                           cli::Output& out) {
  std::vector<net::Recovery> rebuilt;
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
  if (after.ok()) show_recoveries(*after, out);
  show_next_steps(report, out);
  co_return Status();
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
  CO_ASSIGN_OR_RETURN(std::set<std::uint32_t> named,
                      partitions_named(invocation, at.session.members().settings.partitions));
  CO_ASSIGN_OR_RETURN(net::ReportRecoveryResponse report, co_await read_recovery_report(at));
  if (invocation.has("--all"))
    for (const net::PartitionForecast& forecast : report.partitions) named.insert(forecast.partition);
  if (!invocation.arguments.empty())
    std::erase_if(report.partitions, [&named](const auto& forecast) { return !named.contains(forecast.partition); });
  if (report.partitions.empty() && invocation.arguments.empty()) out.text("all partitions have a majority\n");
  show_forecast(report, out);
  if (invocation.has("--yes-lose-data") && !named.empty())
    co_return co_await recover_named(at, std::move(report), std::move(named), out);
  show_recoveries(report, out);
  show_rebuilt({}, out);
  if (named.empty() && !report.partitions.empty()) show_warning(out);
  if (named.empty()) co_return Status();
  out.hint("add --yes-lose-data if the missing nodes are lost for good, and switched off");
  co_return Error(Code::invalid_argument, "nothing was rebuilt, since that can lose data");
}

}  // namespace

cli::Command recover_command() {
  return cli::declare(
      "Disaster", "recover", "[PARTITION...]", "show metadata partitions without a majority, or rebuild them",
      remote::without_connection(run_recover),
      {{"--all", "", "name all partitions that have no majority"},
       {"--yes-lose-data", "", "rebuild the named partitions, although changes may be lost"}},
      "Without arguments it changes nothing, and shows what has survived and what would be lost. If the missing nodes\n"
      "can be started, do that instead. Rebuilding uses the survivor with the newest data; a partition without any\n"
      "survivor is rebuilt empty. It requires an administration key. If no node can check that, use the file\n"
      "recovery.key in the data directory of the node that you connect to.");
}

}  // namespace vnetfs
