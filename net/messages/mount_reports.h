// What mounts do, for `vortex mounts`, `vortex top` and the metrics.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

struct MountCounts {
  std::uint64_t operations = 0;  // requests of the kernel
  std::uint64_t bytes_read = 0, bytes_written = 0;
  std::uint64_t errors = 0;  // requests that failed because of the cluster: unreachable, full or damaged
  std::uint64_t losses = 0;  // how often the changes of a file were given up
  // Of the disk cache: ranges that were read from it, ranges that were fetched instead, and damage or errors.
  std::uint64_t cache_hits = 0, cache_misses = 0, cache_failures = 0;
  bool operator==(const MountCounts&) const = default;
  VORTEX_FIELDS(operations, bytes_read, bytes_written, errors, losses, kExtensions, cache_hits, cache_misses,
                cache_failures)
};
struct MountActivity {
  std::string host, mount_point;
  MountCounts total;
  MountCounts recent;  // since the previous report, which was `recent_ms` ago
  std::uint64_t recent_ms = 0;
  std::uint64_t buffered = 0;                     // bytes that are not stored yet
  std::uint64_t waiting = 0;                      // requests of the kernel that are not answered yet
  std::optional<std::uint64_t> cache_bytes = {};  // the size of its disk cache, if it has one
  VORTEX_FIELDS(host, mount_point, total, recent, recent_ms, buffered, waiting, kExtensions, cache_bytes)
};

// To any member, which keeps the report for some seconds.
struct ReportMountRequest {
  Id session;  // the secret, as in sessions.h
  MountActivity activity;
  VORTEX_FIELDS(session, activity)
};

// The reports that the receiver has: those of this access key, and for an administrator all.
struct ListMountReportsRequest {
  std::optional<Id> after;  // the last session of the previous response
  VORTEX_FIELDS(after)
};
struct MountReport {
  Id session;  // its id
  std::uint64_t age_ms = 0;
  MountActivity activity;
  VORTEX_FIELDS(session, age_ms, activity, kExtensions)
};
struct ListMountReportsResponse {
  std::vector<MountReport> reports;
  bool more = false;
  VORTEX_FIELDS(reports, more)
};

// clang-format off
#define VORTEX_MOUNT_REPORTS_MESSAGES(X) \
  X(260, ReportMount,      ReportMountRequest,      Empty,      4 * kKiB,      0, 0, frame, false, client, normal) \
  X(261, ListMountReports, ListMountReportsRequest, ListMountReportsResponse, kFrameBodyMax, 0, 0, frame, true,  client, normal)
// clang-format on
VORTEX_MOUNT_REPORTS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
