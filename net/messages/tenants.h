// The rate limits and the traffic of tenants. Their accounts are in access.h.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/id.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

struct TenantTraffic {
  std::uint64_t requests = 0;
  std::uint64_t bytes_in = 0, bytes_out = 0;  // between clients and nodes
  std::uint64_t throttled = 0;                // requests and chunks that met a limit
  VORTEX_FIELDS(requests, bytes_in, bytes_out, throttled, kExtensions)
};

// For the administrators of these tenants.
struct ReportTrafficRequest {
  std::vector<std::string> tenants;
  VORTEX_FIELDS(tenants)
};
struct ReportTrafficResponse {
  std::vector<TenantTraffic> traffic;  // since each was created
  VORTEX_FIELDS(traffic)
};
// Members respond when they have recorded the traffic that they have counted.
struct SaveTrafficRequest : Empty {};

// Sent to the member that keeps the schedule of this rate limit.
struct ReserveRateRequest {
  std::string limit;
  std::uint32_t time_us = 0;
  VORTEX_FIELDS(limit, time_us)
};
struct ReserveRateResponse {
  std::uint32_t wait_us = 0;
  VORTEX_FIELDS(wait_us)
};

// A client of a tenant asks before it transfers a chunk. The response comes when the tenant's bandwidth permits that.
struct AwaitBandwidthRequest {
  std::uint32_t bytes = 0;
  VORTEX_FIELDS(bytes)
};

// When a tenant needs the space of its garbage.
enum class SpaceNeed : std::uint8_t { none, soon, now };
constexpr SpaceNeed max_enum_value(SpaceNeed) { return SpaceNeed::now; }

// Sent to all members, for the space that the tenant with this tag occupies.
struct CountFootprintRequest {
  std::uint64_t tenant = 0;
  SpaceNeed need = SpaceNeed::none;
  std::uint64_t quota = 0;
  VORTEX_FIELDS(tenant, need, kExtensions, quota)
};
struct PartitionFootprint {
  std::uint32_t partition = 0;
  std::uint64_t bytes = 0;
  VORTEX_FIELDS(partition, bytes, kExtensions)
};
struct CountFootprintResponse {
  NodeId node;
  std::uint64_t unrecorded = 0;                // bytes of chunks that are in no partition's total
  std::vector<PartitionFootprint> partitions;  // those that the node leads
  std::optional<std::uint64_t> least;          // of the footprints that it knows under this quota
  VORTEX_FIELDS(node, unrecorded, partitions, kExtensions, least)
};

// clang-format off
#define VORTEX_TENANTS_MESSAGES(X) \
  X(340, ReportTraffic,  ReportTrafficRequest,  ReportTrafficResponse, 256 * kKiB, 0, 0, frame, true, client, normal) \
  X(341, SaveTraffic,    SaveTrafficRequest,    Empty,                 1 * kKiB,   0, 0, frame, true, member, normal) \
  X(342, ReserveRate,    ReserveRateRequest,    ReserveRateResponse,   1 * kKiB,   0, 0, frame, true, member, normal) \
  X(343, AwaitBandwidth, AwaitBandwidthRequest, Empty,                 1 * kKiB,   0, 0, frame, true, client, normal) \
  X(347, CountFootprint, CountFootprintRequest, CountFootprintResponse, kFrameBodyMax, 0, 0, frame, true, member, normal)
// clang-format on
VORTEX_TENANTS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
