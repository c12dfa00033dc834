// Creates directories of the cluster in the background, many with one request.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "base/event.h"
#include "base/task_group.h"
#include "tools/remote/local_tree.h"
#include "tools/remote/remote.h"

namespace vnetfs::remote {

// One request is in flight at a time, and takes what was added meanwhile. Call stop() before destruction.
class NewDirectories {
 public:
  explicit NewDirectories(Remote& to) : to_(to), changed_(to.env.loop()), sender_(to.env.loop()) {}

  // Parents must be added first. A directory may exist. Waits while many are queued, and returns an earlier error.
  Task<Status> add(std::string path, node::Attributes attributes);
  std::uint64_t added() const { return made_ + queue_.size(); }
  // Returns when the first `count` directories exist, or with the error that has ended the work.
  Task<Status> wait_for(std::uint64_t count);
  Task<void> stop() { return sender_.stop(); }

 private:
  Task<void> send_all();
  // Returns how many of the first directories in the queue it has created.
  Task<Result<std::size_t>> send_some();

  Remote& to_;
  std::deque<TreeDirectory> queue_;  // with those that are being sent
  std::uint64_t made_ = 0;
  Status status_;
  Event changed_;
  TaskGroup sender_;
};

}  // namespace vnetfs::remote
