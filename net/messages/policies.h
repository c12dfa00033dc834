// Lists the policies of directories that are not a part of their inodes, for backups.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// A directory with both kinds is listed twice.
struct ListedPolicy {
  Id directory;
  bool quota = false;  // the record is a QuotaRecord; otherwise a RetentionPolicy
  ByteVector record;
  VORTEX_FIELDS(directory, quota, record)
};
struct PolicyPosition {
  std::uint32_t range = 0;  // the bin of each partition, then the quotas
  ByteVector name;
  VORTEX_FIELDS(range, name)
};

// Covers the directories of the whole cluster that the caller may read.
struct ListPoliciesRequest {
  PolicyPosition from;
  VORTEX_FIELDS(from)
};
struct ListPoliciesResponse {
  std::vector<ListedPolicy> policies;
  std::optional<PolicyPosition> next;
  VORTEX_FIELDS(policies, next)
};

// clang-format off
#define VORTEX_POLICIES_MESSAGES(X) \
  X(256, ListPolicies, ListPoliciesRequest, ListPoliciesResponse, kFrameBodyMax, 0, 0, frame, true, client, normal)
// clang-format on
VORTEX_POLICIES_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
