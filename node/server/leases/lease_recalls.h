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
  // Passes a recall to the member that the lease names. It may get lost. True if the holder is listening there.
  using Notify = std::function<Task<bool>(FoundLease found)>;
  // The arguments must outlive it.
  LeaseRecalls(Env& env, dht::Records& records, Notify notify);
  Task<void> stop() { return tasks_.stop(); }

  void recall(const FoundLease& found) override { (void)begin(found); }
  Task<Status> await(FoundLease found, Instant until, LeaseWait wait) override;

 private:
  // Shared with the requests that wait for it.
  struct Recall {
    Recall(Loop& loop, const WriteLease& recalled) : lease(recalled), changed(loop) {}
    bool has_holder_of(const WriteLease& other) const {
      return lease.session == other.session && lease.member == other.member;
    }
    const WriteLease lease;
    // These two survive errors, or frequent short outages would prevent a revocation.
    Duration waited{0};  // only the time in which the holder could have stored its changes
    bool marked = false;
    Duration silent{0};         // the part of `waited` since the holder was last heard
    std::optional<bool> ended;  // false: it is not known whether the lease has ended
    Event changed;
  };
  // Null if there are too many.
  std::shared_ptr<Recall> begin(const FoundLease& found);
  Task<void> run(FoundLease found, std::shared_ptr<Recall> recall);
  Task<Status> end(FoundLease found, std::shared_ptr<Recall> recall);
  Task<void> notify(FoundLease found, std::shared_ptr<Recall> recall);
  // A holder of many leases is awaited only once.
  bool is_silent(const WriteLease& holder) const;
  void note_silence(Recall& recall, Duration round);
  Task<Status> revoke(FoundLease found, const char* why);

  Env& env_;
  dht::Records& records_;
  SessionRegistry sessions_;
  const Notify notify_;
  std::map<std::pair<dht::Key, Id>, std::shared_ptr<Recall>> recalls_;  // by record and hold
  Counter &recalled_, &revoked_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
