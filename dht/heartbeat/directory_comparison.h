// Synchronizes the member directories of two nodes, bucket by bucket, for what gossip has missed.
#pragma once

#include <vector>

#include "base/env.h"
#include "base/metrics.h"
#include "base/task_group.h"
#include "dht/heartbeat/isolation.h"
#include "dht/members/member_directory.h"
#include "net/dispatcher.h"
#include "net/peers.h"

namespace vnetfs::dht {

class DirectoryComparison {
 public:
  // The failure detector's part.
  class Observer {
   public:
    virtual ~Observer() = default;
    // Corrects what a member reports before it is merged.
    virtual void correct_reports(const NodeId& from, std::vector<Member>& reports) = 0;
    // Reports were merged: refutes one that this node is suspected or dead, if there is one.
    virtual void refute() = 0;
    // This node asked the peer and got a part of its directory, or all of it.
    virtual void peer_answered(const NodeId& peer) = 0;
    virtual void comparison_complete() = 0;
    // The peer asks: after the comparison, it only lacks changes from now on.
    virtual void peer_compares(const NodeId& peer) = 0;
    // A comparison that began with start() has ended, successfully or not.
    virtual void comparison_ended(const NodeId& peer) = 0;
  };

  DirectoryComparison(Env& env, net::Peers& peers, MemberDirectory& directory, Isolation& isolation, const NodeId& self,
                      Observer& observer);
  Task<void> stop() { return tasks_.stop(); }

  // True if no comparison is running, and the last one was long enough ago.
  bool may_start(Instant now) const { return !running_ && now >= next_; }
  // Compares with this member in the background.
  void start(const NodeId& id);
  Task<Status> run(net::Target peer, Duration timeout);
  Result<net::CompareMembersResponse> serve(const NodeId& from, net::CompareMembersRequest& request);

 private:
  Task<void> run_later(NodeId id);
  void add_missing(const net::CompareMembersResponse& answer, std::size_t first, std::vector<Member>& reports) const;

  Env& env_;
  net::Peers& peers_;
  MemberDirectory& directory_;
  Isolation& isolation_;
  const NodeId self_;
  Observer& observer_;
  bool running_ = false;
  Instant next_;
  Counter& comparisons_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::dht
