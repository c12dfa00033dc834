#include "node/managers/removal/removal.h"

#include <algorithm>
#include <utility>

#include "base/join_or_cancel.h"
#include "net/call_until_accepted.h"
#include "net/typed_handlers.h"
#include "node/model/access/access_events.h"
#include "node/model/ledger/outbox.h"
#include "node/server/admin/ask_members.h"

namespace vnetfs::node {

namespace {

using dht::MembershipState;

// Describes the data that would be lost with the node. Empty if there is none.
std::string losses(const net::CheckRemovalResponse& found) {
  std::string text;
  if (found.last_copies > 0) text = "it holds the only available copies of " + number_of(found.last_copies, "chunk");
  if (found.lost > 0)
    text += (text.empty() ? "" : ", and ") + number_of(found.lost, "partition") + " would have no majority without it";
  return text;
}

std::string left_to_move(const net::CheckRemovalResponse& found) {
  return number_of(found.chunks, "chunk") + " (" + rounded_size(found.bytes) + ") and " +
         number_of(found.votes, "partition");
}

// "node alpha/disk2", "alpha (4 nodes)".
std::string subject_of(const NodeRemoval::Nodes& nodes) {
  if (nodes.size() == 1) return "node " + nodes.front().name();
  const std::string& machine = nodes.front().location.machine;
  auto is_there = [&machine](const dht::Member& node) { return node.location.machine == machine; };
  const std::string count = number_of(nodes.size(), "node");
  return !machine.empty() && std::ranges::all_of(nodes, is_there) ? machine + " (" + count + ")"
                                                                  : "the set of " + count;
}

Error refused(const NodeRemoval::Nodes& nodes, const std::string& why) {
  return Error(Code::precondition_failed, subject_of(nodes) + " " + why);
}

// Selects the nodes that a request is about. Nodes that were removed meanwhile do not keep the others from being
// changed.
Result<NodeRemoval::Nodes> nodes_to_change(NodeRemoval::Nodes all, const std::vector<NodeId>& ids, bool evicts) {
  for (const NodeId& id : ids)
    if (!is_among(all, id)) return Error(Code::not_found, "there is no node " + id.short_hex());
  std::erase_if(all, [&ids](const dht::Member& node) { return std::ranges::count(ids, node.id) == 0; });
  if (evicts) return all;
  auto removed = [](const dht::Member& node) { return !dht::is_member(node.state); };
  if (std::ranges::all_of(all, removed)) return refused(all, "is no longer a member");
  std::erase_if(all, removed);
  return all;
}

LedgerEvent about_nodes(LedgerEvent event, const NodeRemoval::Nodes& nodes, bool force) {
  if (force) event.with("force", "yes");
  for (const dht::Member& node : nodes) event.with("node", node.name());
  return event;
}

LedgerEvent about_settings(LedgerEvent event, const net::ChangeSettingsRequest& request) {
  if (request.force) event.with("force", "yes");
  if (request.topology) event.with("topology", dht::to_string(*request.topology));
  if (request.heartbeat_ms) event.with("heartbeat", std::to_string(*request.heartbeat_ms) + "ms");
  if (request.metadata_replicas) event.with("metadata-replicas", *request.metadata_replicas);
  if (request.require_encryption) event.with("require-encryption", *request.require_encryption ? "on" : "off");
  return event;
}

}  // namespace

// Why the counts may be incomplete. Empty if they are complete.
std::string NodeRemoval::Answers::missing() const {
  if (!silent.empty() || uncovered == 0) return silent;
  return number_of(uncovered, "partition") + " without a leader";
}

Task<void> NodeRemoval::ask(net::Target member, net::CheckRemovalRequest request, Duration answer_timeout,
                            Answers& all) {
  const std::string name = membership_.directory().name(member.id);
  auto reply = co_await net::call_until_accepted<net::CheckRemoval>(env_, membership_.peers(), std::move(member),
                                                                    std::move(request), answer_timeout);
  if (reply.ok()) {
    add(all.sum, reply->response);
  } else {
    all.silent = "node " + name + " did not report what depends on it: " + std::string(reply.error().message());
  }
}

std::string NodeRemoval::may_be_paused(const dht::Member& dead) const {
  const Duration silent = env_.now() - membership_.absent_since(dead.id).value_or(env_.now());
  if (silent >= CopyRecorder::kAddingMax) return std::string();
  auto in_seconds = [](Duration time) { return std::to_string(static_cast<std::uint64_t>(to_seconds(time))) + " s"; };
  return "node " + dead.name() + " has not responded for " + in_seconds(silent) +
         ", and may continue to store data until " + in_seconds(CopyRecorder::kAddingMax) + " have passed";
}

Task<NodeRemoval::Answers> NodeRemoval::ask_all(net::CheckRemovalRequest request, Instant deadline) {
  Answers all;
  const Duration answer_timeout = (deadline - env_.now()) / kTimeoutShare;
  TaskGroup asking(env_.loop());
  membership_.directory().for_each([&](const dht::Member& member) {
    if (!dht::is_member(member.state) || member.id == membership_.id()) return;
    if (member.health != dht::Health::dead) {
      asking.spawn(ask(net::Target(member.id, member.address), request, answer_timeout, all));
    } else if (request.step == net::RemovalStep::last_check && !is_among(request.nodes, member.id) &&
               all.silent.empty()) {
      all.silent = may_be_paused(member);
    }
  });
  const Instant until = env_.now() + answer_timeout;
  auto here = co_await own_.check(request, until);
  co_await join_or_cancel(asking);
  if (here.ok()) {
    add(all.sum, *here);
  } else {
    all.silent = "cannot determine what depends on the node: " + std::string(here.error().message());
  }
  std::vector<std::uint32_t>& led = all.sum.partitions;
  std::ranges::sort(led);
  led.erase(std::unique(led.begin(), led.end()), led.end());
  const std::size_t partitions = membership_.settings().partitions;
  all.uncovered = partitions - std::min(partitions, led.size());
  co_return all;
}

Task<void> NodeRemoval::announce(Nodes nodes, Instant deadline) {
  net::CheckRemovalRequest request{
      .nodes = std::move(nodes), .settings = membership_.settings(), .step = net::RemovalStep::announce};
  auto ignore = [](net::CheckRemovalResponse) {};
  co_await ask_members<net::CheckRemoval>(env_, membership_, std::move(request), deadline, ignore);
}

Task<Result<dht::ClusterDecisions>> NodeRemoval::read_decisions(Instant deadline) {
  auto all = co_await decisions_.all(deadline - env_.now());
  if (!all.ok()) co_return std::move(all).error().with_context("cannot read the decisions about nodes");
  if (!all->settings) co_return Error(Code::busy, "the cluster settings are not recorded yet");
  co_return all;
}

NodeRemoval::Nodes NodeRemoval::members_of(const dht::ClusterDecisions& all) const {
  Nodes nodes;
  for (const auto& [id, decision] : all.members) {
    nodes.push_back(membership_.directory().find(id).value_or(dht::Member{.id = id}));
    dht::set_decision(nodes.back(), decision);
  }
  return nodes;
}

// One that joined a moment ago may not be known here yet.
bool NodeRemoval::responds(const dht::Member& node) const {
  const dht::MemberDirectory& directory = membership_.directory();
  return dht::is_member(node.state) && (!directory.knows(node.id) || directory.health(node.id) != dht::Health::dead);
}

net::CheckRemovalRequest NodeRemoval::request_about(Nodes nodes, const dht::ClusterDecisions& all) const {
  net::CheckRemovalRequest request{.nodes = std::move(nodes), .settings = *all.settings};
  for (const dht::Member& node : request.nodes)
    if (responds(node)) request.running.push_back(node.id);
  return request;
}

Resources NodeRemoval::remaining(const Nodes& without, const dht::ClusterDecisions& all) const {
  Resources resources;
  for (const dht::Member& node : members_of(all))
    if (dht::takes_data(node.state) && responds(node) && !is_among(without, node.id)) resources.add(node);
  return resources;
}

std::string NodeRemoval::other_absence(const Nodes& nodes, const dht::ClusterDecisions& all) const {
  for (const dht::Member& node : members_of(all))
    if (dht::is_member(node.state) && !is_among(nodes, node.id) && (node.maintenance || !responds(node)))
      return "node " + node.name() + (node.maintenance ? " is in maintenance" : " is down");
  return "";
}

Task<Status> NodeRemoval::may_drain(Nodes nodes, const dht::ClusterDecisions& all, bool force, Instant deadline) {
  const Resources after = remaining(nodes, all);
  if (after.disks() == 0) co_return refused(nodes, "is the last one that stores data, so its data cannot be moved");
  if (force) co_return Status();
  const net::CheckRemovalRequest request = request_about(nodes, all);
  const Answers answers = co_await ask_all(request, deadline);
  if (answers.uncovered > 0) co_return Error(Code::busy, answers.missing());
  Resources before = after;
  for (const dht::Member& node : nodes) before.add(node);
  const std::size_t copies = std::max<std::size_t>(all.settings->metadata_replicas, answers.sum.replicas);
  std::string why = after.lack_for_copies(copies, before);
  if (why.empty()) why = after.lack_of_space(answers.sum);
  // An eviction would empty the running nodes, only to be refused then.
  if (why.empty() && !request.running.empty() && answers.sum.unavailable > 0)
    why = "its nodes that are down hold the only copies of " + number_of(answers.sum.unavailable, "chunk");
  if (!why.empty()) co_return refused(nodes, "cannot be drained: " + why);
  co_return Status();
}

Task<Status> NodeRemoval::may_evict(Nodes nodes, const dht::ClusterDecisions& all, Instant deadline) {
  // The last eviction is complete when the cluster secret has been replaced.
  if (all.secret_is_due || all.keys.empty())
    co_return Error(Code::busy,
                    "the cluster secret is still being replaced, since another node was evicted or a key was revoked");
  net::CheckRemovalRequest request = request_about(nodes, all);
  request.key_epoch = all.keys.front().epoch;
  const bool in_service = std::ranges::any_of(
      nodes, [this](const dht::Member& node) { return responds(node) && node.state != MembershipState::draining; });
  bool all_refuse = false;  // every member refuses to record copies on the node
  while (true) {
    Answers answers = co_await ask_all(request, deadline);
    const net::CheckRemovalResponse& found = answers.sum;
    const std::string lost = losses(found);
    const std::string also = lost.empty() ? lost : "; " + lost;
    const std::string missing = answers.missing();
    const bool needed = found.chunks > 0 || found.votes > 0;
    const std::string to_move = left_to_move(found) + " still have to be moved off " + subject_of(nodes);
    // What is known already shows whether it is safe to use force.
    if (!missing.empty() && needed) co_return Error(Code::busy, missing + "; elsewhere, " + to_move + also);
    if (!missing.empty())
      co_return Error(Code::busy, missing + (lost.empty() ? "; nothing else depends on the node" : also));
    if (found.with_removed_voter > 0)
      co_return Error(Code::busy, "a removed node is still a voter in " +
                                      number_of(found.with_removed_voter, "partition") + ", which is being replaced");
    if (in_service) co_return refused(nodes, "is running and not draining" + also);
    if (needed) co_return Error(Code::busy, to_move);
    if (found.unreadable > 0)
      co_return refused(
          nodes, "may hold the only copies of chunks: " + number_of(found.unreadable, "chunk record") +
                     " cannot be read, or no intact copy is known ('vortex doctor --deep' names the files)" + also);
    if (!lost.empty()) co_return refused(nodes, "does not respond, and " + lost);
    // Members begin to refuse at different times, so the counts are complete only after all have.
    if (std::exchange(all_refuse, request.step == net::RemovalStep::last_check)) co_return Status();
    request.step = net::RemovalStep::last_check;
  }
}

Task<Status> NodeRemoval::may_switch_off(Nodes nodes, const dht::ClusterDecisions& all, Instant deadline) {
  // Nodes in maintenance may go down at any moment.
  Nodes off;
  Resources before;
  for (const dht::Member& node : members_of(all)) {
    if (node.maintenance || is_among(nodes, node.id)) off.push_back(node);
    if (dht::takes_data(node.state)) before.add(node);
  }
  const net::CheckRemovalRequest request = request_about(off, all);
  Answers answers = co_await ask_all(request, deadline);
  net::CheckRemovalResponse& found = answers.sum;
  found.lost = std::max(found.lost, found.lost_later);
  std::string why = losses(found);
  if (why.empty() && !answers.missing().empty()) co_return Error(Code::busy, answers.missing());
  if (why.empty() && found.unreadable > 0) why = number_of(found.unreadable, "chunk record") + " cannot be read";
  const std::size_t copies = std::min<std::size_t>(found.replicas_min, before.disks());
  if (const std::string lack = remaining(off, all).lack_for_copies(copies, before); why.empty() && !lack.empty())
    why = lack + " to store a file";
  for (const dht::Member& node : members_of(all))
    if (is_full(node.id)) off.push_back(node);
  if (why.empty() && !remaining(off, all).lack_for_copies(copies, before).empty())
    why = "too few of the other machines have space to store a file";
  if (why.empty()) co_return Status();
  const std::string other = other_absence(nodes, all);
  co_return refused(nodes, "cannot be switched off" + (other.empty() ? "" : " while " + other) + ": " + why);
}

Task<Status> NodeRemoval::may_replicate(std::uint32_t replicas, const dht::ClusterDecisions& all, Instant deadline) {
  const Nodes none;
  const bool grows = replicas > all.settings->metadata_replicas;
  std::string why = grows ? remaining(none, all).lack_for_replicas(replicas) : other_absence(none, all);
  if (!grows && why.empty()) {
    const net::CheckRemovalRequest request = request_about(none, all);
    const Answers answers = co_await ask_all(request, deadline);
    if (!answers.missing().empty()) co_return Error(Code::busy, answers.missing());
    if (answers.sum.replicas > replicas)
      why = "files should have up to " + std::to_string(answers.sum.replicas) +
            " copies, and the metadata holds their names and the content of small ones";
  }
  if (why.empty()) co_return Status();
  co_return Error(Code::precondition_failed,
                  "cannot change to " + number_of(replicas, "metadata replica") + ": " + why);
}

Task<Status> NodeRemoval::may_change(Nodes nodes, dht::StateChange wanted, const dht::ClusterDecisions& all, bool force,
                                     Instant deadline) {
  auto unchanged = [&wanted](const dht::Member& node) {
    return wanted.applied_to(dht::decision_of(node)) == dht::decision_of(node);
  };
  std::erase_if(nodes, unchanged);
  if (nodes.empty()) co_return Status();
  if (wanted.state == MembershipState::draining) co_return co_await may_drain(std::move(nodes), all, force, deadline);
  if (wanted.state == MembershipState::evicted) {
    auto stays = [&nodes](const dht::Member& node) { return dht::is_member(node.state) && !is_among(nodes, node.id); };
    if (std::ranges::none_of(members_of(all), stays)) co_return refused(nodes, "is the whole cluster");
    if (!force) co_return co_await may_evict(std::move(nodes), all, deadline);
  }
  if (wanted.maintenance == true && !force) co_return co_await may_switch_off(std::move(nodes), all, deadline);
  co_return Status();
}

Task<Result<net::ChangedMembers>> NodeRemoval::change(std::vector<NodeId> ids, dht::StateChange wanted, bool force,
                                                      LedgerEvent event, Instant deadline) {
  if (ids.empty() || ids.size() > net::kNodesAtOnceMax)
    co_return Error(Code::invalid_argument, "a request must name from 1 to " + number_of(net::kNodesAtOnceMax, "node"));
  if (wanted.state == MembershipState::joining || wanted.state == MembershipState::left)
    co_return Error(Code::invalid_argument, "a node cannot be set to this state");
  while (true) {
    CO_ASSIGN_OR_RETURN(const dht::ClusterDecisions all, co_await read_decisions(deadline));
    CO_ASSIGN_OR_RETURN(const Nodes nodes,
                        nodes_to_change(members_of(all), ids, wanted.state == MembershipState::evicted));
    CO_RETURN_IF_ERROR(co_await may_change(nodes, wanted, all, force, deadline));
    ids.clear();
    for (const dht::Member& node : nodes) ids.push_back(node.id);
    RecordedAct recorded(env_, records_, about_nodes(event, nodes, force));
    dht::DecisionStore store(env_, recorded);
    // The check is valid only if nothing else has been decided since, so the write requires that.
    auto decided = co_await membership_.decide(ids, wanted, deadline - env_.now(), all.as_of, &store);
    if (decided.is(Code::stale) && env_.now() < deadline) continue;
    if (!decided.ok()) co_return std::move(decided).error().with_context("decision about " + subject_of(nodes));
    // A member that does not know of the maintenance would transfer leaderships back.
    if (wanted.maintenance) co_await announce(*decided, deadline);
    net::ChangedMembers changed{std::move(*decided)};
    co_return changed;
  }
}

Task<Result<net::ChangeSettingsResponse>> NodeRemoval::change_settings(net::ChangeSettingsRequest request,
                                                                       LedgerEvent event, Instant deadline) {
  CO_RETURN_IF_ERROR(dht::check_settings(request));
  RecordedAct recorded(env_, records_, about_settings(std::move(event), request));
  dht::DecisionStore store(env_, recorded);
  while (true) {
    CO_ASSIGN_OR_RETURN(const dht::ClusterDecisions all, co_await read_decisions(deadline));
    const std::uint32_t before = all.settings->metadata_replicas, after = request.metadata_replicas.value_or(before);
    if (after != before && !request.force) CO_RETURN_IF_ERROR(co_await may_replicate(after, all, deadline));
    auto settings = co_await membership_.change_settings(request, deadline - env_.now(), all.as_of, &store);
    if (settings.is(Code::stale) && env_.now() < deadline) continue;
    if (!settings.ok()) co_return settings.error();
    if (after != before && on_event)
      on_event("settings", "metadata-replicas changed from " + std::to_string(before) + " to " + std::to_string(after));
    if (settings->require_encryption != all.settings->require_encryption && on_event)
      on_event("settings",
               settings->require_encryption ? "encryption is required" : "encryption is no longer required");
    // A member with the old settings would report a healthy cluster before the replicas have changed.
    co_await announce(Nodes(), deadline);
    co_return net::ChangeSettingsResponse{*settings};
  }
}

void NodeRemoval::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::SetMembershipState>([this](net::RequestContext context, auto request) {
    const char* action = request.state == MembershipState::evicted    ? "evict"
                         : request.state == MembershipState::draining ? "drain"
                                                                      : "undrain";
    return change(std::move(request.ids), {.state = request.state}, request.force,
                  event_by(context.peer->rights.get(), action), context.deadline);
  });
  dispatcher.on<net::SetMaintenance>([this](net::RequestContext context, auto request) {
    const char* action = request.maintenance ? "maintenance start" : "maintenance stop";
    return change(std::move(request.ids), {.maintenance = request.maintenance}, request.force,
                  event_by(context.peer->rights.get(), action), context.deadline);
  });
  dispatcher.on<net::ChangeSettings>([this](net::RequestContext context, auto request) {
    return change_settings(request, event_by(context.peer->rights.get(), "cluster set"), context.deadline);
  });
}

}  // namespace vnetfs::node
