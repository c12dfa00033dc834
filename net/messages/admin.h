// Administration: join tokens, membership and clocks.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "net/messages/members.h"
#include "net/messages/message_row.h"
#include "net/messages/peer_checks.h"

namespace vnetfs::net {

// Returns the members, for placing and fetching chunks.
struct ListMembersRequest : Empty {};
struct ListMembersResponse {
  ClusterId cluster;
  ClusterSettings settings;
  std::vector<Member> members;
  std::vector<NodeId> lost;  // dead for so long that their data is replicated elsewhere
  bool paced = false;        // the caller has a limited bandwidth, and should send AwaitBandwidth
  std::vector<ImpairedMember> impaired;

  std::optional<Impairment> impairment(const NodeId& id) const {
    for (const ImpairedMember& member : impaired)
      if (member.id == id) return member.cause;
    return std::nullopt;
  }
  VORTEX_FIELDS(cluster, settings, members, lost, kExtensions, paced, impaired)
};

struct CreateTokenRequest {
  std::uint32_t uses = 1;
  std::uint64_t life_s = 86'400;
  VORTEX_FIELDS(uses, life_s)
};
struct CreateTokenResponse {
  std::string token;
  std::string id;
  std::int64_t expires_ns = 0;  // wall time
  VORTEX_FIELDS(token, id, expires_ns)
};
struct TokenReport {
  std::string id;
  std::int64_t created_ns = 0, expires_ns = 0;
  std::uint32_t uses_left = 0;
  std::uint32_t redeemed = 0;
  std::optional<NodeId> maker;  // of a machine's token
  VORTEX_FIELDS(id, created_ns, expires_ns, uses_left, redeemed, maker)
};
struct ListTokensRequest : Empty {};
struct ListTokensResponse {
  std::vector<TokenReport> tokens;
  VORTEX_FIELDS(tokens)
};
struct RevokeTokenRequest {
  std::string id;
  VORTEX_FIELDS(id)
};

// Nodes in one request. All of them are changed, or none.
inline constexpr std::size_t kNodesAtOnceMax = 256;

// Changes the membership state of nodes: drain, activate or evict. Eviction is refused if data would be lost with the
// nodes, unless it is forced.
struct SetMembershipStateRequest {
  std::vector<NodeId> ids;
  MembershipState state = MembershipState::active;
  bool force = false;
  VORTEX_FIELDS(ids, state, force)
};
// Starts or stops the maintenance of nodes. The start is refused if the cluster needs them now, unless it is forced.
struct SetMaintenanceRequest {
  std::vector<NodeId> ids;
  bool maintenance = false;
  bool force = false;
  VORTEX_FIELDS(ids, maintenance, force)
};
struct ChangedMembers {
  std::vector<Member> members;
  VORTEX_FIELDS(members)
};

// Asks a member for the time of its clock.
struct ReadClockRequest : Empty {};
struct ReadClockResponse {
  std::int64_t wall_ns = 0;
  std::int64_t confirmed_ns = 0;  // the time by which the node works; 0 until a majority has confirmed it
  VORTEX_FIELDS(wall_ns, kExtensions, confirmed_ns)
};

// clang-format off
#define VORTEX_ADMIN_MESSAGES(X) \
  X(176, ListMembers,      ListMembersRequest,      ListMembersResponse,      kFrameBodyMax, 0, 0, frame, true,  client, normal) \
  X(178, ReadClock,        ReadClockRequest,        ReadClockResponse,        1 * kKiB,      0, 0, frame, true,  member, normal) \
  X(179, CreateToken,      CreateTokenRequest,      CreateTokenResponse,      4 * kKiB,      0, 0, frame, false, admin, normal) \
  X(180, ListTokens,       ListTokensRequest,       ListTokensResponse,       kFrameBodyMax, 0, 0, frame, true,  admin, normal) \
  X(181, RevokeToken,      RevokeTokenRequest,      Empty,      1 * kKiB,      0, 0, frame, true,  admin, normal) \
  X(185, SetMembershipState,      SetMembershipStateRequest,      ChangedMembers,      kFrameBodyMax, 0, 0, frame, true,  admin, normal) \
  X(187, SetMaintenance,   SetMaintenanceRequest,   ChangedMembers,           kFrameBodyMax, 0, 0, frame, true,  admin, normal)
// clang-format on
VORTEX_ADMIN_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
