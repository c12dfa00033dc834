// What a Raft replica is created with.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "base/time.h"
#include "dht/raft/configuration.h"
#include "dht/raft/log.h"
#include "dht/raft/types.h"

namespace vnetfs::dht::raft {

// The clocks of two machines may run at rates that differ by this factor, so a leader relies on a promise for a shorter
// time than the other node keeps it.
inline constexpr double kClockRateRatio = 1.25;

struct Options {
  GroupId group = 0;
  std::uint32_t group_epoch = 0;
  Replica self;
  std::uint64_t boot_epoch = 0;
  // A follower starts an election after this time, plus a random part of the spread, without contact to the leader.
  Duration election_timeout = seconds(1);
  Duration election_spread = seconds(1);
  // How long the acknowledgement of a heartbeat is binding; below election_timeout.
  Duration lease = milliseconds(900);
  // The message that a leader has stepped down may be lost. So a follower asks whether it still leads when it has had
  // no append for this time and no confirmation for half of it, or up to a quarter of it later.
  Duration leader_check = seconds(3);
  // When the node last confirmed that it leads all replicas here that follow it, in their present terms.
  std::function<Instant(const NodeId&)> leader_confirmed = [](const NodeId&) { return Instant(); };
  // No vote before this time: the node may have made promises before a restart.
  Instant votes_from{};
  std::size_t append_bytes_max = 256 * 1024;
  std::size_t in_flight_max = 64;
  // While much waits to be sent to a node, its replica gets one small append at a time.
  std::function<bool(const NodeId&)> backlogged = [](const NodeId&) { return false; };
  // Such a node leads only if the group cannot do without it. Safety does not depend on the answers.
  std::function<bool(const NodeId&)> impaired = [](const NodeId&) { return false; };
  // Limit for uncommitted entries; beyond it propose() returns `busy`.
  std::size_t uncommitted_bytes_max = 16 * 1024 * 1024;

  std::size_t window_of(const Replica& member) const { return backlogged(member.node) ? 1 : in_flight_max; }
  std::size_t append_bytes_for(const Replica& member) const {
    return append_bytes_max / (backlogged(member.node) ? 8 : 1);
  }
};

// The state read from disk.
struct Restored {
  HardState hard_state;
  Log log;
  Configuration configuration;  // as of the log's base
  Index commit = 0;             // at least the log's base
};

}  // namespace vnetfs::dht::raft
