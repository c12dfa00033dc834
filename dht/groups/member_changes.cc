#include "dht/groups/member_changes.h"

#include <algorithm>
#include <utility>

#include "dht/groups/group.h"
#include "net/messages/raft.h"

namespace vnetfs::dht::groups {

Task<Status> MemberChanges::commit(GroupId id, raft::Configuration target, Instant deadline) {
  auto group = context_.find(id);
  if (!group) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(Index index, group->raft().propose_configuration(target));
  raft::Term term = group->raft().term();
  context_.schedule(*group);
  group.reset();
  while (true) {
    CO_RETURN_IF_ERROR(co_await sleep_for(context_.env, kStatePollPeriod));
    group = context_.find(id);
    if (!group) co_return Error(Code::outcome_unknown, "the replica was removed");
    const raft::Raft& raft = group->raft();
    bool complete =
        raft.commit() >= index && !raft.configuration().joint() && raft.configuration_index() <= raft.commit();
    if (complete)
      co_return raft.configuration() == target ? Status()
                                               : Status(Error(Code::superseded, "another change was committed first"));
    if (raft.term() != term) co_return Error(Code::outcome_unknown, "leadership was lost");
    if (context_.env.now() >= deadline) co_return Error(Code::outcome_unknown, "not committed in time");
  }
}

Task<Status> MemberChanges::add_learner(GroupId id, NodeId node, Instant deadline) {
  auto group = context_.find(id);
  if (!group) co_return Code::not_found;
  if (!group->raft().is_leader()) co_return Code::not_leader;
  raft::Configuration configuration = group->raft().configuration();
  if (configuration.joint() || group->raft().configuration_at(group->raft().commit()) != configuration)
    co_return Error(Code::busy, "another membership change is in progress");
  for (const raft::Replica& member : configuration.members())
    if (member.node == node) co_return Error(Code::exists, "the node is already a member of the group");
  net::CreateReplicaRequest request{.group = id, .group_epoch = group->base().group_epoch};
  // The configuration holds up to here. An earlier replica on the node may have a later one that was never committed.
  request.index = std::max(group->raft().configuration_index(), group->raft().commit());
  request.configuration = encode(configuration);
  raft::Term term = group->raft().term();
  group.reset();
  const Duration timeout = deadline - context_.env.now();
  CO_ASSIGN_OR_RETURN(auto reply, co_await transport_.call<net::CreateReplica>(node, request, timeout));
  group = context_.find(id);
  if (!group || !group->raft().is_leader() || group->raft().term() != term) co_return Code::not_leader;
  if (group->raft().configuration() != configuration) co_return Error(Code::busy, "the group has changed");
  configuration.learners.push_back({.node = node, .generation = reply.response.generation});
  std::sort(configuration.learners.begin(), configuration.learners.end());
  group.reset();
  co_return co_await commit(id, std::move(configuration), deadline);
}

Task<Status> MemberChanges::change(GroupId id, raft::Configuration target, Instant deadline) {
  auto group = context_.find(id);
  if (!group) co_return Code::not_found;
  const raft::Configuration& now = group->raft().configuration();
  for (const raft::Replica& member : target.members())
    if (!now.contains(member)) co_return Error(Code::invalid_argument, "new members must be added as learners");
  group.reset();
  co_return co_await commit(id, std::move(target), deadline);
}

}  // namespace vnetfs::dht::groups
