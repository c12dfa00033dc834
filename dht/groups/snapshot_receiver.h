// Receives snapshots from the leaders of the groups, and installs them.
#pragma once

#include <cstddef>
#include <memory>

#include "base/task_group.h"
#include "dht/groups/base_writer.h"
#include "dht/groups/instances.h"
#include "net/dispatcher.h"
#include "net/messages/raft.h"

namespace vnetfs::dht::groups {

// A snapshot is read into a successor of the replica's state machine, which it replaces when it is durable. Until then
// the replica works with its old state. A group receives one snapshot at a time (Group::installing), and a node at most
// kSnapshotsInMax.
class SnapshotReceiver {
 public:
  SnapshotReceiver(GroupContext& context, RaftTransport& transport, Instances& instances, BaseWriter& bases)
      : context_(context), transport_(transport), instances_(instances), bases_(bases) {}

  // Begins to fetch the snapshot if the replica needs it.
  Result<net::OfferSnapshotResponse> on_offer(const NodeId& from, net::OfferSnapshotRequest request);
  Task<void> stop() { return tasks_.stop(); }

 private:
  Task<void> fetch_and_install(std::shared_ptr<Group> group, NodeId from, net::OfferSnapshotRequest offer);
  Task<Status> fetch(std::shared_ptr<Group> group, NodeId from, const net::OfferSnapshotRequest& offer,
                     StateMachine& machine);
  Task<Status> install(std::shared_ptr<Group> group, const NodeId& from, const net::OfferSnapshotRequest& offer,
                       std::shared_ptr<Instance> instance);

  GroupContext& context_;
  RaftTransport& transport_;
  Instances& instances_;
  BaseWriter& bases_;
  std::size_t receiving_ = 0;
  TaskGroup tasks_{context_.env.loop()};
};

}  // namespace vnetfs::dht::groups
