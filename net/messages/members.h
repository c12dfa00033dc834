// Cluster membership: failure detection and gossip, joining, and the cluster's settings and secret.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "base/network.h"
#include "net/messages/bootstrap.h"
#include "net/messages/leaderships.h"
#include "net/messages/levels.h"
#include "net/messages/location.h"
#include "net/messages/message_row.h"
#include "net/messages/secret.h"

namespace vnetfs::net {

// What other nodes observe, by severity.
enum class Health : std::uint8_t { alive, suspect, dead };
constexpr Health max_enum_value(Health) { return Health::dead; }

// The decided membership state, by severity: of two states with the same version the later one in this list applies.
enum class MembershipState : std::uint8_t { joining, active, draining, left, evicted };
constexpr MembershipState max_enum_value(MembershipState) { return MembershipState::evicted; }

enum class Topology : std::uint8_t { all_to_all, ring };
constexpr Topology max_enum_value(Topology) { return Topology::ring; }

// Everything known about a member. The first group is ordered by (boot epoch, incarnation, health) and increased by the
// member itself; the second is ordered by the version of the decision.
struct Member {
  NodeId id;
  Address address;
  std::uint64_t boot_epoch = 0;
  std::uint32_t incarnation = 0;
  Health health = Health::alive;

  std::uint64_t decision_version = 0;  // version of the decision
  MembershipState state = MembershipState::joining;
  std::uint64_t capacity = 0;  // bytes
  NodeLocation location;
  bool maintenance = false;  // it may be switched off: it leads nothing, and never becomes lost

  std::string name() const { return node_name(id, location); }
  FailureDomains domains() const { return domains_of(id, location); }
  bool operator==(const Member&) const = default;
  VORTEX_FIELDS(id, address, boot_epoch, incarnation, health, decision_version, state, capacity, location, maintenance,
                kExtensions)
};

// The content of heartbeats in both directions: a sign of life and changes in the sender's member directory.
struct GossipMessage {
  std::uint32_t position = 0;  // position in the sender's list of changes, after these changes
  std::uint32_t received = 0;  // position in the receiver's list up to which the sender has its changes
  bool lost = false;           // a response may have been lost: send everything after `received` again
  std::uint32_t digest = 0;    // digest of the sender's whole directory
  std::uint32_t settings = 0;  // version of the cluster settings that the sender has
  std::uint32_t key_epoch = 0;
  std::vector<Member> changed;
  VORTEX_FIELDS(position, received, lost, digest, settings, key_epoch, changed)
};

// The response is an acknowledgement: a promise not to vote against the sender.
struct HeartbeatRequest {
  GossipMessage gossip;
  std::optional<LeadershipReport> leaderships;  // if the two nodes share groups
  VORTEX_FIELDS(gossip, leaderships)
};
struct HeartbeatResponse {
  GossipMessage gossip;
  std::vector<GroupTerm> newer_terms;
  VORTEX_FIELDS(gossip, newer_terms)
};

// Asks another node whether it can reach a member, before that is declared dead.
struct ProbeRequest {
  NodeId id;
  Address address;
  std::uint32_t timeout_ms = 0;
  VORTEX_FIELDS(id, address, timeout_ms)
};
struct ProbeResponse {
  bool reached = false;
  bool refused = false;  // its host has refused the connection, so the node is not running
  VORTEX_FIELDS(reached, refused)
};

// Compares two member directories and returns what the caller lacks. There is a digest per bucket of ids (by their
// first byte).
struct CompareMembersRequest {
  std::vector<std::uint32_t> buckets;
  std::uint16_t first = 0;      // first bucket to return
  std::vector<Member> changed;  // members that the caller has and the other node lacks
  VORTEX_FIELDS(buckets, first, changed)
};
struct CompareMembersResponse {
  NodeId id;                           // id of the responding node
  std::uint16_t next = 0;              // first bucket that did not fit; the number of buckets if all did
  std::vector<std::uint32_t> buckets;  // digests of the responding node
  std::vector<Member> members;         // members of the buckets that differ
  VORTEX_FIELDS(id, next, buckets, members)
};

// How long members have been dead, as observed by the responding node; for nodes that have just started.
struct AbsentMember {
  NodeId id;
  std::uint64_t for_ms = 0;  // time since it was last present for long
  std::uint64_t dead_for_ms = 0;
  VORTEX_FIELDS(id, for_ms, dead_for_ms)
};
struct ListAbsentMembersRequest : Empty {};
struct ListAbsentMembersResponse {
  std::vector<AbsentMember> members;
  VORTEX_FIELDS(members)
};

// The latest state of a node's metadata log that another node has heard of.
struct LogMark {
  std::uint64_t boot_epoch = 0;
  std::uint64_t start = 0;     // random number of the process that wrote the log; 0: unknown
  std::uint64_t position = 0;  // of the last durable batch; 0: that process has written none
  bool operator==(const LogMark&) const = default;
  VORTEX_FIELDS(boot_epoch, start, position)
};

// Sent by a node after its start, before it takes part in the cluster: returns what the receiver knows about its last
// run.
struct AskStartRequest {
  std::uint64_t process = 0;  // random number that identifies the sender's process
  Address address;            // that the sender listens on
  VORTEX_FIELDS(process, address)
};
struct AskStartResponse {
  std::uint64_t boot_epoch = 0;  // the sender's latest one that the receiver has heard of
  LogMark seen;
  Address rival;             // address of another process with the sender's identity; empty if there is none
  bool rival_stays = false;  // the sender has to exit; otherwise the other process does
  VORTEX_FIELDS(boot_epoch, seen, rival, rival_stays)
};

// Returns the process that listens on an address.
struct NameProcessRequest : Empty {};
struct NameProcessResponse {
  std::uint64_t process = 0;
  bool takes_part = false;
  VORTEX_FIELDS(process, takes_part)
};

// The secret shared by all members. `epoch` is increased with each replacement.
struct ClusterKey {
  std::uint32_t epoch = 0;
  Secret secret;
  VORTEX_FIELDS(epoch, secret)
};

inline constexpr std::uint32_t kMetadataReplicasMax = 7;

// Settings that apply to the whole cluster.
struct ClusterSettings {
  std::uint32_t version = 0;
  Topology topology = Topology::all_to_all;
  std::uint32_t heartbeat_ms = 300;
  std::uint32_t metadata_replicas = 3;  // of each partition; odd
  bool require_encryption = false;      // all members encrypt their disks, and no others are admitted
  // Fixed when the cluster is created.
  std::uint32_t partitions = 256;
  std::uint32_t replicas = 3;  // copies of chunks in the first policy of the root directory

