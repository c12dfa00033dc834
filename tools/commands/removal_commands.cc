// Commands that take machines and nodes out of service: drain, undrain, evict, maintenance.
#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>

#include "dht/members/member.h"
#include "tools/cli/output.h"
#include "tools/cli/text_table.h"
#include "tools/commands/node_arguments.h"
#include "tools/commands/repeat.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/cluster_state.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"

namespace vnetfs {

namespace {

using net::MembershipState;
using remote::Remote;

using Members = std::vector<net::Member>;

constexpr Duration kElectedWithin = seconds(10), kElectionPoll = milliseconds(500);

bool is_running(const net::Member& node) { return node.health != net::Health::dead; }
bool has_member(const Members& nodes, const NodeId& id) { return std::ranges::count(nodes, id, &net::Member::id) > 0; }

// Sends a request about the nodes, and updates them from the response.
template <class Method>
Task<Status> ask_about(Remote& at, Members& nodes, typename Method::Request request) {
  for (const net::Member& node : nodes) request.ids.push_back(node.id);
  CO_ASSIGN_OR_RETURN(net::ChangedMembers done, co_await at.session.ask<Method>(std::move(request), at.timeout));
  if (done.members.empty()) co_return Error(Code::bad_message, "invalid response: it names no node");
  nodes = std::move(done.members);
  std::ranges::sort(nodes, {}, &net::Member::name);
  co_return Status();
}

// Evicted nodes stop, perhaps before they have responded, so other ones are asked if possible.
void connect_elsewhere(Remote& at, const Members& nodes) {
  for (std::size_t tries = 0; tries < nodes.size(); ++tries) {
    const net::Target gateway = at.session.any_member();
    auto is_gateway = [&](const net::Member& node) { return node.id == gateway.id || node.address == gateway.address; };
    if (std::ranges::none_of(nodes, is_gateway)) return;
    at.session.failed(gateway, Error(Code::unreachable));
  }
}

Task<Status> ask_for_state(Remote& at, Members& nodes, MembershipState state, bool force) {
  if (state == MembershipState::evicted) connect_elsewhere(at, nodes);
  return ask_about<net::SetMembershipState>(at, nodes, {.state = state, .force = force});
}

Task<Status> ask_until_decided(Remote& at, Members& nodes, MembershipState state, bool force, const cli::Output& out,
                               Instant last = Instant::max()) {
  return repeat_until_done(
      at, [&at, &nodes, state, force] { return ask_for_state(at, nodes, state, force); }, out, last);
}

void show_changed(const Members& nodes, cli::Output& out) {
  nlohmann::json list = nlohmann::json::array();
  for (const net::Member& node : nodes) {
    const std::string state(dht::to_string(node.state));
    out.text(remote::printable(node.name()) + " " + node.address.to_string() + " is " + state +
             (node.maintenance ? ", in maintenance\n" : "\n"));
    list.push_back({{"id", node.id.hex()}, {"name", node.name()}, {"state", state}, {"maintenance", node.maintenance}});
  }
  out.put_all(list.front());
  out.put("nodes", list);
}

// The list of a connection that the console shares may be some seconds old.
Task<Result<Members>> current_members(Remote& at, const cli::Invocation& invocation, Prefer prefer = Prefer::running) {
  CO_RETURN_IF_ERROR(co_await at.session.refresh(at.timeout));
  const std::string& name = invocation.arguments[0];
  auto listed = members_named(at.session.members(), name, prefer);
  const std::optional<NodeId> id = NodeId::from_hex(name);
  if (!listed.is(Code::not_found) || !id) co_return listed;
  // A node that left is not listed, but its identity is still accepted until it is evicted.
  const net::Member left{.id = *id, .health = net::Health::dead, .state = MembershipState::left};
  co_return Members(1, left);
}

template <MembershipState kState>
Task<Status> set_membership_state(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(Members nodes, co_await current_members(at, invocation));
  Status set = co_await ask_until_decided(at, nodes, kState, invocation.has("--force"), out);
  if (set.is(Code::precondition_failed) && kState == MembershipState::draining)
    out.hint("add a machine or a disk first, or use --force to drain it and keep fewer copies");
  if (set.ok()) show_changed(nodes, out);
  co_return set;
}

// Waits for earlier evictions first, since partitions that are replacing a voter could lose their majority. Reports the
// data that is lost with the nodes.
Task<Status> evict_by_force(Remote& at, Members nodes, cli::Output& out) {
  // Moving all data off a draining node may take too long.
  auto drains = [](const net::Member& node) { return node.state == MembershipState::draining && is_running(node); };
  const Instant last = std::ranges::any_of(nodes, drains) ? at.env.now() + at.timeout : Instant::max();
  Status evicted = co_await ask_until_decided(at, nodes, MembershipState::evicted, false, out, last);
  if (evicted.is(Code::cancelled)) co_return evicted;
  std::string lost;
  if (!evicted.ok()) {
    lost = evicted.error().message();
    CO_RETURN_IF_ERROR(co_await ask_for_state(at, nodes, MembershipState::evicted, true));
  }
  show_changed(nodes, out);
  if (!lost.empty()) out.text("evicted by force, although " + remote::printable(lost) + "\n");
  out.put("lost", lost);
  co_return Status();
}

// An eviction is a change of records, and follows a scan of all partitions. Elections are awaited.
Task<Status> await_majorities(Remote& at, cli::Output& out) {
  const Instant last = at.env.now() + std::min(at.timeout, kElectedWithin);
  while (true) {
    CO_ASSIGN_OR_RETURN(const remote::ClusterState state, co_await remote::read_cluster_state(at));
    if (state.without_leader == 0 || 2 * state.nodes_alive > state.nodes_total) co_return Status();
    if (at.env.now() >= last) break;
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, kElectionPoll));
  }
  out.hint("restart the nodes that are down; if their disks are lost, see what can be rebuilt: vortex recover");
  co_return Error(Code::precondition_failed, "no node can be evicted while partitions have lost their majority");
}

