// Commands that remove nodes from a cluster: drain, undrain, evict.
#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <nlohmann/json.hpp>
#include <optional>

#include "dht/members/member.h"
#include "tools/cli/output.h"
#include "tools/cli/text_table.h"
#include "tools/commands/nodes_view.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/cluster_state.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"

namespace vnetfs {

namespace {

using net::MembershipState;
using remote::Remote;

// Each request scans all records. The pause depends on its duration, so that scans take at most a fifth of the time.
constexpr Duration kAskAgainMin = milliseconds(500), kAskAgainMax = seconds(10);
constexpr int kRestShare = 4;
constexpr Duration kElectedWithin = seconds(10);

// Shows on a terminal why a node is not removed yet, in a line that is updated in place.
class StatusLine {
 public:
  StatusLine(Remote& at, bool wanted) : clock_(at.env.clock()), shown_(wanted && ::isatty(STDERR_FILENO) != 0) {}
  ~StatusLine() {
    if (drawn_) std::cerr << "\r\x1b[K" << std::flush;
  }
  StatusLine(const StatusLine&) = delete;
  StatusLine& operator=(const StatusLine&) = delete;

  // Notes what is left to do, without values that change all the time.
  void note(const std::string& left) {
    if (left != left_) changed_ = clock_.now();
    left_ = left;
  }
  // The time since this last changed.
  Duration unchanged() const { return clock_.now() - changed_; }
  bool shown() const { return shown_; }
  void show(const std::string& text) {
    drawn_ = true;
    std::cerr << "\r\x1b[K" << remote::printable(text) << std::flush;
  }

 private:
  Clock& clock_;
  const bool shown_;
  bool drawn_ = false;
  std::string left_;
  Instant changed_ = clock_.now();
};

Task<Result<net::Member>> ask(Remote& at, NodeId node, MembershipState state, bool force) {
  const net::SetMembershipStateRequest request{.id = node, .state = state, .force = force};
  CO_ASSIGN_OR_RETURN(auto done, co_await at.session.ask<net::SetMembershipState>(request, at.timeout));
  co_return std::move(done.member);
}

// The speed of rebalancing and the reason for delays, as text. Empty if unknown.
Task<std::string> pace_of_moves(Remote& at) {
  auto state = co_await remote::read_cluster_state(at);
  if (!state.ok()) co_return std::string();
  std::string text;
  const net::WorkReport& work = state->rebalance;
  if (work.rate_bytes > 0) text += ", " + human_size(work.rate_bytes) + "/s";
  auto left = remote::eta_seconds(work);
  if (left && *left > 0) text += ", about " + human_age(*left) + " left";
  if (!work.waits.empty()) text += "; " + work.waits;
  co_return text;
}

// Repeats the request while the answer is "not yet". Gives up when nothing changes for the time that --timeout says,
// and after `last`.
Task<Result<net::Member>> ask_until_decided(Remote& at, NodeId node, MembershipState state, bool force,
                                            const cli::Output& out, Instant last = Instant::max()) {
  StatusLine waiting(at, !out.json());
  while (true) {
    const Instant asked = at.env.now();
    auto done = co_await ask(at, node, state, force);
    const Duration pause = std::clamp<Duration>((at.env.now() - asked) * kRestShare, kAskAgainMin, kAskAgainMax);
    if (done.ok() || done.is(Code::cancelled) || !code_info(done.error().code()).retry_may_help) co_return done;
    const std::string why(done.error().message());
    waiting.note(why);
    const bool hopeless = waiting.unchanged() >= at.timeout || at.env.now() >= last;
    if (hopeless || waiting.shown()) {
      const std::string pace = co_await pace_of_moves(at);
      if (hopeless) co_return Error(done.error().code(), why + pace);
      waiting.show(why + pace);
    }
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, pause));
  }
}

void show(const net::Member& node, cli::Output& out) {
  const std::string state(dht::to_string(node.state));
  out.text(node.id.short_hex() + " " + node.address.to_string() + " is " + state + "\n");
  out.put("id", node.id.hex());
  out.put("state", state);
}

template <MembershipState kState>
Task<Status> set_membership_state(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(net::Member node, member_named(at.session.members(), invocation.arguments[0]));
  auto set = co_await ask_until_decided(at, node.id, kState, invocation.has("--force"), out);
  if (set.is(Code::precondition_failed) && kState == MembershipState::draining)
    out.hint("add a node first, or use --force to drain it and keep fewer copies");
  if (!set.ok()) co_return set.error();
  show(*set, out);
  co_return Status();
}

