// Message handlers for reports, events and commands of the managers.
#include <algorithm>

#include "net/typed_handlers.h"
#include "node/managers/maintenance/managers.h"
#include "node/server/admin/ask_members.h"
#include "node/server/scan/tolerance.h"

namespace vnetfs::node {

namespace {

// Two steps of this duration leave time to collect the responses of all members.
constexpr Duration kCountWithin = milliseconds(700);
static_assert(2 * kCountWithin < kMembersAnswerWithin);

// During a change of the configuration, both the old and the new voters need a majority.
net::FailureTolerance tolerance_of_group(dht::groups::Host& host, dht::groups::GroupId group,
                                         const Placement& placement) {
  net::FailureTolerance tolerance;
  const auto view = host.view(group);
  if (!view) return tolerance;
  const std::vector<dht::raft::Replica> lost = host.lost_members(group);
  for (const auto* voters : {&view->configuration.voters, &view->configuration.outgoing}) {
    std::vector<std::size_t> zones;
    for (const dht::raft::Replica& voter : *voters)
      if (placement.health(voter.node) == HolderState::available && std::ranges::count(lost, voter) == 0)
        zones.push_back(placement.zone(voter.node));
    if (!voters->empty()) tolerance.lower_to(tolerance_of(std::move(zones), voters->size() / 2 + 1));
  }
  return tolerance;
}

}  // namespace

std::string Managers::delay_reason(const std::string& waits, bool busy) const {
  if (busy && !waits.empty()) return waits;
  std::string full;
  for (const NodeId& node : placement_.all_full()) full += (full.empty() ? "" : ", ") + node.short_hex();
  if (!full.empty()) return "no space left on " + full + ": other nodes store its share";
  if (!disk_warning_.empty()) return disk_warning_;
  return busy ? copier_.limit_reason() : std::string();
}

net::MaintenanceReport Managers::report() const {
  net::MaintenanceReport report{.node = membership_.id(), .scrub = scrub_.state()};
  MaintenanceScanner::Progress seen = scanner_.progress();
  report.partitions_led = static_cast<std::uint32_t>(seen.led);
  report.partitions_seen = static_cast<std::uint32_t>(seen.current);
  report.counts = scanner_.counts();
  report.under_peak = std::max(under_peak_, report.counts.under);
  report.repair = repair_.repair();
  report.repair.waits = delay_reason(repair_.blocked_reason(), report.repair.left > 0);
  std::string behind = repair_.blocked_reason();
  if (behind.empty() && repair_.settings().rebalance_paused) behind = "paused";
  if (behind.empty() && report.repair.left > 0) behind = "waiting for repair";
  report.rebalance = repair_.rebalance();
  report.rebalance.waits = delay_reason(behind, report.rebalance.left > 0);
  return report;
}

net::ReplicationReport Managers::replication_report() const {
  net::ReplicationReport own{.node = membership_.id(), .capacity_given = capacity_given_};
  const ReplicationCounts counts = scanner_.counts();
  own.below_policy = counts.below_policy;
  own.copies_wanted = static_cast<std::uint32_t>(counts.copies_wanted);
  own.counted_ms = static_cast<std::uint64_t>(to_ms(scanner_.age()));
  own.chunks = counts.tolerance;
  own.degraded = counts.degraded;
  own.unreadable = counts.unreadable;
  for (dht::PartitionNumber partition : records_.led())
    own.metadata.lower_to(tolerance_of_group(metadata_.host(), partition, placement_));
  // Without a majority, no node would report on the partition.
  for (dht::groups::GroupId group : metadata_.host().groups())
    if (const auto view = metadata_.host().view(group);
        view && !view->leader && !view->damaged && placement_.silent() > 0)
      own.metadata.lower_to(tolerance_of_group(metadata_.host(), group, placement_));
  return own;
}

Task<net::ReplicationReport> Managers::count_replication() {
  std::vector<net::LeaderlessPartition> leaderless = co_await leaderless_.report(kCountWithin);
  co_await scanner_.catch_up(kCountWithin);
  net::ReplicationReport own = replication_report();
  own.leaderless = std::move(leaderless);
  co_return own;
}

void Managers::report_to(StatusService& status) {
  status.count_replication = [this] { return count_replication(); };
  status.provide(net::status::kMaintenance, [this](auto& all) { all.maintenance.push_back(report()); });
  status.provide(net::status::kDisks, [this](auto& all) { all.disks.push_back(disk_reporter_.report()); });
  status.provide(net::status::kEvents, [this](auto& all) { all.events = events_.latest(SIZE_MAX); });
}

Task<Result<net::ControlManagersResponse>> Managers::control(net::ControlManagersRequest request, Instant deadline) {
  net::ControlManagersResponse response{.nodes = 1};
  if (request.what == net::ManagerCommand::start_scrub) {
    scrub_.ask();
  } else if (request.what == net::ManagerCommand::reset_peaks) {
    under_peak_ = 0;
  } else {
    CO_RETURN_IF_ERROR(
        co_await change_settings(env_, metadata_.records(), request.what, request.rate_bytes, deadline - env_.now()));
    // The other nodes read the settings from the record.
    co_return response;
  }
  if (!request.everywhere) co_return response;
  net::ControlManagersRequest each{.what = request.what};
  auto take = [&response](net::ControlManagersResponse) { ++response.nodes; };
  co_await ask_members<net::ControlManagers>(env_, membership_, each, deadline, take);
  co_return response;
}

void Managers::serve(net::Dispatcher& dispatcher) {
  copier_.serve(dispatcher);
  inventory_server_.serve(dispatcher);
  removal_check_.serve(dispatcher);
  removal_.serve(dispatcher);
  disk_reporter_.serve(dispatcher);
  dispatcher.on<net::ControlManagers>(
      [this](net::RequestContext context, auto request) { return control(request, context.deadline); });
}

}  // namespace vnetfs::node
