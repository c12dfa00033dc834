// Group sync: one round of syncs serves all waiting callers.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "base/env.h"
#include "base/event.h"
#include "base/metrics.h"
#include "base/task_group.h"
#include "wal/value_store/segment.h"

namespace vnetfs::wal::values {

class Syncer {
 public:
  // `failed` is called after a failed sync. The process must end then.
  Syncer(Env& env, std::string directory, std::function<void(const Error&)> failed);

  // The segment was written or truncated.
  void written(std::shared_ptr<Segment> segment) {
    segment->dirty = true;
    dirty_.emplace(segment->number, std::move(segment));
  }
  // A file was created or deleted in the directory.
  void directory_changed() { directory_dirty_ = true; }

  // On success everything that was written before the call is durable.
  Task<Status> sync();
  bool clean() const { return dirty_.empty() && !directory_dirty_ && !running_; }
  std::uint64_t rounds() const { return completed_; }
  Task<void> stop() { return group_.stop(); }

 private:
  Task<void> rounds_while_wanted();
  Task<Status> round();
  Task<void> sync_one(std::shared_ptr<Segment> segment, Status& outcome);

  Env& env_;
  Histogram& sync_seconds_ = env_.metrics().histogram("vortex_value_store_sync_seconds", "Time to sync a segment");
  std::string directory_;
  std::function<void(const Error&)> failed_;
  std::map<std::uint32_t, std::shared_ptr<Segment>> dirty_;
  bool directory_dirty_ = false;
  bool running_ = false;
  std::uint64_t started_ = 0, completed_ = 0, wanted_ = 0;
  Status broken_;
  Event done_;
  TaskGroup group_;
};

}  // namespace vnetfs::wal::values
