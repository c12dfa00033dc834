// Learns of recoveries from other members, and keeps this node's leaders from serving requests while it may have missed
// one: after a start, after it was suspended, and after it has heard no other member for a while.
#pragma once

#include <optional>
#include <set>

#include "dht/cluster/membership.h"
#include "dht/groups/group_recovery.h"

namespace vnetfs::node {

// A node that was out of contact for this long asks for recoveries before it serves requests again.
inline constexpr Duration kOutOfContactFor = seconds(4);
// A recovery requires that the missing members have been dead for this long. So they notice their absence, and all
// leases that they have granted have ended.
inline constexpr Duration kDeadBeforeRecovery = seconds(6);
static_assert(kOutOfContactFor * dht::raft::kClockRateRatio < kDeadBeforeRecovery);

class RecoveryWatch {
 public:
  // The arguments must outlive it. No leader serves requests before start().
  RecoveryWatch(Env& env, dht::Membership& membership, dht::groups::GroupRecovery& groups);
  // Call it when the node takes part in its cluster.
  void start() { tasks_.spawn(run()); }
  Task<void> stop() { return tasks_.stop(); }

  net::ListRecoveriesResponse list(const net::ListRecoveriesRequest& request) const;

 private:
  // Asks until a member responds that is current itself, or all have responded, or the time is up.
  struct Round {
    std::set<NodeId> pending;
    Instant until;
    bool answered = false;
  };

  Task<void> run();
  // Notices that this node was suspended.
  void check_clock();
  // The members whose heartbeats arrive.
  std::set<NodeId> heard_members();
  void poll();
  void begin_round();
  void end_round();
  void ask(const NodeId& member);
  Task<void> compare_with(NodeId member);
  // Returns whether the member is current.
  Task<Result<bool>> fetch(NodeId member);
  Task<void> save();
  void publish();

  Env& env_;
  dht::Membership& membership_;
  dht::groups::GroupRecovery& groups_;
  bool awake_ = false;      // a round has ended since the start or the last suspension
  bool connected_ = false;  // the same, with a response, and other members were heard ever since
  Instant polled_{}, contact_{}, compared_{};
  std::uint64_t absences_ = 0;  // responses to requests from before an absence prove nothing
  std::optional<Round> round_;
  std::set<NodeId> heard_;  // those that were asked since they are heard
  std::set<NodeId> asking_;
  bool saving_ = false;
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
