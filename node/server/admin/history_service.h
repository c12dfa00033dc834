// Records the activity of this node for the last hour and day, in memory, and reports it with that of the others.
#pragma once

#include <functional>

#include "base/env.h"
#include "base/task_group.h"
#include "dht/cluster/membership.h"
#include "net/dispatcher.h"
#include "net/messages/admin.h"
#include "node/server/admin/history.h"

namespace vnetfs::node {

class HistoryService {
 public:
  struct Sources {
    std::function<net::NodeReport()> node;
    std::function<std::uint64_t()> chunks_under;  // in the partitions that this node leads
  };
  // The arguments must outlive it. Registers a message handler, so the dispatcher must not be in use yet.
  HistoryService(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, Sources sources);
  void start() { tasks_.spawn(run()); }
  Task<void> stop() { return tasks_.stop(); }

 private:
  Task<void> run();
  // The activity since the previous call, and the present state.
  net::HistorySample measure();
  Task<Result<net::ReportHistoryResponse>> report(net::RequestContext context, net::ReportHistoryRequest request);

  Env& env_;
  dht::Membership& membership_;
  const Sources sources_;
  net::HistorySample counted_;  // the counters at the previous measurement
  History hour_, day_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
