// The state of the heartbeat exchange with one other node.
#pragma once

#include <memory>
#include <vector>

#include "dht/heartbeat/congestion.h"
#include "dht/heartbeat/failure_detector.h"
#include "dht/heartbeat/gossip_cursor.h"
#include "dht/heartbeat/one_way_link.h"

namespace vnetfs::dht {

inline constexpr std::size_t kHeartbeatLinksMax = 4096;
// Directories differ while gossip is under way. A difference that outlasts this time without any change is a gap.
inline constexpr Duration kQuietFor = seconds(2);

// A heartbeat that waits for its response.
class FailureDetector::HeartbeatCall final : public net::TypedCall<net::Heartbeat> {
 public:
  HeartbeatCall(FailureDetector& owner, Link& link) : owner_(owner), link_(link) {}
  void done(Result<net::Reply<net::Heartbeat>> result) override { owner_.answered(*this, std::move(result)); }

  Link& link() { return link_; }
  std::uint64_t boot_epoch = 0;  // of the peer, on this connection
  Instant sent;

 private:
  FailureDetector& owner_;
  Link& link_;
};

struct FailureDetector::Link {
  Link(const NodeId& node, Instant now) : id(node), monitor(now), last_exchange(now) {}

  // Does this node send heartbeats of its own accord?
  bool active() const { return watched || random; }
  // True for exactly one of the two nodes, and for each node on about half of its links.
  bool calls_first(const NodeId& self) const {
    return (self < id) != (((self.bytes.back() ^ id.bytes.back()) & 1) != 0);
  }

  const NodeId id;
  bool watched = false;  // selected by the topology, or a partner
  bool partner = false;
  bool nearest = false;  // next neighbour on the ring, on either side
  bool random = false;   // chosen at random to spread gossip; not watched
  bool connecting = false;
  MemberMonitor monitor;
  Congestion congestion;  // only of a distant node
  OneWayLink one_way;
  GossipCursor gossip;
  Instant next_beat;
  Instant last_beat;
  Instant last_exchange;  // when anything was received from it
  Instant connect_after;  // no new connection attempt before
  Instant differs_since;  // since when the directories differ without new changes; zero: they are equal
  std::size_t round = 0;  // number of the latest round of probes
  bool withheld = false;  // the suspicion was not gossiped, because this node was isolated
  // Others report this health for the peer's current incarnation, but this node hears from it: the peer is told, so
  // that it can refute the report.
  Health reported = Health::alive;
  HealthVersion reported_version;
  std::vector<std::unique_ptr<HeartbeatCall>> beats;  // at most kBeatsMax; completed ones are reused

  static constexpr std::size_t kBeatsMax = 4;
};

}  // namespace vnetfs::dht
