// Verifies the log, which otherwise only a start reads. By then it has the only copy of its changes on this node.
#pragma once

#include "base/event.h"
#include "dht/groups/replicas.h"

namespace vnetfs::dht::groups {

// Damage is repaired from memory: all replicas write checkpoints, after which they need none of the earlier records.
class LogScrub {
 public:
  LogScrub(GroupContext& context, const Replicas& replicas) : context_(context), replicas_(replicas) {}
  // Until it is cancelled.
  Task<void> run();

  // Has the next pass begin now.
  void request();
  bool active() const { return requested_ || running_; }
  // Since the last request.
  bool found_damage() const { return found_damage_; }

 private:
  Task<Status> pass();
  // Has the replicas write checkpoints that still need records before this position. Returns whether there are any.
  bool checkpoint_before(wal::Lsn position);

  GroupContext& context_;
  const Replicas& replicas_;
  wal::Lsn needed_from_;  // damage before it has been repaired
  bool requested_ = false, running_ = false, found_damage_ = false;
  Event request_{context_.env.loop()};
};

}  // namespace vnetfs::dht::groups
