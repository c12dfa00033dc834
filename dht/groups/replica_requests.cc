#include "dht/groups/replica_requests.h"

#include <algorithm>
#include <utility>

#include "net/channel.h"

namespace vnetfs::dht::groups {

Task<Result<net::CreateReplicaResponse>> ReplicaRequests::create(net::CreateReplicaRequest request) {
  CO_ASSIGN_OR_RETURN(auto configuration, raft::decode_configuration(request.configuration));
  if (request.group_epoch < context_.recoveries.epoch_of(request.group))
    co_return Error(Code::superseded, "the group has been recovered without this leader");
  if (!scheduler_.started() || !reserve(request.group))
    co_return Error(Code::busy, "another replica is being created").with_retry_after(net::kBusyRetryMs);
  auto generation = co_await find_or_create(request, configuration);
  release(request.group);
  if (!generation.ok()) co_return std::move(generation).error();
  co_return net::CreateReplicaResponse{.generation = *generation};
}

Task<Result<std::uint64_t>> ReplicaRequests::find_or_create(const net::CreateReplicaRequest& request,
                                                            const raft::Configuration& configuration) {
  CO_RETURN_IF_ERROR(co_await remove_previous(request, configuration));
  // This node may be a member of the group already.
  if (auto group = replicas_.find(request.group)) co_return group->base().self.generation;
  co_return co_await replicas_.create_empty(request.group, request.group_epoch);
}

// Deletes this node's previous replica, but only if the group has certainly removed it.
Task<Status> ReplicaRequests::remove_previous(const net::CreateReplicaRequest& request,
                                              const raft::Configuration& configuration) {
  if (const DamagedReplica* damaged = damaged_.find(request.group)) {
    if (configuration.contains(damaged->self))
      co_return Error(Code::superseded, "the group still has a damaged replica of this node as a member");
    co_return co_await damaged_.remove(request.group);
  }
  auto group = replicas_.find(request.group);
  if (!group || configuration.contains(group->base().self)) co_return Status();
  const raft::Raft& raft = group->raft();
  bool empty = raft.configuration().voters.empty() && raft.log().last_index() == 0;
  // The indices of a later epoch are higher.
  if (!empty && request.index <= raft.configuration_index())
    co_return Error(Code::superseded, "the replica on this node has a newer configuration");
  group.reset();
  co_return co_await replicas_.remove(request.group);
}

Task<Status> ReplicaRequests::remove(net::RemoveReplicaRequest request) {
  const GroupId id = request.replica.group;
  CO_ASSIGN_OR_RETURN(auto configuration, raft::decode_configuration(request.configuration));
  if (!scheduler_.started() || request.group_epoch < context_.recoveries.epoch_of(id)) co_return Status();
  if (creating_.contains(id)) co_return Error(Code::busy);
  if (const DamagedReplica* damaged = damaged_.find(id)) {
    if (is_unneeded(*damaged, request, configuration)) CO_RETURN_IF_ERROR(co_await damaged_.remove(id));
    co_return Status();
  }
  auto group = replicas_.find(id);
  if (!group || group->base().self.generation != request.replica.generation ||
      group->base().group_epoch > request.group_epoch)
    co_return Status();
  const raft::Raft& raft = group->raft();
  bool counted_on = raft.configuration().contains(group->base().self);
  // A removed replica may have started elections in later terms, so for a replica that considers itself a member only
  // the index of the configuration counts. A replica that is just being added may not know its own configuration yet; a
  // request from an earlier leader, which does not know it either, must be rejected.
  bool newer = request.index > raft.configuration_index();
  if (!counted_on) newer = request.index >= raft.configuration_index() && request.term >= raft.term();
  if (configuration.contains(group->base().self) || !newer)
    co_return Error(Code::superseded, "the replica on this node has a newer configuration");
  group.reset();
  co_return co_await replicas_.remove(id);
}

bool ReplicaRequests::is_unneeded(const DamagedReplica& damaged, const net::RemoveReplicaRequest& request,
                                  const raft::Configuration& configuration) const {
  const bool unnamed = damaged.self.generation == 0;
  if (damaged.self.generation != request.replica.generation) return false;
  if (!unnamed && damaged.group_epoch > request.group_epoch) return false;
  if (configuration.contains(damaged.self)) return false;
  if (!unnamed) return true;
  // If the damaged replica's generation is unknown, the group must not have any replica on this node.
  const std::vector<raft::Replica> members = configuration.members();
  return std::ranges::count(members, context_.options.self, &raft::Replica::node) == 0;
}

}  // namespace vnetfs::dht::groups
