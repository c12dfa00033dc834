// Records the activity of this node for the last hour and day, in memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>

#include "base/env.h"
#include "base/task_group.h"
#include "net/messages/status.h"
#include "node/server/admin/status_service.h"

namespace vnetfs::node {

// The latest samples of a node's activity, in intervals of one length. Pure: the caller passes the time.
class History {
 public:
  // Intervals begin at multiples of `step_s`, so that those of all nodes can be added.
  History(std::uint32_t step_s, std::size_t samples_max) : step_s_(step_s), samples_max_(samples_max) {}

  // Adds a measurement to the interval that contains its time. If the clock was set back, later samples are dropped.
  void record(net::HistorySample measured);
  net::HistoryReport report() const;

 private:
  const std::uint32_t step_s_;
  const std::size_t samples_max_;
  std::deque<net::HistorySample> samples_;  // in order of time
};

// Adds the report of another node. The sum keeps as many of the latest samples as the longer of the two.
void add_history(net::HistoryReport& sum, const net::HistoryReport& other);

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
