// Checks a few members, answers their checks, and declares a member impaired when both of its observers find that it
// fails. See docs/design/impaired-nodes.md.
#pragma once

#include <list>
#include <map>

#include "dht/cluster/membership.h"
#include "net/messages/problem.h"
#include "node/server/checks/observers.h"
#include "node/server/checks/peer_record.h"
#include "node/server/checks/resource_meter.h"
#include "node/server/checks/verdicts.h"
#include "node/server/disks/disk_probe.h"

namespace vnetfs::node {

class PeerChecks {
 public:
  // Registers its messages; the dispatcher must not be in use yet. The references must outlive it.
  PeerChecks(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, std::list<DiskProbe> disks,
             net::ReportProblems report);
  // Probes the disks and checks the peers until it is cancelled.
  Task<void> run();

 private:
  struct Peer {
    std::uint64_t boot_epoch = 0;
    PeerRecord record;
    std::vector<NodeId> failing;  // according to its latest response
    Instant called{};             // when it last checked this node, or returned an echo
    Instant declared{};           // when this node last declared it impaired
  };

  Result<net::Reply<net::CheckPeer>> serve(net::RequestContext& context, net::CheckPeerRequest& request);
  net::CheckPeerResponse own_condition() const;
  void report_own_disks();
  void update_duties();
  Task<void> check(NodeId id, Peer& peer, Buffer payload);
  // Returns whether a member has failed that is not impaired yet.
  bool judge(Duration round);
  Task<void> declare(net::ImpairedMember member);

  Env& env_;
  dht::Membership& membership_;
  dht::MemberDirectory& directory_ = membership_.directory();
  std::list<DiskProbe> disks_;
  ResourceMeter resources_{env_};
  const net::ReportProblems report_;
  Verdicts verdicts_{env_, directory_};
  CheckDuties duties_;
  std::uint64_t duties_as_of_ = 0;  // changes of the directory
  std::map<NodeId, Peer> peers_;    // changes only between rounds
  std::vector<NodeId> failing_;
  Buffer payload_;
  Instant delayed_until_{}, disks_worked_{};
  TaskGroup tasks_{env_.loop()};
};

}  // namespace vnetfs::node
