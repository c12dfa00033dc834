#include "dht/groups/state_keeper.h"

#include <algorithm>
#include <utility>

#include "base/log.h"

namespace vnetfs::dht::groups {

namespace {
constexpr Duration kPrepareRetry = seconds(1);
// A member that is alive has an entry this long after another one has applied it.
constexpr Duration kReplicatedWithin = seconds(1);
constexpr Duration kDamageReportPeriod = seconds(2);
}  // namespace

void StateKeeper::prepare(Group& group) {
  const raft::Raft& raft = group.raft();
  const Index first = raft.applied_index() + 1;
  std::vector<raft::Content> commands;
  for (Index index = first; index <= raft.log().last_index() && commands.size() < kPreparedCommandsMax; ++index)
    if (raft.log().at(index).kind == raft::EntryKind::command) commands.push_back(raft.log().at(index).data);
  group.preparing = true;
  tasks_.spawn(read_from_disk(group.shared_from_this(), first, std::move(commands)));
}

Task<void> StateKeeper::read_from_disk(std::shared_ptr<Group> group, Index index, std::vector<raft::Content> commands) {
  std::shared_ptr<Instance> instance = group->instance();
  const Status prepared = co_await instance->machine->prepare(index, std::move(commands));
  instance.reset();
  if (!prepared.ok()) (void)(co_await sleep_for(context_.env, kPrepareRetry)).ok();
  group->preparing = false;
  context_.schedule(*group);
}

bool StateKeeper::is_alive(const raft::Replica& member, Instant since) const {
  return member.node == context_.options.self || context_.liveness.heard(member.node) >= since;
}

// A follower must estimate this, since it may be the leader when a member returns.
Index StateKeeper::members_have(const Group& group, Watched& watched, Instant now) const {
  const raft::Raft& raft = group.raft();
  if (watched.members_have == raft.applied_index()) return watched.members_have;
  const std::vector<raft::Replica> members = raft.configuration().members();
  auto has_all = [&](const raft::Replica& member) { return is_alive(member, watched.at + kReplicatedWithin); };
  if (raft.is_leader()) {
    watched.members_have = raft.applied_index();
    for (const raft::Replica& member : members)
      watched.members_have = std::min(watched.members_have, raft.match_of(member).value_or(0));
  } else if (std::ranges::all_of(members, has_all)) {
    watched.members_have = std::exchange(watched.applied, raft.applied_index());
    watched.at = now;
  }
  return watched.members_have;
}

void StateKeeper::maintain(Instant now) {
  std::erase_if(watched_, [this](const auto& entry) { return !replicas_.all().contains(entry.first); });
  const bool eager = context_.activity.quiet() || context_.short_of_disk;
  for (const auto& [id, group] : replicas_.all()) {
    Watched& watched = watched_[id];
    StateMachine& machine = group->machine();
    machine.maintain(members_have(*group, watched, now), eager);
    if (!group->checkpointing && machine.wants_checkpoint()) context_.schedule(*group);
    const std::optional<Error> damage = machine.damage();
    if (!damage) watched.report_at.reset();
    if (!damage || now < watched.report_at.value_or(now)) continue;
    if (!watched.report_at)
      context_.env.log().error("raft", "a replica is damaged; the group will replace it if it has another one",
                               Field("group", id), Field("why", *damage));
    watched.report_at = now + kDamageReportPeriod;
    have_replaced(*group, now);
  }
}

void StateKeeper::have_replaced(Group& group, Instant now) {
  raft::Raft& raft = group.raft();
  if (!raft.is_leader()) {
    const net::ReplicaId self{group.id(), group.base().self.generation};
    if (raft.leader()) tasks_.spawn(report(raft.leader()->node, self));
    return;
  }
  std::vector<raft::Replica> others = raft.configuration().members();
  std::erase_if(others, [&](const raft::Replica& member) {
    return member == group.base().self || !is_alive(member, now - kReplicatedWithin) ||
           raft.match_of(member) < raft.commit();
  });
  if (others.empty()) return;
  const raft::Replica& other = others[context_.env.random().below(others.size())];
  // A learner gets its vote from the group's manager.
  if (!raft.configuration().is_voter(other)) return group.note_lost(group.base().self);
  (void)raft.transfer_to(other, now).ok();
  context_.schedule(group);
}

Task<void> StateKeeper::report(NodeId leader, net::ReplicaId replica) {
  (void)(co_await transport_.call<net::ReportDamagedReplica>(leader, replica, kDamageReportPeriod)).ok();
}

// Removing a voter needs all the others, and its replacement needs an intact leader.
void StateKeeper::on_damage(const NodeId& node, const net::ReplicaId& replica) {
  const std::shared_ptr<Group> group = replicas_.find(replica.group);
  if (!group || !group->raft().is_leader() || group->machine().damage()) return;
  const raft::Configuration& configuration = group->raft().configuration();
  auto is_member = [&configuration](const raft::Replica& lost) { return configuration.contains(lost); };
  if (std::ranges::any_of(group->lost_members, is_member)) return;
  const raft::Replica damaged{node, replica.generation};
  auto alive = [this](const raft::Replica& voter) { return is_alive(voter, context_.env.now() - kReplicatedWithin); };
  if (configuration.contains(damaged) && std::ranges::all_of(configuration.voters, alive)) group->note_lost(damaged);
}

}  // namespace vnetfs::dht::groups