  FormatLevel format_level = kFirstLevel;  // nothing newer is written or sent; never decreases
  bool operator==(const ClusterSettings&) const = default;
  VORTEX_FIELDS(version, topology, heartbeat_ms, metadata_replicas, require_encryption, partitions, replicas,
                format_level, kExtensions)
};

// Admits a joiner, which has proven a token and its id. It receives the cluster secret and some contacts.
struct JoinRequest {
  Address address;
  NodeLocation location;
  std::uint64_t capacity = 0;
  std::uint64_t boot_epoch = 0;
  VORTEX_FIELDS(address, location, capacity, boot_epoch)
};
struct JoinResponse {
  std::vector<ClusterKey> keys;  // newest first
  ClusterSettings settings;
  Member self;                   // the joiner's own entry
  std::vector<Member> contacts;  // live members, evicted ones, and recent changes
  VORTEX_FIELDS(keys, settings, self, contacts)
};

// For members that missed a replacement of the cluster secret or a change of the settings. A node that receives the
// secret also receives all evicted members, in several requests if necessary, because it will have to refuse them.
struct CatchUpRequest {
  std::uint32_t first = 0;  // where to continue
  VORTEX_FIELDS(first)
};
struct CatchUpResponse {
  std::vector<ClusterKey> keys;  // newest first
  ClusterSettings settings;
  std::vector<Member> evicted;
  std::uint32_t next = 0;  // where to continue for the rest; 0 if complete
  VORTEX_FIELDS(keys, settings, evicted, next)
};

// Changes the settings that it names, and returns all.
struct ChangeSettingsRequest {
  std::optional<Topology> topology;
  std::optional<std::uint32_t> heartbeat_ms;
  std::optional<std::uint32_t> metadata_replicas;
  std::optional<bool> require_encryption;
  bool force = false;  // even if the replicas cannot be spread, or small files lose copies
  VORTEX_FIELDS(topology, heartbeat_ms, metadata_replicas, require_encryption, force)
};
struct ChangeSettingsResponse {
  ClusterSettings settings;
  VORTEX_FIELDS(settings)
};

// Requests a new cluster secret. It replaces the current one within seconds.
struct ReplaceSecretRequest : Empty {};

// clang-format off
#define VORTEX_MEMBERS_MESSAGES(X) \
  X(64, Heartbeat,      HeartbeatRequest,      HeartbeatResponse,      32 * kKiB,     0, 0, frame, true,  member, control) \
  X(65, Probe,          ProbeRequest,          ProbeResponse,          1 * kKiB,      0, 0, frame, true,  member, control) \
  X(66, CompareMembers, CompareMembersRequest, CompareMembersResponse, kFrameBodyMax, 0, 0, frame, true,  member, normal) \
  X(67, Join,           JoinRequest,           JoinResponse,           128 * kKiB,    0, 0, frame, true,  joiner, control) \
  X(68, CatchUp,        CatchUpRequest,        CatchUpResponse,        80 * kKiB,     0, 0, frame, true,  joiner, control) \
  X(69, AskPeer,        AskPeerRequest,        AskPeerResponse,        1 * kKiB,      0, 0, frame, true,  joiner, control) \
  X(70, ChangeSettings, ChangeSettingsRequest, ChangeSettingsResponse, 1 * kKiB,      0, 0, frame, true,  admin, normal) \
  X(71, ListAbsentMembers,     ListAbsentMembersRequest,     ListAbsentMembersResponse,     64 * kKiB,     0, 0, frame, true,  member, normal) \
  X(72, AskStart,       AskStartRequest,       AskStartResponse,       1 * kKiB,      0, 0, frame, true,  member, control) \
  X(73, NameProcess,    NameProcessRequest,    NameProcessResponse,    1 * kKiB,      0, 0, frame, true,  member, control) \
  X(74, ReplaceSecret,  ReplaceSecretRequest,  Empty,  1 * kKiB,      0, 0, frame, true,  admin, normal)
// clang-format on
VORTEX_MEMBERS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
