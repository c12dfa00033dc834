// Composes the parts of `vortex recover` on a node, and serves their messages. See docs/design/recovery.md.
#pragma once

#include "node/managers/recovery/recovery_check.h"
#include "node/managers/recovery/recovery_watch.h"
#include "node/server/service/files_stack.h"

namespace vnetfs::node {

class Recovery {
 public:
  // The references must outlive it. Registers message handlers, so the dispatcher must not be in use yet.
  Recovery(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, Metadata& metadata,
           AccessRegistryAdapter& keys, FilesStack& files, Placement& placement, RepairPort& copies,
           const NoteRecovery& note);

  // Called when this node learns that the records were checked after a recovery. May be empty.
  std::function<void()> on_checked;

  // Call it when the node takes part in its cluster. Partitions can be recovered before that.
  void start(JobScheduler& jobs);
  // Stops in two steps, like the metadata: retire() ends the work on records, and stop() what leaders need to serve.
  Task<void> retire();
  Task<void> stop() { return watch_.stop(); }

 private:
  dht::groups::GroupRecovery& groups_;
  RecoveryWatch watch_;
  Surveyor surveyor_;
  RecoveryCoordinator coordinator_;
  ShardFinder shards_;
  ReferenceRestorer references_;
  RecoveryCheck check_;
  TaskGroup releases_;
};

}  // namespace vnetfs::node
