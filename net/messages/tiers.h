// Tiers: stores outside the cluster that keep cold chunks (docs/design/tiers.md).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "net/messages/message_row.h"

namespace vnetfs::net {

// For a tier that exists at this URL, it replaces `access`, and ends a removal.
struct AddTierRequest {
  std::string name;
  std::string url;    // an absolute path, or SCHEME://…
  ByteVector access;  // for s3://, an encoded Location with the credentials. No response contains it
  VORTEX_FIELDS(name, url, access)
};

// Repeated until all chunks have returned to the disks.
struct RemoveTierRequest {
  std::string name;
  bool force = false;  // at once; its chunks are lost
  VORTEX_FIELDS(name, force)
};
struct RemoveTierResponse {
  bool removed = false;
  VORTEX_FIELDS(removed)
};

struct ListTiersRequest : Empty {};
struct ListedTier {
  std::string name;
  std::string url, endpoint;  // only for keys that may read everything
  bool removing = false;
  VORTEX_FIELDS(name, url, endpoint, removing, kExtensions)
};
struct ListTiersResponse {
  std::vector<ListedTier> tiers;
  std::vector<std::string> disk_classes;
  VORTEX_FIELDS(tiers, disk_classes)
};

// The receiver reads the list of tiers again, and makes the checks that are named.
struct CheckTierRequest {
  ByteVector reachable;  // an encoded Tier, which need not be in the list
  std::string unused;    // the name of a tier that no chunk record should name
  VORTEX_FIELDS(reachable, unused)
};
struct CheckTierResponse {
  std::vector<std::uint32_t> partitions;  // in which it is unused
  VORTEX_FIELDS(partitions)
};

// clang-format off
#define VORTEX_TIERS_MESSAGES(X) \
  X(360, AddTier,    AddTierRequest,    Empty,             64 * kKiB,  0, 0, frame, true, admin,  normal) \
  X(361, RemoveTier, RemoveTierRequest, RemoveTierResponse, 4 * kKiB,  0, 0, frame, true, admin,  normal) \
  X(362, ListTiers,  ListTiersRequest,  ListTiersResponse, 128 * kKiB, 0, 0, frame, true, client, normal) \
  X(363, CheckTier,  CheckTierRequest,  CheckTierResponse, 128 * kKiB, 0, 0, frame, true, member, normal)
// clang-format on
VORTEX_TIERS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
