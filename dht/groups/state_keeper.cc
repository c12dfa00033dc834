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
// A repair that has failed is repeated after a growing pause, and takes at most one part in so many of the time.
constexpr Duration kRepairPauseStep = seconds(1), kRepairPauseMax = seconds(30);
constexpr int kRepairOneIn = 20;
}  // namespace

void StateKeeper::prepare(Group& group) {
  const raft::Raft& raft = group.raft();
  const Index first = raft.applied_index() + 1;
  const Index last = std::min<Index>(raft.log().last_index(), first + kPreparedCommandsMax - 1);
  std::vector<raft::Content> commands{raft.log().at(first).data};
  // What did not stay in the cache, such as a large value, would otherwise be read again at each miss.
  for (Index index = std::max(first, group.prefetched) + 1; index <= last; ++index)
    if (raft.log().at(index).kind == raft::EntryKind::command) commands.push_back(raft.log().at(index).data);
  group.prefetched = std::max(group.prefetched, last);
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
  std::erase_if(watched_, [this](const auto& entry) {
    return !entry.second.repairing && !replicas_.all().contains(entry.first);
  });
  const bool eager = context_.activity.quiet() || context_.short_of_disk;
  for (const auto& [id, group] : replicas_.all()) {
    Watched& watched = watched_[id];
    StateMachine& machine = group->machine();
    machine.maintain(members_have(*group, watched, now), eager);
    if (!group->checkpointing && machine.wants_checkpoint()) context_.schedule(*group);
    const std::optional<Error> damage = machine.damage();
    if (!damage) {
      watched.report_at.reset();
      watched.failed_repairs = 0;
      continue;
    }
    if (watched.failed_repairs == 0 || now >= watched.repair_at) start_repair(*group);
    if (now < watched.report_at.value_or(now)) continue;
    if (!watched.report_at)
      context_.env.log().error("raft", "a replica is damaged; trying to repair it", Field("group", id),
                               Field("why", *damage));
    watched.report_at = now + kDamageReportPeriod;
    if (group->raft().is_leader() || watched.failed_repairs > 0) have_replaced(*group, now);
  }
}

void StateKeeper::start_repair(const Group& group) {
  if (std::exchange(watched_[group.id()].repairing, true)) return;
  std::vector<NodeId> nodes;
  for (const raft::Replica& member : group.raft().configuration().members())
    if (member != group.base().self && is_alive(member, context_.env.now() - kReplicatedWithin))
      nodes.insert(nodes.begin() + std::ptrdiff_t(context_.env.random().below(nodes.size() + 1)), member.node);
  RemoteReplicas others(transport_, group.id(), group.base().group_epoch, std::move(nodes));
  tasks_.spawn(repair(group.id(), group.instance(), std::move(others)));
}

Task<void> StateKeeper::repair(GroupId id, std::shared_ptr<Instance> instance, RemoteReplicas others) {
  const Instant begun = context_.env.now();
  const bool was_damaged = instance->machine->damage().has_value();
  const Status repaired = co_await instance->machine->repair(others);
  const Instant now = context_.env.now();
  Watched& watched = watched_[id];
  watched.repairing = false;
  const std::shared_ptr<Group> group = replicas_.find(id);
  if (!group || group->instance() != instance || repaired.is(Code::cancelled)) co_return;
  if (repaired.ok()) {
    watched.verified_until = now + 3 * kDamageReportPeriod;
    if (was_damaged) context_.env.log().info("raft", "a damaged replica is intact again", Field("group", id));
    co_return;
  }
  if (++watched.failed_repairs == 1)
    context_.env.log().warn("raft", "cannot repair a replica yet; if no other one is intact, run 'vortex recover'",
                            Field("group", id), Field("why", repaired.error()));
  const Duration pause = std::min<Duration>(watched.failed_repairs * kRepairPauseStep, kRepairPauseMax);
  watched.repair_at = now + std::max(pause, kRepairOneIn * (now - begun));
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
  if (!raft.configuration().is_voter(other)) return tasks_.spawn(make_way_for(other.node, group.shared_from_this()));
  (void)raft.transfer_to(other, now).ok();
  context_.schedule(group);
}

// The group's manager gives the learner the vote, and deletes this replica. So the learner must be intact.
Task<void> StateKeeper::make_way_for(NodeId learner, std::shared_ptr<Group> group) {
  if (watched_[group->id()].failed_repairs == 0) co_return;
  const net::ReadReplicaRequest request{.group = group->id(), .group_epoch = group->base().group_epoch};
  const auto verified = co_await transport_.call<net::ReadReplica>(learner, request, kDamageReportPeriod);
  if (verified.ok() && !group->gone && group->raft().is_leader() && group->machine().damage())
    group->note_lost(group->base().self);
}

bool StateKeeper::verify(GroupId id) {
  const std::shared_ptr<Group> group = replicas_.find(id);
  if (!group || group->machine().damage()) return false;
  if (context_.env.now() < watched_[id].verified_until) return true;
  start_repair(*group);
  return false;
}

Task<void> StateKeeper::report(NodeId leader, net::ReplicaId replica) {
  (void)(co_await transport_.call<net::ReportDamagedReplica>(leader, replica, kDamageReportPeriod)).ok();
}

// Removing a voter needs all the others, and its replacement needs an intact leader. The leader verifies its own state
// first, since the damaged replica may have the only intact copy of some records.
void StateKeeper::on_damage(const NodeId& node, const net::ReplicaId& replica) {
  const std::shared_ptr<Group> group = replicas_.find(replica.group);
  if (!group || !group->raft().is_leader() || group->machine().damage()) return;
  const raft::Configuration& configuration = group->raft().configuration();
  auto is_member = [&configuration](const raft::Replica& lost) { return configuration.contains(lost); };
  if (std::ranges::any_of(group->lost_members, is_member)) return;
  const raft::Replica damaged{node, replica.generation};
  auto alive = [this](const raft::Replica& voter) { return is_alive(voter, context_.env.now() - kReplicatedWithin); };
  if (!configuration.contains(damaged) || !std::ranges::all_of(configuration.voters, alive)) return;
  if (verify(replica.group)) group->note_lost(damaged);
}

}  // namespace vnetfs::dht::groups
