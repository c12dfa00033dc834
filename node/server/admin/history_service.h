// Records the activity of this node for the last hour and day, in memory.
#pragma once

#include <functional>

#include "base/env.h"
#include "base/task_group.h"
#include "node/server/admin/history.h"
#include "node/server/admin/status_service.h"

namespace vnetfs::node {

class HistoryService {
 public:
  struct Sources {
    std::function<net::NodeReport()> node;
    std::function<std::uint64_t()> chunks_under;  // in the partitions that this node leads
  };
  // The arguments must outlive it.
  HistoryService(Env& env, StatusService& status, Sources sources);
  void start() { tasks_.spawn(run()); }
  Task<void> stop() { return tasks_.stop(); }

 private:
  Task<void> run();
  // The activity since the previous call, and the present state.
  net::HistorySample measure();

  Env& env_;
  const Sources sources_;
  net::HistorySample counted_;  // the counters at the previous measurement
  History hour_, day_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
