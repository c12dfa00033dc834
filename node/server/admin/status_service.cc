#include "node/server/admin/status_service.h"

#include <algorithm>
#include "base/prometheus.h"
#include "net/channel.h"
#include "node/model/access/chunk_tokens.h"
#include "node/server/admin/ask_members.h"
#include "node/server/admin/history_service.h"
#include "node/server/admin/limited_reports.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kEventsAnswered = 1000;

// Every node notices what happens to a member. Removes the events that another node has reported at about that time.
void drop_known_events(const std::vector<net::EventReport>& known, std::vector<net::EventReport>& events) {
  constexpr Duration kSameWithin = seconds(10);
  for (const net::EventReport& first : known) {
    if (first.kind != "health" && first.kind != "maintenance" && !first.kind.starts_with("member")) continue;
    const auto same = std::ranges::find_if(events, [&](const net::EventReport& event) {
      return std::abs(event.time_ns - first.time_ns) < kSameWithin.count() && event.text == first.text;
    });
    if (same != events.end()) events.erase(same);
  }
}

void add_problems(net::StatusReport& all, const std::vector<net::Problem>& more) {
  for (const net::Problem& problem : more)
    if (all.problems.size() < net::kProblemsMax &&
        std::ranges::count(all.problems, problem.text, &net::Problem::text) == 0)
      all.problems.push_back(problem);
}

void add_report(net::StatusReport& all, net::StatusReport one, std::size_t events_max) {
  auto append = [](auto& to, auto& from) { std::ranges::move(from, std::back_inserter(to)); };
  append(all.nodes, one.nodes);
  append(all.partitions, one.partitions);
  append(all.damaged, one.damaged);
  append(all.disks, one.disks);
  append(all.maintenance, one.maintenance);
  append(all.replication, one.replication);
  drop_known_events(all.events, one.events);
  append(all.events, one.events);
  std::ranges::stable_sort(all.events, {}, &net::EventReport::time_ns);
  const std::size_t events = std::min({all.events.size(), events_max, kEventsAnswered});
  all.events.erase(all.events.begin(), all.events.end() - static_cast<std::ptrdiff_t>(events));
  // Several nodes may report the same waiting one.
  for (const net::WaitingNode& waiting : one.waiting)
    if (std::ranges::count(all.waiting, waiting.node, &net::WaitingNode::node) == 0) all.waiting.push_back(waiting);
  all.trash.items += one.trash.items;
  all.trash.bytes += one.trash.bytes;
  all.trash.kept_permille = std::min(all.trash.kept_permille, one.trash.kept_permille);
  all.ledger.pending_bytes += one.ledger.pending_bytes;
  all.ledger.partitions_full += one.ledger.partitions_full;
  all.ledger.stalled_s = std::max(all.ledger.stalled_s, one.ledger.stalled_s);
  if (all.ledger.failure.empty()) all.ledger.failure = std::move(one.ledger.failure);
  add_problems(all, one.problems);
  if (all.mirrors.empty()) all.mirrors = std::move(one.mirrors);
  add_history(all.history, one.history);
  append(all.jobs, one.jobs);
  if (all.jobs.size() > net::kJobReportsMax) {
    std::ranges::stable_partition(all.jobs, [](const net::JobReport& job) { return job.failures > 0 || job.stalled; });
    all.jobs.resize(net::kJobReportsMax);
  }
}

// If several nodes report that they lead a partition, the one with the highest term is the current leader.
void drop_former_leaders(std::vector<net::PartitionReport>& partitions) {
  std::ranges::sort(partitions,
                    [](const auto& a, const auto& b) { return a.id != b.id ? a.id < b.id : a.term > b.term; });
  auto same = [](const auto& a, const auto& b) { return a.id == b.id; };
  partitions.erase(std::unique(partitions.begin(), partitions.end(), same), partitions.end());
}
}  // namespace

StatusService::StatusService(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership)
    : env_(env), membership_(membership) {
  dispatcher.on<net::ReportStatus>(&StatusService::report, this);
  provide(net::status::kMetrics, [this](auto& report) { report.metrics = prometheus_text(env_.metrics()); });
  provide(net::status::kMaintenance, [this](auto& report) {
    for (const auto& source : problems_) add_problems(report, source.second);
  });
}

Task<void> StatusService::ask_others(net::ReportStatusRequest request, Instant deadline, net::StatusReport& others) {
  request.everywhere = false;
  request.sections &= ~net::status::kMetrics;
  auto take = [&](net::StatusReport one) { add_report(others, std::move(one), request.events_max); };
  co_await ask_members<net::ReportStatus>(env_, membership_, request, deadline, take);
}

Task<Result<net::StatusReport>> StatusService::report(net::RequestContext context, net::ReportStatusRequest request) {
  const bool limited = !reads_everything(*context.peer);
  if (limited &&
      (request.sections & (net::status::kTrash | net::status::kLastHour | net::status::kLastDay | net::status::kJobs)))
    co_return Error(
        Code::permission_denied, Reason::needs_read_all,
        "jobs, the history and the size of the trash are only shown to access keys that may read everything (r:/)");
  net::StatusReport report, others;
  TaskGroup asking(env_.loop());
  if (request.everywhere) asking.spawn(ask_others(request, context.deadline, others));
  if (request.sections & net::status::kReplication) {
    net::ReplicationReport counted = co_await count_replication();
    report.replication.push_back(std::move(counted));
  }
  for (const auto& [section, fill] : sections_)
    if (request.sections & section) fill(report);
  co_await join_or_cancel(asking);
  add_report(report, std::move(others), request.events_max);
  drop_former_leaders(report.partitions);
  if (limited) limit(report);
  co_return report;
}

}  // namespace vnetfs::node
