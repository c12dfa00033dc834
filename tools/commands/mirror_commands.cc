#include "tools/commands/mirror_commands.h"

#include <nlohmann/json.hpp>

#include "base/units.h"
#include "node/model/protocol/mirror_messages.h"
#include "node/model/schema/trash.h"
#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/commands/json_list.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"

namespace vnetfs {

namespace {

using Mirrors = std::vector<net::MirrorReport>;
constexpr Duration kMirrorPolledEvery = milliseconds(200);

std::string mirror_state_text(net::MirrorState state) {
  constexpr const char* kNames[] = {"starting", "copying",  "following", "paused",
                                    "failing",  "promoted", "receiving", "promoting"};
  return kNames[static_cast<std::size_t>(state)];
}

std::string mirror_lag_text(std::uint64_t lag_ms) {
  if (lag_ms >= 60'000) return human_age(lag_ms / 1000);
  return std::to_string(lag_ms / 1000) + "." + std::to_string(lag_ms / 100 % 10) + " s";
}

Result<node::MirrorSettings> mirror_settings(const cli::Invocation& invocation) {
  node::MirrorSettings settings;
  if (const auto text = invocation.text("--to")) {
    ASSIGN_OR_RETURN(settings.addresses, cli::parse_addresses(*text));
  }
  if (const auto text = invocation.text("--to-key")) {
    ASSIGN_OR_RETURN(const node::AccessKeyText key, cli::read_key(*text));
    settings.key = node::TargetKey{key.cluster, key.secret};
  }
  if (const auto text = invocation.text("--to-transport")) {
    if (text != "tls" && text != "plain") return cli::invalid_value("--to-transport", *text, "tls or plain");
    settings.plain = text == "plain";
  }
  if (const auto text = invocation.text("--rate")) {
    const Result<std::uint64_t> rate = parse_size(text == "unlimited" ? "0" : *text);
    if (!rate.ok()) return cli::invalid_value("--rate", *text, "a size such as 50MiB, or unlimited");
    settings.rate = *rate;
  }
  if (const auto text = invocation.text("--points")) {
    const auto rules = node::parse_snapshot_rules(*text);
    if (!rules.ok() || rules->size() > 1)
      return cli::invalid_value("--points", *text, "an interval and a number such as 1h:24, or none");
    settings.point_every_s = rules->empty() ? 0 : rules->front().every_s;
    if (!rules->empty()) settings.points_kept = rules->front().kept;
  }
  return settings;
}

// Waits until the mirror has stopped, so that it sends no change that follows the command.
Task<Status> await_stopped(remote::Remote& at, std::string name) {
  auto runs = [&name](const net::MirrorReport& each) {
    return each.name == name && !each.is_incoming() && each.state != net::MirrorState::paused;
  };
  for (const Instant deadline = at.env.now() + at.timeout; at.env.now() < deadline;) {
    CO_ASSIGN_OR_RETURN(const auto report, co_await at.session.report(net::status::kMaintenance, at.timeout));
    if (std::ranges::none_of(report.mirrors, runs)) co_return Status();
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, kMirrorPolledEvery));
  }
  co_return Error(Code::timed_out, "the command is recorded, but the mirror has not stopped yet");
}

Task<Status> control_mirror(node::MirrorAction action, remote::Remote& at, const cli::Invocation& invocation,
                            cli::Output& out) {
  net::ControlMirrorRequest request{
      .action = action, .name = invocation.arguments[0], .use_own_key = invocation.has("--use-my-key")};
  CO_ASSIGN_OR_RETURN(request.settings, mirror_settings(invocation));
  if (action == node::MirrorAction::create) {
    if (!invocation.has("--to") || !invocation.has("--to-key"))
      co_return Error(Code::invalid_argument, "a mirror needs --to and --to-key");
    request.source = invocation.arguments[1];
    request.target = invocation.arguments.back();
    request.overwrite = invocation.has("--overwrite");
  }
  if (action == node::MirrorAction::resume) {
    CO_ASSIGN_OR_RETURN(const Mirrors named, co_await list_mirrors(at, request.name));
    if (std::ranges::count(named, net::MirrorState::promoted, &net::MirrorReport::state) > 0)
      co_return at.with_hint(Error(Code::precondition_failed, "the mirror has ended, since its target was promoted"),
                             "use 'vortex mirror remove', and create another one");
  }
  auto done = co_await at.files.call<net::ControlMirror>(request, false, at.timeout);
  if (!done.ok()) co_return remote::about("mirror " + remote::printable(request.name), done.error());
  out.put("name", request.name);
  if (action == node::MirrorAction::create)
    out.text("created the mirror " + request.name + "; 'vortex mirror status' shows its progress\n");
  if (action == node::MirrorAction::remove) out.text("removed; its target is writable only after a promotion\n");
  if (action == node::MirrorAction::pause || action == node::MirrorAction::remove)
    co_return co_await await_stopped(at, request.name);
  co_return Status();
}

void show_mirrors(const Mirrors& all, cli::Output& out) {
  TextTable table{"NAME", "SOURCE", "TARGET", "STATE", ">LAG", ">FILES", ">SENT", ">LIMIT", "LATEST POINT"};
  for (const net::MirrorReport& each : all)
    table.row({remote::printable(each.name), remote::printable(each.source), remote::printable(each.target),
               mirror_state_text(each.state), each.lag_ms ? mirror_lag_text(*each.lag_ms) : "-",
               std::to_string(each.files_sent), human_size(each.bytes_sent),
               each.rate > 0 ? human_size(each.rate) + "/s" : "-",
               each.point.empty() ? "-" : remote::printable(each.point)});
  out.text(all.empty() ? "no mirrors\n" : table.to_text());
  for (const net::MirrorReport& each : all)
    if (!each.failure.empty()) out.text(remote::printable(each.name + ": " + each.failure) + "\n");
  out.put("mirrors", json_list(all, mirror_json));
}

Task<Status> mirror_status(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const std::string name = invocation.arguments.empty() ? "" : invocation.arguments[0];
  const Instant begun = at.env.now();
  while (true) {
    const Duration waited = at.env.now() - begun;
    CO_ASSIGN_OR_RETURN(const Mirrors all, co_await list_mirrors(at, name));
    if (all.empty() && invocation.has("--wait")) co_return Error(Code::not_found, "there is no mirror to wait for");
    auto behind = [waited](const net::MirrorReport& each) {
      return std::cmp_greater_equal(each.lag_ms.value_or(UINT64_MAX), waited / milliseconds(1));
    };
    const bool done = !invocation.has("--wait") || std::ranges::none_of(all, behind);
    if (done || waited >= at.timeout) show_mirrors(all, out);
    if (done) co_return Status();
    if (waited >= at.timeout)
      co_return at.with_hint(Error(Code::timed_out, "a mirror has not caught up"),
                             "if its state is copying or following, --timeout gives it more time");
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, kMirrorPolledEvery));
  }
}

}  // namespace

