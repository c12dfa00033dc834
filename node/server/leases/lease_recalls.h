// Ends the write leases that requests on this member have met: recalls them, and revokes those that are not returned.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "base/event.h"
#include "base/metrics.h"
#include "base/task_group.h"
#include "node/server/namespace/lease_guard.h"
#include "node/server/sessions/session_registry.h"

namespace vnetfs::node {

class LeaseRecalls final : public LeaseGuard {
 public:
  // Passes a recall to the member that the lease names. It may get lost.
  using Notify = std::function<Task<void>(Id file, WriteLease lease)>;
  // The arguments must outlive it.
  LeaseRecalls(Env& env, dht::Records& records, Notify notify);
  Task<void> stop() { return tasks_.stop(); }

  void recall(const Id& file, const WriteLease& lease) override { (void)begin(file, lease); }
  Task<Status> await_end(Id file, WriteLease lease, Instant until) override;

 private:
  // Shared with the requests that wait for it.
  struct Recall {
    explicit Recall(Loop& loop) : changed(loop) {}
    std::optional<bool> ended;  // false: it is not known whether the lease has ended
    Event changed;
  };
  // Null if there are too many.
  std::shared_ptr<Recall> begin(const Id& file, const WriteLease& lease);
  Task<void> run(Id file, WriteLease lease, std::shared_ptr<Recall> recall);
  Task<Status> end(Id file, WriteLease lease);
  Task<Status> revoke(Id file, WriteLease lease, const char* why);

  Env& env_;
  dht::Records& records_;
  SessionRegistry sessions_;
  const Notify notify_;
  std::map<std::pair<Id, Id>, std::shared_ptr<Recall>> recalls_;  // by file and hold
  Counter &recalled_, &revoked_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
