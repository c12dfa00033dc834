#include "dht/groups/removal_notices.h"

#include "net/channel.h"

namespace vnetfs::dht::groups {

void RemovalNotices::send(Group& group, const raft::Replica& removed) {
  if (!sending_.insert(std::make_pair(group.id(), removed)).second) return;
  // With the commit index, the notice also supersedes later configurations that were never committed.
  net::RemoveReplicaRequest request{.replica = {group.id(), removed.generation},
                                    .group_epoch = group.base().group_epoch,
                                    .term = group.raft().term(),
                                    .index = std::max(group.raft().configuration_index(), group.raft().commit()),
                                    .configuration = encode(group.raft().configuration())};
  tasks_.spawn(call(removed, std::move(request)));
}

Task<void> RemovalNotices::call(raft::Replica removed, net::RemoveReplicaRequest request) {
  // If this fails, the replica asks again.
  (void)co_await transport_.call<net::RemoveReplica>(removed.node, request, seconds(2));
  sending_.erase(std::make_pair(request.replica.group, removed));
}

void RemovalNotices::ask(GroupId id, const NodeId& node) {
  if (!scheduler_.started()) return;
  raft::Message message{.group = id};
  if (auto group = context_.find(id)) {
    message.group_epoch = group->base().group_epoch;
    message.from = group->base().self;
    message.term = group->raft().term();
  } else if (const DamagedReplica* damaged = damaged_.find(id)) {
    message.group_epoch = damaged->group_epoch;
    message.from = damaged->self;
    message.from.node = context_.options.self;
  } else {
    return;
  }
  message.to.node = node;
  message.boot_epoch = context_.options.boot_epoch;
  message.kind = raft::MessageKind::still_leading;
  context_.post(std::move(message));
  scheduler_.wake();
}

// The question is addressed to any replica of the group on this node, and therefore names no generation.
bool RemovalNotices::answer(const raft::Message& message) {
  if (message.to.generation != 0 || message.kind != raft::MessageKind::still_leading) return false;
  auto group = context_.find(message.group);
  const bool unnamed = message.from.generation == 0;
  if (group && (unnamed || group->base().group_epoch >= message.group_epoch)) group->dismiss_removed(message.from);
  return true;
}

}  // namespace vnetfs::dht::groups
