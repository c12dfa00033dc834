#include "dht/groups/leaderships.h"

#include <algorithm>

namespace vnetfs::dht::groups {

namespace {
// How long a node's report of the groups that it leads is used.
constexpr Duration kReportValid = seconds(10);
// A voter that lacks more entries may not catch up before a transfer is given up.
constexpr Index kSuccessorLagMax = 1024;
}  // namespace

std::uint32_t Leaderships::reported() const { return avoided_ ? std::max(own_, kLeadsIfNeeded) : own_; }

void Leaderships::count_own(std::size_t leading, bool disk_full) {
  own_ = disk_full ? kLeadsNoMore : static_cast<std::uint32_t>(leading);
}

std::optional<std::size_t> Leaderships::of(const NodeId& node) const {
  auto report = reports_.find(node);
  if (report == reports_.end() || context_.env.now() > report->second.at + kReportValid) return std::nullopt;
  return report->second.leads;
}

bool Leaderships::has_space(GroupId id) const {
  auto group = replicas_.find(id);
  if (!group || !group->raft().is_leader()) return true;
  const std::vector<raft::Replica>& voters = group->raft().configuration().voters;
  auto full = [this](const raft::Replica& voter) {
    return voter.node == context_.options.self ? context_.disk_nearly_full() : of(voter.node) == kLeadsNoMore;
  };
  return 2 * static_cast<std::size_t>(std::count_if(voters.begin(), voters.end(), full)) < voters.size();
}

Task<Status> Leaderships::transfer(GroupId id, NodeId to, Instant deadline) {
  auto group = replicas_.find(id);
  if (!group) co_return Code::not_found;
  const raft::Configuration& now = group->raft().configuration();
  auto voter = std::ranges::find(now.voters, to, &raft::Replica::node);
  if (voter == now.voters.end()) co_return Error(Code::invalid_argument, "the node is not a voter");
  CO_RETURN_IF_ERROR(group->raft().transfer_to(*voter, context_.env.now()));
  context_.schedule(*group);
  group.reset();
  while (true) {
    CO_RETURN_IF_ERROR(co_await sleep_for(context_.env, kStatePollPeriod));
    group = replicas_.find(id);
    if (!group) co_return Code::not_found;
    if (!group->raft().is_leader()) {
      auto leader = group->raft().leader();
      if (leader)
        co_return leader->node == to ? Status() : Status(Error(Code::failed, "another node became the leader"));
    } else if (!group->raft().transferring()) {
      co_return Error(Code::failed, "the leadership transfer failed");
    }
    if (context_.env.now() >= deadline) co_return Code::timed_out;
  }
}

// Of the voters that stay up, the one with the most complete log can take over first.
void Leaderships::begin_transfer(Group& group) {
  raft::Raft& raft = group.raft();
  auto rank = [&](const raft::Replica& voter) {
    const Index match = raft.match_of(voter).value_or(0);
    return std::pair(context_.options.stays_up(voter.node) && match + kSuccessorLagMax >= raft.commit(), match);
  };
  std::optional<raft::Replica> best;
  for (const raft::Replica& voter : raft.configuration().voters) {
    if (voter == group.base().self || of(voter.node) == kLeadsNoMore) continue;
    if (!best || rank(voter) > rank(*best)) best = voter;
  }
  if (best) (void)raft.transfer_to(*best, context_.env.now()).ok();
  context_.schedule(group);
}

Task<void> Leaderships::hand_over(Duration timeout) {
  const Instant deadline = context_.env.now() + timeout;
  for (const auto& [id, group] : replicas_.all())
    if (group->raft().is_leader()) begin_transfer(*group);
  while (context_.env.now() < deadline) {
    bool leads = std::any_of(replicas_.all().begin(), replicas_.all().end(), [](const auto& entry) {
      return entry.second->raft().is_leader() && entry.second->raft().configuration().voters.size() > 1;
    });
    if (!leads) break;
    Status slept = co_await sleep_for(context_.env, kStatePollPeriod);
    if (!slept.ok()) co_return;
  }
  for (const auto& [id, group] : replicas_.all()) {
    group->raft().step_down(context_.env.now());
    context_.schedule(*group);
  }
  // Time to send what this has changed.
  (void)(co_await sleep_for(context_.env, kStatePollPeriod)).ok();
}

}  // namespace vnetfs::dht::groups