Task<Status> drain_for_eviction(Remote& at, Members nodes, std::string name, cli::Output& out) {
  Status draining = co_await ask_until_decided(at, nodes, MembershipState::draining, false, out);
  if (!draining.is(Code::precondition_failed)) co_return draining;
  // Another administrator may have evicted them meanwhile.
  Status evicted = co_await ask_for_state(at, nodes, MembershipState::evicted, false);
  if (evicted.ok()) co_return evicted;
  out.hint("add a machine or a disk first, or drain it with fewer copies: vortex drain --force " + name);
  co_return draining;
}

Task<Status> evict(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(Members nodes, co_await current_members(at, invocation, Prefer::dead));
  if (invocation.has("--force")) co_return co_await evict_by_force(at, std::move(nodes), out);
  CO_RETURN_IF_ERROR(co_await await_majorities(at, out));
  const std::string& name = invocation.arguments[0];
  // Running nodes are drained even if they are listed as draining: the list may be older than an `undrain`.
  const bool drains = std::ranges::any_of(nodes, is_running);
  if (drains) CO_RETURN_IF_ERROR(co_await drain_for_eviction(at, nodes, name, out));
  Status done = co_await ask_until_decided(at, nodes, MembershipState::evicted, false, out);
  if (done.ok()) {
    show_changed(nodes, out);
    co_return done;
  }
  if (done.is(Code::precondition_failed))
    out.hint(
        "if the node is down, restart it; --force removes it anyway, and data that only it has is lost permanently" +
        (drains ? "; 'vortex undrain " + name + "' cancels draining" : ""));
  if (!drains || done.is(Code::precondition_failed)) co_return done;
  out.hint("'vortex evict " + name + "' continues; 'vortex undrain " + name + "' cancels");
  const std::string why = done.is(Code::cancelled) ? "stopped" : std::string(done.error().message());
  co_return Error(done.error().code(), why + "; " + name + " is still draining");
}

Task<Status> ask_for_maintenance(Remote& at, Members& nodes, bool maintenance, bool force, const cli::Output& out) {
  const net::SetMaintenanceRequest request{.maintenance = maintenance, .force = force};
  return repeat_until_done(
      at, [&at, &nodes, request] { return ask_about<net::SetMaintenance>(at, nodes, request); }, out);
}

