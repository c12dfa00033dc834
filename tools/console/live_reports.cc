#include "tools/console/live_reports.h"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "base/prometheus.h"
#include "net/messages/status.h"
#include "node/client/remote/client_parts.h"
#include "node/gateway/http/shared_limit.h"
#include "tools/commands/state_json.h"
#include "tools/console/api.h"

namespace vnetfs::console {

namespace {

using gateway::Reply;
using Text = SharedReport::Text;

constexpr Duration kOverviewInterval = seconds(2), kHourInterval = seconds(5), kDayInterval = seconds(60);
// After a failure that is not shared, the report is due at once.
constexpr Duration kPauseMin = milliseconds(100);

Reply report_reply(const Result<Text>& text) { return text.ok() ? json_reply(**text) : error_reply(text.error()); }

// The event for a report; empty if the viewer has this text already.
std::string event_for(const char* name, const Result<Text>& text, Text& sent) {
  if (!text.ok()) return "event: failure\ndata: " + error_text(text.error()) + "\n\n";
  if (std::exchange(sent, *text) == *text) return std::string();
  return std::string("event: ") + name + "\ndata: " + **text + "\n\n";
}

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
  for (const net::DiskReport& disk : state.disks) {
    if (disk.nearly_full) details[disk.node.hex()]["disk_full"] = true;
    if (state.totals_hidden) continue;
    const net::MetadataUsage& usage = disk.metadata;
    details[disk.node.hex()]["metadata"] = {
        {"records", usage.records}, {"bytes", usage.bytes}, {"memory", usage.memory}, {"memory_max", usage.memory_max}};
  }
  for (const NodeId& id : state.members.lost) details[id.hex()]["lost"] = true;
  nlohmann::json nodes = nodes_json(state);
  for (nlohmann::json& node : nodes) {
    auto found = details.find(node["id"].get<std::string>());
    if (found != details.end()) node.update(found->second);
  }
  return nodes;
}

std::string overview_text(const remote::ClusterState& state, const node::Assessment& health, WallTime now) {
  return json_text({{"time_ms", now.time_since_epoch() / milliseconds(1)},
                    {"replicas", state.members.settings.replicas},
                    {"bytes_for_files", state.space.left(state.default_policy()).for_files},
                    {"problem", health.problem()},
                    {"status", status_json(state, health)},
                    {"nodes", detailed_nodes(state)},
                    {"findings", findings_json(health.findings)}});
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

// status, nodes[] and findings[] as of the commands `status`, `nodes` and `doctor`; time_ms, replicas and problem. The
// nodes have further fields.
Task<Result<std::string>> read_overview(node::ClientParts& client) {
  remote::Remote from(client, kApiTimeout);
  CO_ASSIGN_OR_RETURN(const remote::ClusterState state, co_await remote::read_cluster_state(from));
  const node::Assessment health = co_await examine(from, state);
  co_return overview_text(state, health, client.env.clock().wall_now());
}

Task<Result<std::string>> read_health_metrics(node::ClientParts& client) {
  CO_ASSIGN_OR_RETURN(const auto state, co_await node::read_cluster_summary(client.session, kApiTimeout));
  const node::Assessment health = node::assess(state);
  Metrics metrics;
  for (const char* verdict : node::Assessment::kVerdictNames) {
    const Labels labels{{"health", verdict}};
    metrics.gauge("vortex_cluster_health", "1 for the health that status shows; only at /_/api/status/metrics", labels)
        .set(health.verdict_name() == verdict ? 1 : 0);
  }
  co_return prometheus_text(metrics);
}

// events[] as of `vortex events`.
Task<Result<std::string>> read_events(node::ClientParts& client) {
  net::ReportStatusRequest request(net::status::kEvents);
  request.events_max = kEventsShown;
  CO_ASSIGN_OR_RETURN(const auto all, co_await client.session.ask<net::ReportStatus>(request, kApiTimeout));
  co_return json_text({{"events", events_json(all.events, node::NodeNames(client.session.members().members))}});
}

// The history: step_s, and a list for each field of the samples.
Task<Result<std::string>> read_hour(node::ClientParts& client) { return read_history(client, false); }
Task<Result<std::string>> read_day(node::ClientParts& client) { return read_history(client, true); }

}  // namespace

LiveReports::Audience::Audience(Env& env)
    : overview(env, kOverviewInterval), events(env, kOverviewInterval), metrics(env, kOverviewInterval) {}

LiveReports::LiveReports(Env& env, gateway::KeyClients& keys, Authenticator& authenticator)
    : env_(env),
      keys_(keys),
      authenticator_(authenticator),
      everything_(env),
      limited_(env),
      hour_(env, kHourInterval),
      day_(env, kDayInterval),
      changed_(env) {}

Task<Result<Text>> LiveReports::get(SharedReport& report, Reader reader, const Viewer& viewer) {
  return report.get([this, reader, &viewer] { return read(reader, viewer); });
}

Task<Result<std::string>> LiveReports::read(Reader reader, const Viewer& viewer) {
  CO_ASSIGN_OR_RETURN(const auto client, co_await keys_.client(viewer.key_id, viewer.key.secret));
  co_return co_await reader(client->parts);
}

Task<Reply> LiveReports::overview(const Viewer& viewer) {
  const auto text = co_await get(audience_of(viewer).overview, read_overview, viewer);
  co_return report_reply(text);
}

Task<Reply> LiveReports::metrics(const Viewer& viewer) {
  const auto text = co_await get(audience_of(viewer).metrics, read_health_metrics, viewer);
  if (!text.ok()) co_return error_reply(text.error());
  Reply reply;
  reply.head.add("Content-Type", "text/plain; version=0.0.4");
  reply.head.add("Cache-Control", "no-store");
  reply.body = **text;
  co_return reply;
}

Task<Reply> LiveReports::history(const Viewer& viewer, bool day) {
  if (!viewer.reads_everything())
    co_return error_reply(Error(Code::permission_denied, "graphs are only shown to keys that may read everything"));
  SharedReport& report = day ? day_ : hour_;
  const Reader reader = day ? read_day : read_hour;
  const auto text = co_await get(report, reader, viewer);
  co_return report_reply(text);
}

Task<Reply> LiveReports::stream(gateway::HttpConnection& http, const Viewer& viewer) {
  const bool administrator = viewer.rights->administrator();
  if (!gateway::fits_share(kStreamsMax, streams_.size(), streams_.count(viewer.key_id), 1, administrator))
    co_return error_reply(Error(Code::busy, "too many consoles are open at this node; try again"));
  const auto place = streams_.insert(viewer.key_id);
  http::HttpResponse response;
  response.add("Content-Type", "text/event-stream");
  response.add("Cache-Control", "no-store");
  // Otherwise nginx collects the events.
  response.add("X-Accel-Buffering", "no");
  Status sent = co_await http.begin_response(std::move(response), std::nullopt);
  if (sent.ok()) sent = co_await keep_sending(http, viewer);
  if (sent.ok()) sent = co_await http.end_body();
  streams_.erase(place);
  if (!sent.ok()) http.close();
  co_return gateway::already_sent();
}

Task<Status> LiveReports::keep_sending(gateway::HttpConnection& http, const Viewer& viewer) {
  Audience& audience = audience_of(viewer);
  const std::string peer = http.client_address();
  Text overview_sent, events_sent;
  while (!stopping_) {
    // If the key cannot be looked up at the moment, the viewer should see why.
    Status valid = co_await authenticator_.confirm(viewer, peer);
    if (valid.is(Code::unauthenticated)) break;
    auto text = co_await get(audience.overview, read_overview, viewer);
    if (text.is(Code::unauthenticated)) break;
    std::string event = event_for("overview", text, overview_sent);
    CO_RETURN_IF_ERROR(co_await http.write(as_bytes(event)));
    text = co_await get(audience.events, read_events, viewer);
    event = text.ok() ? event_for("events", text, events_sent) : std::string();
    CO_RETURN_IF_ERROR(co_await http.write(as_bytes(event)));
    if (stopping_) break;
    Status waited = co_await changed_.wait(std::max(audience.overview.due(), env_.now() + kPauseMin));
    if (waited.is(Code::cancelled)) co_return waited;
  }
  co_return Status();
}

void LiveReports::expire() {
  for (Audience* audience : {&everything_, &limited_}) {
    audience->overview.expire();
    audience->events.expire();
    audience->metrics.expire();
  }
  changed_.notify_all();
}

void LiveReports::stop() {
  stopping_ = true;
  changed_.notify_all();
}

}  // namespace vnetfs::console
