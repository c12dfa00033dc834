// Moves the replicas of the groups that this node leads to the nodes that should hold them. It needs no view of the
// whole cluster, only the owners of a group and their availability.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <vector>

#include "base/metrics.h"
#include "base/token_bucket.h"
#include "dht/groups/host.h"
#include "dht/groups/plan.h"

namespace vnetfs::dht::groups {

class PlacementView {
 public:
  virtual ~PlacementView() = default;
  // The nodes that should hold the group, best first; at most `count`. They are available or temporarily unavailable.
  virtual std::vector<NodeId> owners(GroupId group, std::size_t count) const = 0;
  virtual net::FailureDomains domains(const NodeId& node) const { return net::domains_of(node, {}); }
  virtual NodeAvailability state(const NodeId& node) const = 0;
  // How many nodes should hold each group. It may change at any time.
  virtual std::size_t replicas() const = 0;
  // Such a node keeps its replicas, but leads only groups that no other voter can lead.
  virtual bool in_maintenance(const NodeId&) const { return false; }
  // Grows when a member changes.
  virtual std::uint64_t changes() const { return 0; }
};

struct GroupManagerOptions {
  Duration period = milliseconds(300);
  std::size_t changes_at_once = 8;
  double changes_per_second = 50;
  // A learner may become a voter if it is at most this many entries behind.
  std::uint64_t lag_max = 64;
  // If set, it is called before this node transfers a leadership.
  std::function<Task<Status>(GroupId, Instant deadline)> before_transfer;
  // If set, it returns the nodes that are alive, but have no link to this one. They cannot use the groups that this
  // node leads, so it transfers these to voters without that problem.
  std::function<std::vector<NodeId>()> cut_off;
};

class GroupManager {
 public:
  GroupManager(Env& env, Host& host, const PlacementView& placement, GroupManagerOptions options)
      : env_(env), host_(host), placement_(placement), options_(std::move(options)) {}

  void start() { tasks_.spawn(run()); }
  Task<void> stop() { return tasks_.stop(); }

 private:
  Task<void> run();
  bool is_idle();
  void check_placement(const GroupView& view);
  void check_leaderless(const GroupView& view);
  Step next(const GroupView& view) const;
  Step transfer_to_any(const std::vector<NodeId>& nodes) const;
  // Returns false if there are too many changes at the moment; the group is then tried again later.
  bool try_begin(GroupId group, Step step);
  void begin_waiting();
  Task<void> carry_out(GroupId group, Step step);
  Task<Status> begin(GroupId group, Step step);
  void balance();

  Env& env_;
  Host& host_;
  const PlacementView& placement_;
  const GroupManagerOptions options_;
  TokenBucket change_rate_{env_, options_.changes_per_second, static_cast<double>(options_.changes_at_once)};
  std::set<GroupId> busy_;
  std::vector<GroupId> waiting_;            // groups to try again; the next one is at the end
  std::map<GroupId, Instant> alone_since_;  // replicas without a leader: since when, or when they last asked
  std::vector<NodeId> cut_off_;             // as of this round
  std::size_t misplaced_ = 0;
  std::uint64_t placement_changes_ = 0;
  Instant looked_at_{}, next_balance_{};
  Counter& changes_ = env_.metrics().counter("vortex_raft_membership_changes_total",
                                             "Completed membership changes of groups that this node leads");
  Counter& failures_ =
      env_.metrics().counter("vortex_raft_membership_changes_failed_total", "Membership changes that were given up");
  Counter& transfers_ =
      env_.metrics().counter("vortex_raft_leadership_transfers_total", "Leaderships transferred to balance the load");
  Gauge& misplaced_gauge_ = env_.metrics().gauge("vortex_raft_groups_misplaced",
                                                 "Groups led by this node whose replicas are not on the wanted nodes");
  TaskGroup tasks_{env_.loop()};
};

}  // namespace vnetfs::dht::groups