// With `force`, partitions whose voters are all among the nodes do not count.
Task<Status> check_led_elsewhere(Remote& at, const Members& nodes, bool force) {
  CO_ASSIGN_OR_RETURN(const net::StatusReport all, co_await at.session.report(net::status::kPartitions, at.timeout));
  auto votes_elsewhere = [&](const net::PartitionReplica& one) { return one.voter && !has_member(nodes, one.node); };
  std::size_t left = all.partitions_total - std::min<std::size_t>(all.partitions_total, all.partitions.size());
  for (const net::PartitionReport& partition : all.partitions)
    if (has_member(nodes, partition.leader) && (!force || std::ranges::any_of(partition.members, votes_elsewhere)))
      ++left;
  if (left == 0) co_return Status();
  co_return Error(Code::busy, counted(left, "partition is", "partitions are") + " not led by other nodes yet");
}

Task<Status> start_maintenance(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(Members nodes, co_await current_members(at, invocation));
  const std::string& name = invocation.arguments[0];
  const bool force = invocation.has("--force");
  Status started = co_await ask_for_maintenance(at, nodes, true, force, out);
  if (started.is(Code::precondition_failed))
    out.hint("bring the other machines back into service first, or use --force and accept an outage while it is off");
  if (!started.ok()) co_return started;
  show_changed(nodes, out);
  RepeatedStep check = [&] { return check_led_elsewhere(at, nodes, force); };
  const Instant last = force ? at.env.now() + kElectedWithin : Instant::max();
  Status moved = co_await repeat_until_done(at, std::move(check), out, last);
  if (!moved.ok() && (!force || moved.is(Code::cancelled))) {
    out.hint("'vortex maintenance start " + name + "' continues; 'vortex maintenance stop " + name + "' cancels");
    co_return moved;
  }
  if (!moved.ok()) out.warn(moved.error().message());
  out.text(name + " can be switched off; when it is back, run: vortex maintenance stop " + name + "\n");
  co_return Status();
}

Task<Status> stop_maintenance(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(Members nodes, co_await current_members(at, invocation));
  CO_RETURN_IF_ERROR(co_await ask_for_maintenance(at, nodes, false, false, out));
  show_changed(nodes, out);
  for (const net::Member& node : nodes)
    if (!is_running(node))
      out.warn(remote::printable(node.name()) + " is still down: its data will be copied to other nodes");
  co_return Status();
}

}  // namespace

std::vector<cli::Command> removal_commands() {
  const std::string naming =
      "NODE is the name of a disk, such as alpha/disk2, at least 4 digits of an id, or an address.";
  std::vector<cli::Command> all;
  all.push_back(cli::declare("Administration", "drain", "MACHINE|NODE", "start moving all data off a machine or node",
                             remote::with_cluster(set_membership_state<MembershipState::draining>),
                             {{"--force", "", "drain even if the rest cannot hold all copies"}}, naming));
  all.push_back(cli::declare("Administration", "undrain", "MACHINE|NODE", "cancel draining a machine or node",
                             remote::with_cluster(set_membership_state<MembershipState::active>), {}, naming));
  all.push_back(cli::declare(
      "Administration", "evict", "MACHINE|NODE", "permanently remove a machine or node", remote::with_cluster(evict),
      {{"--force", "", "remove it even if data is lost, once earlier evictions are complete"}},
      "A running node is drained first, which can take a long time; Ctrl-C leaves it draining. A dead node is removed\n"
      "once no data depends on it. Of a dead and a running node with the same name, the dead one is removed. A node\n"
      "that was replaced by another one at its address is no longer listed: use its complete id.\n"
      "Its own key, 'root of MACHINE', is revoked. If its root.key may still be needed, 'vortex doctor' names it.\n" +
          naming));
  all.push_back(cli::declare(
      "Administration", "maintenance start", "MACHINE", "prepare a machine for being switched off",
      remote::with_cluster(start_maintenance),
      {{"--force", "", "start even if data is unavailable while the machine is off"}},
      "Returns when other machines lead all partitions. Until the maintenance is stopped, the data of the machine is\n"
      "not copied elsewhere, however long it is off, except for chunks that have a single copy left."));
  all.push_back(cli::declare(
      "Administration", "maintenance stop", "MACHINE", "return a machine to normal service",
      remote::with_cluster(stop_maintenance), {},
      "If it is still off, its data is copied elsewhere once it has been off for rereplicate-after in total."));
  return all;
}

}  // namespace vnetfs