// Waits for earlier evictions first, since partitions that are replacing a voter could lose their majority. Reports the
// data that is lost with the node.
Task<Status> evict_by_force(Remote& at, net::Member node, cli::Output& out) {
  // Moving all data off a draining node may take too long.
  const bool drains = node.state == MembershipState::draining && node.health != net::Health::dead;
  const Instant last = drains ? at.env.now() + at.timeout : Instant::max();
  auto evicted = co_await ask_until_decided(at, node.id, MembershipState::evicted, false, out, last);
  if (evicted.is(Code::cancelled)) co_return evicted.error();
  std::string lost;
  if (!evicted.ok()) {
    lost = evicted.error().message();
    evicted = co_await ask(at, node.id, MembershipState::evicted, true);
  }
  if (!evicted.ok()) co_return evicted.error();
  show(*evicted, out);
  if (!lost.empty()) out.text("evicted by force, although " + remote::printable(lost) + "\n");
  out.put("lost", lost);
  co_return Status();
}

// A node that left is not listed, but its identity is still accepted until it is evicted.
Result<net::Member> member_or_left(const net::ListMembersResponse& members, const std::string& name) {
  auto listed = member_named(members, name);
  const std::optional<NodeId> id = NodeId::from_hex(name);
  if (!listed.is(Code::not_found) || !id) return listed;
  net::Member left;
  left.id = *id;
  left.state = MembershipState::left;
  left.health = net::Health::dead;
  return left;
}

// An eviction is a change of records, and follows a scan of all partitions. Elections are awaited.
Task<Status> await_majorities(Remote& at, cli::Output& out) {
  const Instant last = at.env.now() + std::min(at.timeout, kElectedWithin);
  while (true) {
    CO_ASSIGN_OR_RETURN(const remote::ClusterState state, co_await remote::read_cluster_state(at));
    if (state.without_leader == 0 || 2 * state.nodes_alive > state.nodes_total) co_return Status();
    if (at.env.now() >= last) break;
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, kAskAgainMin));
  }
  out.hint("restart the nodes that are down; if their disks are lost, see what can be rebuilt: vortex recover");
  co_return Error(Code::precondition_failed, "no node can be evicted while partitions have lost their majority");
}

Task<Status> evict(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(net::Member node, member_or_left(at.session.members(), invocation.arguments[0]));
  if (invocation.has("--force")) co_return co_await evict_by_force(at, std::move(node), out);
  CO_RETURN_IF_ERROR(co_await await_majorities(at, out));
  const std::string name = node.id.short_hex();
  bool drains = node.state == MembershipState::draining;
  // Also if it is listed as draining: the list may be older than an `undrain`.
  if (node.health != net::Health::dead) {
    auto draining = co_await ask_until_decided(at, node.id, MembershipState::draining, false, out);
    if (draining.is(Code::precondition_failed))
      out.hint("add a node first, or drain it with fewer copies: vortex drain --force " + name);
    if (!draining.ok()) co_return draining.error();
    drains = true;
  }
  auto done = co_await ask_until_decided(at, node.id, MembershipState::evicted, false, out);
  if (done.ok()) {
    show(*done, out);
    co_return Status();
  }
  if (done.is(Code::precondition_failed))
    out.hint(
        "if the node is down, restart it; --force removes it anyway, and data that only it has is lost permanently");
  if (!drains || done.is(Code::precondition_failed)) co_return done.error();
  out.hint("'vortex evict " + name + "' continues; 'vortex undrain " + name + "' cancels");
  const std::string why = done.is(Code::cancelled) ? "stopped" : std::string(done.error().message());
  co_return Error(done.error().code(), why + "; node " + name + " is still draining");
}

}  // namespace

std::vector<cli::Command> removal_commands() {
  std::vector<cli::Command> all;
  all.push_back(cli::declare("Administration", "drain", "NODE", "start moving all data off a node",
                             remote::with_cluster(set_membership_state<MembershipState::draining>),
                             {{"--force", "", "drain even if too few nodes remain for all copies"}}));
  all.push_back(cli::declare("Administration", "undrain", "NODE", "cancel draining a node",
                             remote::with_cluster(set_membership_state<MembershipState::active>)));
  all.push_back(cli::declare(
      "Administration", "evict", "NODE", "permanently remove a node", remote::with_cluster(evict),
      {{"--force", "", "remove the node even if data is lost, once earlier evictions are complete"}},
      "A running node is drained first, which can take a long time; Ctrl-C leaves it draining. A dead node is removed\n"
      "once no data depends on it. A node that was replaced by another one at its address is no longer listed:\n"
      "use its complete id."));
  return all;
}

}  // namespace vnetfs
