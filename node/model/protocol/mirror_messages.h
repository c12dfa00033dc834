// The administration of mirrors, at their sources and at their targets (docs/design/mirror.md).
#pragma once

#include "base/network.h"
#include "net/messages/feed.h"
#include "net/messages/mirror_report.h"
#include "net/messages/secret.h"
#include "node/model/schema/object_lock.h"

namespace vnetfs::node {

// Limits the number of the mirrors that a cluster sends, and of those that it receives.
inline constexpr std::size_t kMirrorsMax = 16;
inline constexpr std::size_t kMirrorAddressesMax = 16;
inline constexpr std::uint32_t kMirrorPointsMax = 100, kMirrorPointEveryMinS = 10;

// An access key of the target cluster. No response contains it.
struct TargetKey {
  ClusterId cluster;
  net::Secret secret;
  VORTEX_FIELDS(cluster, secret)
};

// Only those that are set are changed.
struct MirrorSettings {
  std::vector<Address> addresses;  // of the target cluster
  std::optional<TargetKey> key;
  std::optional<bool> plain;                   // the transport; by default that of this cluster
  std::optional<std::uint64_t> rate;           // bytes per second; 0: no limit
  std::optional<std::uint32_t> point_every_s;  // 0: no consistent points
  std::optional<std::uint32_t> points_kept;
  VORTEX_FIELDS(addresses, key, plain, rate, point_every_s, points_kept, kExtensions)
};

// The target keeps it, beside the files that it describes.
struct MirrorProgress {
  std::string cursor;                // empty: everything must be compared
  std::vector<std::string> pending;  // relative paths that must be compared, although their changes precede the cursor
  FileTime complete_at = 0;          // the target has all changes before this time of the source
  std::uint64_t files_sent = 0, bytes_sent = 0;
  std::vector<std::string> points;  // the names of the consistent snapshots, the oldest first
  std::string unfinished_point;     // one that may exist, and may be inconsistent
  FileTime point_at = 0;
  std::string failure;  // in spite of which the mirror continues
  VORTEX_FIELDS(cursor, pending, complete_at, files_sent, bytes_sent, points, unfinished_point, point_at, failure,
                kExtensions)
};

// What governs the source and is not in its tree. The target keeps it for the promotion.
struct MirroredPolicy {
  static constexpr std::uint8_t kFormat = 1;
  enum class Kind : std::uint8_t { access, settings };
  friend constexpr Kind max_enum_value(Kind) { return Kind::settings; }
  Kind kind = Kind::access;
  std::string name;  // as in net::SavedAccess, or the relative path of a directory
  ByteVector value;  // its record; empty: it was removed
  VORTEX_FIELDS(kind, name, value, kExtensions)
};
inline constexpr std::size_t kMirroredPoliciesAtOnce = 16;

enum class MirrorAction : std::uint8_t { list, create, pause, resume, remove };
constexpr MirrorAction max_enum_value(MirrorAction) { return MirrorAction::remove; }

enum class TargetAction : std::uint8_t {
  protect,  // makes the directory the target of the mirror
  claim,    // returns a new token, which supersedes the former one; `precondition_failed` after a promotion
  save,     // stores the progress
  seize,    // begins a promotion: like `claim`, and the mirror cannot claim the target again
  release,  // ends the promotion
  store_policies,
  list_policies,  // needs no token
  advance,  // stores a higher generation. After any other, the target refuses the mirror until `protect` overwrites it
};
constexpr TargetAction max_enum_value(TargetAction) { return TargetAction::advance; }

}  // namespace vnetfs::node

namespace vnetfs::net {

// A new mirror reads with the caller's access key.
struct ControlMirrorRequest {
  node::MirrorAction action = node::MirrorAction::list;
  std::string name;
  node::MirrorSettings settings;  // create, resume
  std::string source, target;     // create
  bool overwrite = false;         // create: the target need not be empty
  bool use_own_key = false;       // resume: it reads with the caller's key from now on
  VORTEX_FIELDS(action, name, settings, source, target, overwrite, use_own_key, kExtensions)
};
struct ControlMirrorResponse {
  std::vector<MirrorReport> mirrors;  // list: as they are stored; a status report is more recent
  VORTEX_FIELDS(mirrors, kExtensions)
};

struct ControlTargetRequest {
  node::TargetAction action = node::TargetAction::claim;
  std::string path;
  Id mirror;                      // protect, claim
  std::uint64_t token = 0;        // save, release, store_policies, advance
  node::MirrorProgress progress;  // save
  // protect:
  std::string name, source;
  ClusterId cluster;
  bool overwrite = false;
  node::FileTime sent_at = 0;                  // save: by the clock of the source
  std::vector<node::MirroredPolicy> policies;  // store_policies
  ByteVector from;                             // list_policies
  std::uint64_t generation = 0;                // protect, claim, advance: that of the source
  VORTEX_FIELDS(action, path, mirror, token, progress, name, source, cluster, overwrite, sent_at, policies, from,
                kExtensions, generation)
};
struct ControlTargetResponse {
  std::uint64_t token = 0;
  node::MirrorProgress progress;
  std::vector<node::MirroredPolicy> policies;
  ByteVector next;  // empty at the end
  VORTEX_FIELDS(token, progress, policies, next, kExtensions)
};

VORTEX_MIRROR_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
