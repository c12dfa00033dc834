// Ends the sessions of clients that do not renew them any more. Each node watches the records of its replicas, and
// ends sessions in the partitions that it leads.
#pragma once

#include <functional>
#include <map>

#include "base/task_group.h"
#include "node/server/scan/led_records.h"
#include "node/server/sessions/session_registry.h"

namespace vnetfs::node {

class SessionWatch {
 public:
  // The arguments must outlive it. `partitions`: the number of partitions of the cluster.
  SessionWatch(Env& env, const LedRecords& records, std::function<std::uint32_t()> partitions,
               SessionRegistry& sessions);
  void start() { tasks_.spawn(run()); }
  Task<void> stop() { return tasks_.stop(); }

 private:
  struct Seen {
    dht::Version version = 0;
    Duration unchanged{0};  // for at least this long
  };
  Task<void> run();
  Task<void> check_sessions();

  Env& env_;
  const LedRecords& records_;
  const std::function<std::uint32_t()> partitions_;
  SessionRegistry& sessions_;
  Instant checked_{};
  std::map<Id, Seen> seen_;  // by session id
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
