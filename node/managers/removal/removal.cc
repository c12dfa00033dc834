#include "node/managers/removal/removal.h"

#include <algorithm>
#include <utility>

#include "base/join_or_cancel.h"
#include "base/units.h"
#include "net/call_until_accepted.h"
#include "net/typed_handlers.h"

namespace vnetfs::node {

namespace {

using dht::MembershipState;

std::string counted(std::uint64_t count, const std::string& what) {
  return std::to_string(count) + " " + what + (count == 1 ? "" : "s");
}
// Rounded down to a whole unit: "3MiB".
std::string rounded(std::uint64_t bytes) {
  std::uint64_t unit = 1;
  while (bytes / unit >= kKiB) unit *= kKiB;
  return format_size(bytes / unit * unit);
}

// Describes the data that would be lost with the node. Empty if there is none.
std::string losses(const net::CheckRemovalResponse& found) {
  std::string text;
  if (found.last_copies > 0) text = "it holds the only available copies of " + counted(found.last_copies, "chunk");
  if (found.lost > 0)
    text += (text.empty() ? "" : ", and ") + counted(found.lost, "partition") + " would have no majority without it";
  return text;
}

std::string left_to_move(const net::CheckRemovalResponse& found) {
  return counted(found.chunks, "chunk") + " (" + rounded(found.bytes) + ") and " + counted(found.votes, "partition");
}

Error refused(const dht::Member& node, const std::string& why) {
  return Error(Code::precondition_failed, "node " + node.id.short_hex() + " " + why);
}

}  // namespace

// Why the counts may be incomplete. Empty if they are complete.
std::string NodeRemoval::Answers::missing() const {
  if (!silent.empty() || uncovered == 0) return silent;
  return counted(uncovered, "partition") + " without a leader";
}

Task<void> NodeRemoval::ask(net::Target member, net::CheckRemovalRequest request, Duration answer_timeout,
                            Answers& all) {
  const std::string name = member.id.short_hex();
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
  return "node " + dead.id.short_hex() + " has not responded for " + in_seconds(silent) +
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
    } else if (request.last_check && member.id != request.node.id && all.silent.empty()) {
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

std::size_t NodeRemoval::remaining(const NodeId& without, const dht::ClusterDecisions& all) const {
  const dht::MemberDirectory& directory = membership_.directory();
  return static_cast<std::size_t>(std::ranges::count_if(all.members, [&](const auto& member) {
    const auto& [id, decision] = member;
    // One that joined a moment ago may not be known here yet.
    const bool dead = directory.knows(id) && directory.health(id) == dht::Health::dead;
    return id != without && dht::takes_data(decision.state) && !dead;
  }));
}

Task<Status> NodeRemoval::may_drain(dht::Member node, const dht::ClusterDecisions& all, bool force, Instant deadline) {
  if (!dht::is_member(node.state)) co_return refused(node, "is no longer a member");
  const std::size_t others = remaining(node.id, all);
  if (others == 0) co_return refused(node, "is the last one that stores data, so its data cannot be moved");
  if (force) co_return Status();
  net::CheckRemovalRequest request{.node = node};
  Answers answers = co_await ask_all(std::move(request), deadline);
  if (answers.uncovered > 0) co_return Error(Code::busy, answers.missing());
  const std::size_t wanted = std::max<std::size_t>(membership_.settings().replicas, answers.sum.replicas);
  if (others < wanted)
    co_return refused(node, "cannot be drained: " + counted(others, "node") + " would remain, and " +
                                std::to_string(wanted) + " copies are required");
  co_return Status();
}

Task<Status> NodeRemoval::may_evict(dht::Member node, const dht::ClusterDecisions& all, Instant deadline) {
  // The last eviction is complete when the cluster secret has been replaced.
  if (all.secret_is_due || all.keys.empty())
    co_return Error(Code::busy,
                    "the cluster secret is still being replaced, since another node was evicted or a key was revoked");
  const bool responds = dht::is_member(node.state) && membership_.directory().health(node.id) != dht::Health::dead;
  net::CheckRemovalRequest request{.node = node, .key_epoch = all.keys.front().epoch};
  bool all_refuse = false;  // every member refuses to record copies on the node
  while (true) {
    Answers answers = co_await ask_all(request, deadline);
    const net::CheckRemovalResponse& found = answers.sum;
    const std::string lost = losses(found);
    const std::string also = lost.empty() ? lost : "; " + lost;
    const std::string missing = answers.missing();
    const bool needed = responds && (found.chunks > 0 || found.votes > 0);
    const std::string to_move = left_to_move(found) + " still have to be moved off node " + node.id.short_hex();
    // What is known already shows whether it is safe to use force.
    if (!missing.empty() && needed) co_return Error(Code::busy, missing + "; elsewhere, " + to_move + also);
    if (!missing.empty())
      co_return Error(Code::busy, missing + (lost.empty() ? "; nothing else depends on the node" : also));
    if (found.with_removed_voter > 0)
      co_return Error(Code::busy, "a removed node is still a voter in " +
                                      counted(found.with_removed_voter, "partition") + ", which is being replaced");
    if (responds && node.state != MembershipState::draining)
      co_return refused(node, "is running and not draining" + also);
    if (needed) co_return Error(Code::busy, to_move);
    if (found.unreadable > 0)
      co_return refused(node, "may hold the only copies of chunks: " + counted(found.unreadable, "chunk record") +
                                  " cannot be read" + also);
    if (!lost.empty()) co_return refused(node, "does not respond, and " + lost);
    // Members begin to refuse at different times, so the counts are complete only after all have.
    if (std::exchange(all_refuse, request.last_check)) co_return Status();
    request.last_check = true;
  }
}

Task<Status> NodeRemoval::may_set(dht::Member node, MembershipState state, const dht::ClusterDecisions& all, bool force,
                                  Instant deadline) {
  if (node.state == MembershipState::evicted) co_return refused(node, "was permanently evicted");
  if (state == MembershipState::draining) co_return co_await may_drain(std::move(node), all, force, deadline);
  if (state == MembershipState::evicted && force) co_return Status();
  if (state == MembershipState::evicted) co_return co_await may_evict(std::move(node), all, deadline);
  if (state != MembershipState::active) co_return Error(Code::invalid_argument, "a node cannot be set to this state");
  if (!dht::is_member(node.state)) co_return refused(node, "is no longer a member");
  co_return Status();
}

Task<Result<dht::Member>> NodeRemoval::set_membership_state(NodeId node, MembershipState state, bool force,
                                                            Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  while (true) {
    auto known = co_await decisions_.all(deadline - env_.now());
    if (!known.ok()) co_return std::move(known).error().with_context("cannot read the decisions about nodes");
    const dht::ClusterDecisions& all = *known;
    auto about = std::ranges::find(all.members, node, &std::pair<NodeId, dht::MembershipDecision>::first);
    if (about == all.members.end()) co_return Error(Code::not_found, "there is no node " + node.short_hex());
    const dht::MembershipDecision& decision = about->second;
    if (decision.state != state) {
      dht::Member member = membership_.directory().find(node).value_or(dht::Member());
      member.id = node;
      member.decision_version = decision.decision_version;
      member.state = decision.state;
      member.capacity = decision.capacity;
      member.location = decision.location;
      CO_RETURN_IF_ERROR(co_await may_set(std::move(member), state, all, force, deadline));
    }
    // The check is valid only if nothing else has been decided since, so the write requires that.
    auto decided = co_await membership_.decide(node, state, deadline - env_.now(), all.as_of);
    if (decided.is(Code::stale) && env_.now() < deadline) continue;
    if (!decided.ok()) co_return std::move(decided).error().with_context("decision about node " + node.short_hex());
    co_return decided;
  }
}

void NodeRemoval::serve(net::Dispatcher& dispatcher) {
  auto decide = [](NodeRemoval* self, net::RequestContext context,
                   net::SetMembershipStateRequest request) -> Task<Result<net::SetMembershipStateResponse>> {
    const Duration left = context.deadline - self->env_.now();
    net::SetMembershipStateResponse response;
    CO_ASSIGN_OR_RETURN(response.member,
                        co_await self->set_membership_state(request.id, request.state, request.force, left));
    co_return response;
  };
  dispatcher.on<net::SetMembershipState>(decide, this);
}

}  // namespace vnetfs::node
