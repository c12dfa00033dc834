// The failure detector: exchanges heartbeats, suspects silent members, has them probed by others and spreads the result
// by gossip.
//
// Each node exchanges heartbeats with the members that the topology selects and with its partners, the nodes it shares
// Raft groups with. Heartbeats and their responses carry recent changes of the member directory, and grant the leases
// of Raft leaders. See docs/design/failure-detection.md.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "base/env.h"
#include "base/metrics.h"
#include "base/task_group.h"
#include "dht/heartbeat/directory_comparison.h"
#include "dht/heartbeat/heartbeat_piggyback.h"
#include "dht/heartbeat/isolation.h"
#include "dht/heartbeat/liveness_table.h"
#include "dht/heartbeat/member_monitor.h"
#include "dht/heartbeat/peer_selection.h"
#include "dht/members/member_directory.h"
#include "net/dispatcher.h"
#include "net/peers.h"

namespace vnetfs::dht {

// A node that acknowledges a heartbeat promises not to vote against the sender for this long.
inline constexpr Duration kLease = milliseconds(900);
static_assert(kLease >= 3 * kHeartbeatInterval, "a lost heartbeat does not end a lease");

struct FailureDetectorOptions {
  NodeId self;
  Duration interval = kHeartbeatInterval;
  Duration lease = kLease;
  Topology topology = Topology::all_to_all;
};

class FailureDetector final : private DirectoryComparison::Observer {
 public:
  // Registers its messages; the dispatcher must not be in use yet. All references must outlive this object. The
  // directory must contain this node before start().
  FailureDetector(Env& env, net::Peers& peers, net::Dispatcher& dispatcher, MemberDirectory& directory,
                  FailureDetectorOptions options);
  ~FailureDetector() override;
  FailureDetector(const FailureDetector&) = delete;
  FailureDetector& operator=(const FailureDetector&) = delete;

  void start();
  Task<void> stop();

  // --- for the host of the Raft groups ---
  // What Raft groups need to know about other nodes. The reference stays valid.
  const raft::NodeLiveness& liveness() const { return liveness_; }
  // The member is alive for others, but this node does not reach it.
  bool link_is_down(const NodeId& id) const;
  // Whether the member is far away, and messages have lately waited in the queue of a full link.
  bool link_is_congested(const NodeId& id) const;
  // Replaces the set of nodes that this node shares groups with. Partners exchange heartbeats in both directions, in
  // every topology.
  void set_partners(std::vector<NodeId> partners);
  // Adds the groups' data to heartbeats from now on; null ends it.
  void set_piggyback(HeartbeatPiggyback* piggyback) { piggyback_ = piggyback; }
  // Called as soon as a node's connection breaks or its boot epoch rises: leases from this node may be void.
  void on_lease_in_doubt(std::function<void(const NodeId&)> observer) { on_lease_in_doubt_ = std::move(observer); }

  // --- for the owner of the connections and settings ---
  // Call this from Peers::on_down.
  void connection_down(const NodeId& id);
  void set_topology(Topology topology);
  void set_interval(Duration interval);
  Topology topology() const { return selection_.topology(); }
  // The versions that this node's heartbeats state. The observer is called with a node that states higher ones.
  void set_versions(std::uint32_t settings, std::uint32_t key_epoch);
  void on_outdated(std::function<void(const NodeId&)> observer) { on_outdated_ = std::move(observer); }

  // Synchronizes both directories.
  Task<Status> compare_with(net::Target peer, Duration timeout) { return comparison_.run(std::move(peer), timeout); }

  // Number of nodes with which heartbeats are exchanged, or recently were.
  std::size_t links() const { return links_.size(); }
  std::size_t memory() const;

 private:
  class HeartbeatCall;
  struct Link;

  // failure_detector.cc: sending and receiving
  void tick();
  void arm(Instant at);
  Duration usual_period(const Link& link) const;
  Duration period_of(const Link& link) const;
  Instant due_at(const Link& link) const;
  Instant serve_link(Link& link, bool urgent_gossip, Instant now);
  void remove_idle(Instant now);
  Link& link_to(const NodeId& id);
  void beat(Link& link, Instant now);
  Task<void> connect_and_beat(NodeId id);
  void send(Link& link, net::Channel& channel);
  void answered(HeartbeatCall& beat, Result<net::Reply<net::Heartbeat>> result);
  Result<net::HeartbeatResponse> serve(net::RequestContext& context, net::HeartbeatRequest& request);
  net::GossipMessage message_for(Link& link);
  void take_message(Link& link, net::GossipMessage& message);
  bool note_heard(Link& link, std::uint64_t boot_epoch, Instant now);
  bool contradicted(const Member& reported);

  // failure_detector_verdicts.cc: suspicion and confirmation
  void check_member(Link& link, Instant now);
  void request_probes(Link& link);
  Task<void> request_probe(NodeId helper, NodeId about, std::size_t round, Duration timeout);
  Task<Result<net::Reply<net::Probe>>> probe(net::RequestContext context, net::ProbeRequest request);
  void report_health(const NodeId& id, Health health);
  void declare_dead(Link& link, Instant now);
  void refute() override;
  void retry_dead(Instant now);
  MonitorTimes times_of(const Link& link) const;

  // failure_detector_directory.cc: reactions to changes of the member directory
  void changed(const Member& now, const MemberChange& change);
  void choose_soon();
  void choose_links(Instant now);
  void notice_difference(Link& link, const net::GossipMessage& message, Instant now);
  void correct_reports(const NodeId& from, std::vector<Member>& reports) override;
  void peer_answered(const NodeId& peer) override;
  void comparison_complete() override;
  void peer_compares(const NodeId& peer) override;
  void comparison_ended(const NodeId& peer) override;

  Env& env_;
  net::Peers& peers_;
  MemberDirectory& directory_;
  FailureDetectorOptions options_;
  LivenessTable liveness_;
  HeartbeatPiggyback* piggyback_ = nullptr;
  std::function<void(const NodeId&)> on_lease_in_doubt_, on_outdated_;
  std::uint32_t settings_version_ = 0, key_epoch_ = 0;

  std::map<NodeId, std::unique_ptr<Link>> links_;
  // The watched and random ones of links_, in the same order.
  std::vector<Link*> active_;
  PeerSelection selection_;
  Isolation isolation_;
  DirectoryComparison comparison_;
  bool refute_ = false;         // this node is suspected or declared dead
  bool urgent_gossip_ = false;  // changes are waiting that must not be delayed until the next heartbeat
  Instant last_change_;         // of the directory
  Instant last_verdict_;        // of any member's health or membership state
  Duration round_trip_{0};      // smoothed, over all links
  std::uint64_t observer_ = 0;
  TimerId timer_ = kNoTimer;
  Instant timer_at_;
  Instant next_retry_;
  bool stopped_ = true;

  Counter &beats_, &suspicions_, &declared_dead_, &refutations_, &late_;
  TaskGroup tasks_;
};

}  // namespace vnetfs::dht
