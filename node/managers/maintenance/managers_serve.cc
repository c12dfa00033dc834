// Message handlers for reports, events and commands of the managers.
#include <algorithm>

#include "net/typed_handlers.h"
#include "node/managers/maintenance/managers.h"
#include "node/server/admin/ask_members.h"
#include "node/server/admin/limited_reports.h"
#include "node/server/scan/tolerance.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kEventsAnswered = 1000;
// Two steps of this duration leave time to collect the responses of all members.
constexpr Duration kCountWithin = milliseconds(700);
static_assert(2 * kCountWithin < kMembersAnswerWithin);

net::WorkReport report_of(const RepairProgress& work, bool paused) {
  net::WorkReport report;
  report.active = work.active;
  report.paused = paused;
  report.done = work.done;
  report.left = work.left;
  report.bytes_done = work.bytes_done;
  report.bytes_left = work.bytes_left;
  report.rate_bytes = static_cast<std::uint64_t>(work.rate);
  return report;
}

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
  net::MaintenanceReport report;
  report.node = membership_.id();
  MaintenanceScanner::Progress seen = scanner_.progress();
  report.partitions_led = static_cast<std::uint32_t>(seen.led);
  report.partitions_seen = static_cast<std::uint32_t>(seen.current);
  bool complete = false;
  ReplicationCounts totals = scanner_.counts(complete);
  report.counts = to_message(totals);
  report.under_peak = std::max(under_peak_, totals.under);
  const RepairSettings& orders = repair_.settings();
  report.repair = report_of(repair_.repair(), orders.repair_paused);
  report.repair.waits = delay_reason(repair_.blocked_reason(), report.repair.left > 0);
  std::string behind = repair_.blocked_reason();
  if (behind.empty() && orders.rebalance_paused) behind = "paused";
  if (behind.empty() && report.repair.left > 0) behind = "waiting for repair";
  report.rebalance = report_of(repair_.rebalance(), orders.rebalance_paused);
  report.rebalance.waits = delay_reason(behind, report.rebalance.left > 0);
  const ScrubState& scrubbed = scrub_.state();
  report.scrub.active = scrubbed.active;
  report.scrub.passes = scrubbed.passes;
  report.scrub.bytes = scrubbed.bytes;
  report.scrub.values = scrubbed.values;
  report.scrub.damaged = scrubbed.damaged;
  report.scrub.finished_ns = scrubbed.finished_ns;
  return report;
}

Task<Result<net::ReportMaintenanceResponse>> Managers::reports(bool everywhere, Instant deadline) {
  net::ReportMaintenanceResponse all;
  all.nodes.push_back(report());
  if (!everywhere) co_return all;
  net::ReportMaintenanceRequest request;
  auto take = [&all](net::ReportMaintenanceResponse response) {
    std::ranges::move(response.nodes, std::back_inserter(all.nodes));
  };
  co_await ask_members<net::ReportMaintenance>(env_, membership_, request, deadline, take);
  co_return all;
}

net::ReplicationReport Managers::replication_report() const {
  net::ReplicationReport own;
  own.node = membership_.id();
  own.capacity_given = capacity_given_;
  bool complete = false;
  const ReplicationCounts counts = scanner_.counts(complete);
  own.below_policy = counts.below_policy;
  own.copies_wanted = static_cast<std::uint32_t>(counts.copies_wanted);
  own.counted_ms = static_cast<std::uint64_t>(to_ms(scanner_.age()));
  own.chunks = counts.tolerance;
  own.degraded = counts.degraded;
  own.unreadable = counts.unreadable;
  for (dht::PartitionNumber partition : records_.led())
    own.metadata.lower_to(tolerance_of_group(metadata_.host(), partition, placement_));
  return own;
}

Task<Result<net::ReportReplicationResponse>> Managers::replication(bool everywhere, Instant deadline) {
  net::ReportReplicationResponse all;
  auto take = [&all](net::ReportReplicationResponse response) {
    std::ranges::move(response.nodes, std::back_inserter(all.nodes));
  };
  TaskGroup asking(env_.loop());
  net::ReportReplicationRequest request;
  auto run = [](Task<std::size_t> question) -> Task<void> { co_await std::move(question); };
  if (everywhere) asking.spawn(run(ask_members<net::ReportReplication>(env_, membership_, request, deadline, take)));
  std::vector<net::LeaderlessPartition> leaderless = co_await leaderless_.report(kCountWithin);
  co_await scanner_.catch_up(kCountWithin);
  net::ReplicationReport own = replication_report();
  own.leaderless = std::move(leaderless);
  co_await join_or_cancel(asking);
  all.nodes.push_back(std::move(own));
  co_return all;
}

Task<Result<net::ListEventsResponse>> Managers::list_events(net::ListEventsRequest request, Instant deadline) {
  const std::size_t max = std::min<std::size_t>(request.max, kEventsAnswered);
  net::ListEventsResponse all;
  all.events = events_.latest(max);
  if (!request.everywhere) co_return all;
  net::ListEventsRequest each;
  each.max = request.max;
  auto take = [&all](net::ListEventsResponse response) {
    std::ranges::move(response.events, std::back_inserter(all.events));
  };
  co_await ask_members<net::ListEvents>(env_, membership_, each, deadline, take);
  std::ranges::stable_sort(all.events, {}, &net::EventReport::time_ns);
  if (all.events.size() > max)
    all.events.erase(all.events.begin(), all.events.end() - static_cast<std::ptrdiff_t>(max));
  co_return all;
}

Task<Result<net::ControlManagersResponse>> Managers::control(net::ControlManagersRequest request, Instant deadline) {
  net::ControlManagersResponse response;
  response.nodes = 1;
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
  net::ControlManagersRequest each;
  each.what = request.what;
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
  dispatcher.on<net::ReportMaintenance>([this](net::RequestContext context, net::ReportMaintenanceRequest request) {
    return limited(context.peer, reports(request.everywhere, context.deadline));
  });
  dispatcher.on<net::ReportReplication>([this](net::RequestContext context, net::ReportReplicationRequest request) {
    return limited(context.peer, replication(request.everywhere, context.deadline));
  });
  dispatcher.on<net::ListEvents>([this](net::RequestContext context, net::ListEventsRequest request) {
    return limited(context.peer, list_events(request, context.deadline));
  });
  dispatcher.on<net::ControlManagers>(
      [this](net::RequestContext context, auto request) { return control(request, context.deadline); });
}

}  // namespace vnetfs::node
