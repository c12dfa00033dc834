#include "tests/scenarios/damage_steps.h"

#include "net/messages/recovery.h"
#include "net/messages/repair.h"

namespace vnetfs::sim {

std::vector<std::string> files_below(Drive& drive, const std::string& directory) {
  std::vector<std::string> directories{directory}, files;
  for (std::size_t i = 0; i < directories.size(); ++i) {
    const auto listed = drive.files().list(directories[i]);
    for (const DirectoryEntry& entry : *listed)
      if (entry.directory || entry.size > 0)
        (entry.directory ? directories : files).push_back(directories[i] + "/" + entry.name);
  }
  return files;
}

Task<Status> scrub_everywhere(node::ClientParts& client) {
  net::ControlManagersRequest request;
  request.what = net::ManagerCommand::start_scrub;
  request.everywhere = true;
  CO_RETURN_IF_ERROR(co_await client.session.ask<net::ControlManagers>(request, client.timeout));
  co_return co_await sleep_for(client.env, seconds(5));
}

Task<Status> require_health(node::ClientParts& client) {
  CO_ASSIGN_OR_RETURN(const auto summary, co_await node::read_cluster_summary(client.session, client.timeout));
  co_return summary.healthy() ? Status() : Error(Code::failed, summary.problem());
}

Task<Status> recover_all(node::ClientParts& client, Run& run, std::set<std::string>& named) {
  const net::ReportRecoveryRequest first;
  CO_ASSIGN_OR_RETURN(const auto report, co_await client.session.ask<net::ReportRecovery>(first, 3 * client.timeout));
  net::RecoverPartitionsRequest request;
  for (const net::PartitionForecast& forecast : report.partitions) {
    run.expect(!forecast.empty, FailureKind::safety, "a damaged partition would be rebuilt empty");
    request.partitions.push_back({.partition = forecast.partition});
  }
  if (!request.partitions.empty()) {
    CO_RETURN_IF_ERROR(co_await client.session.ask<net::RecoverPartitions>(request, 6 * client.timeout));
    co_return Error(Code::busy, "partitions had to be rebuilt");
  }
  for (const net::Recovery& recovery : report.recoveries) {
    if (recovery.stage != net::RecoveryStage::checked) co_return Error(Code::busy, "the check is not complete");
    net::ListLossesRequest next{.partition = recovery.partition};
    do {
      CO_ASSIGN_OR_RETURN(const auto page, co_await client.session.ask<net::ListLosses>(next, client.timeout));
      for (const net::RecoveryLoss& loss : page.losses) named.insert(loss.path);
      next.from = page.next;
    } while (!next.from.empty());
  }
  co_return Status();
}

Task<Status> accept_lost_data(node::ClientParts& client, std::set<std::string>& named) {
  const net::ReviewLostChunksRequest review{.give_up = true};
  CO_ASSIGN_OR_RETURN(const auto lost, co_await client.session.ask<net::ReviewLostChunks>(review, 6 * client.timeout));
  for (const net::RecoveryLoss& loss : lost.files) named.insert(loss.path);
  const net::ReleaseLostFilesRequest release;
  co_return co_await node::without_response(client.session.ask<net::ReleaseLostFiles>(release, 6 * client.timeout));
}

}  // namespace vnetfs::sim
