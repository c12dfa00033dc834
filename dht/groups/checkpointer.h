// Writes checkpoints of groups, so that their log can be truncated.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>

#include "base/task_group.h"
#include "dht/groups/base_writer.h"

namespace vnetfs::dht::groups {

// At most kCheckpointsAtOnce are written at a time, in the order of the requests. The checkpoint and the configuration
// in its base record are as of the same index.
class Checkpointer {
 public:
  Checkpointer(GroupContext& context, BaseWriter& bases) : context_(context), bases_(bases) {}

  // Only if no checkpoint of the group is pending (Group::checkpointing). The group is scheduled when it has ended.
  void request(Group& group);
  Task<void> stop() { return tasks_.stop(); }

 private:
  Task<void> work();
  Task<void> checkpoint(std::shared_ptr<Group> group);
  Task<Status> save(std::shared_ptr<Group> group, Base base, bool file_needed);

  GroupContext& context_;
  BaseWriter& bases_;
  std::deque<std::weak_ptr<Group>> waiting_;
  std::size_t running_ = 0;
  TaskGroup tasks_{context_.env.loop()};
};

}  // namespace vnetfs::dht::groups
