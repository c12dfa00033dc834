// `vortex cluster get` and `vortex cluster set`: the settings of the whole cluster.
#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>

#include "base/units.h"
#include "dht/cluster/decision_store.h"
#include "tools/cli/output.h"
#include "tools/cli/text_table.h"
#include "tools/commands/repeat.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/cluster_state.h"

namespace vnetfs {

namespace {

using remote::Remote;

Status parse_cluster_setting(const std::string& word, net::ChangeSettingsRequest& request) {
  auto wrong = [&word](const std::string& why) { return Error(Code::invalid_argument, word + ": " + why); };
  const std::size_t equals = word.find('=');
  if (equals == word.npos) return wrong("expected NAME=VALUE, such as metadata-replicas=5");
  const std::string name = word.substr(0, equals), value = word.substr(equals + 1);
  if (name == "metadata-replicas") {
    const char* end = value.data() + value.size();
    const auto parsed = std::from_chars(value.data(), end, request.metadata_replicas.emplace());
    if (parsed.ec != std::errc() || parsed.ptr != end) return wrong("expected an odd number");
  } else if (name == "topology") {
    if (value != "ring" && value != "all-to-all") return wrong("expected all-to-all or ring");
    request.topology = value == "ring" ? net::Topology::ring : net::Topology::all_to_all;
  } else if (name == "heartbeat") {
    const Result<Duration> interval = parse_duration(value);
    if (!interval.ok()) return wrong("expected a time, such as 300ms");
    request.heartbeat_ms = static_cast<std::uint32_t>(std::clamp<std::int64_t>(to_ms(*interval), 0, UINT32_MAX));
  } else if (name == "require-encryption") {
    if (value != "on" && value != "off") return wrong("expected on or off");
    request.require_encryption = value == "on";
  } else if (name == "replicas") {
    return wrong("use metadata-replicas, or for the copies of files: vortex policy set PATH " + word);
  } else {
    return wrong("only metadata-replicas, topology, heartbeat and require-encryption can be changed");
  }
  return dht::check_settings(request);
}

void show_cluster_settings(const net::ClusterSettings& settings, cli::Output& out) {
  const std::string topology(dht::to_string(settings.topology));
  out.text("metadata-replicas  " + std::to_string(settings.metadata_replicas) + "\n");
  out.text("topology           " + topology + "\n");
  out.text("heartbeat          " + std::to_string(settings.heartbeat_ms) + "ms\n");
  out.text(settings.require_encryption ? "require-encryption on\n" : "require-encryption off\n");
  out.text("partitions         " + std::to_string(settings.partitions) + " (fixed)\n");
  out.put("metadata_replicas", settings.metadata_replicas);
  out.put("topology", topology);
  out.put("heartbeat_ms", settings.heartbeat_ms);
  out.put("require_encryption", settings.require_encryption);
  out.put("partitions", settings.partitions);
}

Task<Status> get_cluster_settings(Remote& at, const cli::Invocation&, cli::Output& out) {
  CO_RETURN_IF_ERROR(co_await at.session.refresh(at.timeout));
  show_cluster_settings(at.session.members().settings, out);
  co_return Status();
}

Task<Status> send_cluster_settings(Remote& at, net::ChangeSettingsRequest request, net::ClusterSettings& settings) {
  CO_ASSIGN_OR_RETURN(const auto changed, co_await at.session.ask<net::ChangeSettings>(request, at.timeout));
  settings = changed.settings;
  co_return Status();
}

Task<Status> check_replicas_placed(Remote& at, std::uint32_t settings_version) {
  CO_ASSIGN_OR_RETURN(const remote::ClusterState state, co_await remote::read_cluster_state(at));
  if (state.members.settings.version < settings_version)
    co_return Error(Code::busy, "not all nodes have the new settings");
  const std::size_t left = state.without_leader + std::max(state.partitions_misplaced, state.short_of_replicas);
  if (left == 0) co_return Status();
  co_return Error(Code::busy, "the replicas of " + std::to_string(left) + " of " +
                                  counted(state.partitions_total, "partition", "partitions") +
                                  " are still being changed");
}

Task<Status> set_cluster_settings(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  net::ChangeSettingsRequest request{.force = invocation.has("--force")};
  for (const std::string& word : invocation.arguments) CO_RETURN_IF_ERROR(parse_cluster_setting(word, request));
  net::ClusterSettings settings;
  RepeatedStep send = [&] { return send_cluster_settings(at, request, settings); };
  Status changed = co_await repeat_until_done(at, std::move(send), out);
  if (changed.is(Code::precondition_failed) && !request.require_encryption)
    out.hint("nothing was changed; --force changes it anyway");
  if (!changed.ok()) co_return changed;
  show_cluster_settings(settings, out);
  if (!request.metadata_replicas || invocation.has("--no-wait")) co_return Status();
  RepeatedStep check = [&] { return check_replicas_placed(at, settings.version); };
  Status placed = co_await repeat_until_done(at, std::move(check), out);
  if (!placed.ok()) out.hint("the setting is changed, and the cluster continues; 'vortex wait healthy' waits for it");
  co_return placed;
}

Task<Status> change_topology(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  cli::Invocation general = invocation;
  for (std::string& word : general.arguments) word = "topology=" + word;
  if (auto interval = invocation.text("--heartbeat")) general.arguments.push_back("heartbeat=" + *interval);
  if (general.arguments.empty()) co_return co_await get_cluster_settings(at, general, out);
  co_return co_await set_cluster_settings(at, general, out);
}

}  // namespace

std::vector<cli::Command> settings_commands() {
  return {cli::declare("Administration", "cluster get", "", "show the settings of the cluster",
                       remote::with_cluster(get_cluster_settings)),
          cli::declare("Administration", "cluster set", "NAME=VALUE...", "change settings of the running cluster",
                       remote::with_cluster(set_cluster_settings),
                       {{"--force", "", "change the replicas even if they cannot be spread, or files lose copies"},
                        {"--no-wait", "", "return before the replicas are added or removed"}},
                       "metadata-replicas=N   replicas of names and small files: 1, 3, 5 or 7\n"
                       "topology=NAME         which nodes exchange heartbeats: all-to-all or ring\n"
                       "heartbeat=TIME        the heartbeat interval, from 20ms to 10s\n"
                       "require-encryption=on admit only nodes that encrypt their disks; or off\n"
                       "\n"
                       "Settings that are not named keep their values."),
          cli::declare("Administration", "topology", "[all-to-all|ring]", "show or change the heartbeat topology",
                       remote::with_cluster(change_topology),
                       {{"--heartbeat", "TIME", "heartbeat interval, from 20ms to 10s"}},
                       "A short form of 'vortex cluster get' and 'vortex cluster set'.")};
}

}  // namespace vnetfs