Task<Result<Mirrors>> list_mirrors(remote::Remote& at, std::string name) {
  const net::ControlMirrorRequest request;
  CO_ASSIGN_OR_RETURN(auto stored, co_await at.files.call<net::ControlMirror>(request, true, at.timeout));
  CO_ASSIGN_OR_RETURN(const auto report, co_await at.session.report(net::status::kMaintenance, at.timeout));
  Mirrors all;
  for (const net::MirrorReport& mirror : stored.mirrors) {
    if (!name.empty() && name != mirror.name && name != mirror.target) continue;
    const auto running = std::ranges::find(report.mirrors, mirror.target, &net::MirrorReport::target);
    all.push_back(mirror.is_incoming() || running == report.mirrors.end() ? mirror : *running);
  }
  if (all.empty() && !name.empty())
    co_return at.with_hint(Error(Code::not_found, "there is no mirror " + remote::printable(name)),
                           "'vortex mirror status' lists them");
  co_return all;
}

nlohmann::json mirror_json(const net::MirrorReport& mirror) {
  return {{"name", mirror.name},
          {"source", mirror.source},
          {"target", mirror.target},
          {"incoming", mirror.is_incoming()},
          {"state", mirror_state_text(mirror.state)},
          {"lag_s", mirror.lag_ms ? nlohmann::json(static_cast<double>(*mirror.lag_ms) / 1000) : nlohmann::json()},
          {"files_sent", mirror.files_sent},
          {"bytes_sent", mirror.bytes_sent},
          {"rate_bytes", mirror.rate},
          {"point", mirror.point},
          {"failure", mirror.failure}};
}

std::string mirror_text(const net::MirrorReport& mirror) {
  return remote::printable(mirror.name) + ": " + mirror_state_text(mirror.state) + ", " +
         (mirror.lag_ms ? mirror_lag_text(*mirror.lag_ms) + " behind" : "the first copy is not complete");
}

std::vector<cli::Command> mirror_commands() {
  auto control = [](node::MirrorAction action) {
    return remote::with_cluster(std::bind_front(control_mirror, action));
  };
  const std::vector<cli::Flag> settings = {
      {"--to", "HOST:PORT,...", "connect to these nodes of the target cluster"},
      {"--to-key", "FILE", "use this administration key (rwa:/) of the target cluster"},
      {"--to-transport", "tls|plain", "use this transport for the target (default: that of this cluster)"},
      {"--rate", "SIZE", "send at most SIZE per second, such as 50MiB (default: unlimited)"},
      {"--points", "EVERY:KEPT", "keep consistent snapshots at the target, or none (default: 1h:24)"}};
  std::vector<cli::Flag> create = settings, resume = settings;
  resume.push_back({"--use-my-key", "", "read the source with the access key of this command from now on"});
  create.push_back({"--overwrite", "", "accept a target that is not empty, and replace and remove what differs"});
  return {
      cli::declare("Disaster", "mirror create", "NAME PATH [TARGET]", "keep a copy of a directory in another cluster",
                   control(node::MirrorAction::create), create,
                   "The cluster copies PATH to the directory TARGET (default: PATH), and then each change. It reads "
                   "with your access\n"
                   "key, and never shows that of the target again. The target is read-only until it is promoted."),
      cli::declare("Disaster", "mirror status", "[NAME]", "show mirrors and their lag",
                   remote::with_cluster(mirror_status),
                   {{"--wait", "", "first wait until the targets have all earlier changes, at most for --timeout"}},
                   "Shows the mirrors that this cluster sends or receives. A target has all changes that are older "
                   "than its lag."),
      cli::declare("Disaster", "mirror pause", "NAME", "stop sending changes for a time",
                   control(node::MirrorAction::pause)),
      cli::declare("Disaster", "mirror resume", "NAME", "continue a mirror, or change its settings",
                   control(node::MirrorAction::resume), resume, "Settings that you leave out stay as they are."),
      cli::declare("Disaster", "mirror remove", "NAME", "end a mirror and forget its key",
                   control(node::MirrorAction::remove), {}, "Run this at the source cluster. No file is removed.")};
}

}  // namespace vnetfs
