// Terms and limits of cluster membership. The structures that are sent are defined in net/messages/members.h.
#pragma once

#include <array>
#include <string_view>

#include "base/time.h"
#include "net/messages/members.h"

namespace vnetfs::dht {

using net::FailureDomains;
using net::Health;
using net::Member;
using net::NodeLocation;
using net::Topology;
using MembershipState = net::MembershipState;

inline std::string_view to_string(Health health) {
  return std::array{"alive", "suspect", "dead"}.at(static_cast<std::size_t>(health));
}

inline std::string_view to_string(MembershipState state) {
  return std::array{"joining", "active", "draining", "left", "evicted"}.at(static_cast<std::size_t>(state));
}

inline std::string_view to_string(Topology topology) { return topology == Topology::ring ? "ring" : "all-to-all"; }

// Orders statements about a member's address and health; the higher one supersedes the lower.
struct HealthVersion {
  std::uint64_t boot_epoch = 0;
  std::uint32_t incarnation = 0;
  auto operator<=>(const HealthVersion&) const = default;
};
inline HealthVersion health_version_of(const Member& member) {
  return HealthVersion{member.boot_epoch, member.incarnation};
}

// Is the node a member, so that others communicate with it?
constexpr bool is_member(MembershipState state) { return state < MembershipState::left; }
// May new data be placed on it?
constexpr bool takes_data(MembershipState state) { return state == MembershipState::active; }

inline constexpr Duration kHeartbeatInterval = milliseconds(300);
inline constexpr Duration kHeartbeatMin = milliseconds(20), kHeartbeatMax = seconds(10);
// Capacity of the directory; further ids are refused. Nodes that left remain listed, evicted ones forever.
inline constexpr std::size_t kMembersMax = 65'535;
inline constexpr std::size_t kHostNameMax = 255;

}  // namespace vnetfs::dht
