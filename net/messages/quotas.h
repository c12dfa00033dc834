// Quotas of directories.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// A limit of UINT64_MAX is none.
struct QuotaReport {
  std::string path;
  std::uint64_t bytes_max = 0, files_max = 0;
  bool counted = false;  // the usage is only shown to callers that may read the directory
  std::uint64_t bytes = 0, files = 0;
  std::optional<std::uint64_t> tenant_room;  // only from GetQuotas, for a tenant that is near the limit of its space
  VORTEX_FIELDS(path, bytes_max, files_max, counted, bytes, files, tenant_room)
};

// Returns the quotas that apply to a path, the nearest first.
struct GetQuotasRequest {
  std::string path;
  bool recent = false;  // the usage may be some seconds old
  VORTEX_FIELDS(path, recent)
};
struct GetQuotasResponse {
  std::vector<QuotaReport> quotas;
  VORTEX_FIELDS(quotas)
};

// Returns some of the quotas of directories that the caller may read, in no particular order.
struct ListQuotasRequest {
  std::optional<Id> after;  // from the previous response
  VORTEX_FIELDS(after)
};
struct ListQuotasResponse {
  std::vector<QuotaReport> quotas;
  std::optional<Id> next;  // none after the last one
  VORTEX_FIELDS(quotas, next)
};

// Returns what is below a directory, also in a snapshot. A file with several names counts once in `bytes`.
struct MeasureTreeRequest {
  std::string path;
  VORTEX_FIELDS(path)
};
struct MeasureTreeResponse {
  std::uint64_t bytes = 0, files = 0, directories = 0;
  VORTEX_FIELDS(bytes, files, directories)
};

// The derived records of a directory part or a file from a name on, and all that is below them.
struct UsageSource {
  Id partition_key;
  ByteVector from;
  VORTEX_FIELDS(partition_key, from)
};
// Sent to the leader of the sources' partitions, which counts a limited number of records there.
struct CountUsageRequest {
  std::vector<UsageSource> sources;
  VORTEX_FIELDS(sources)
};
// The key of a record with the write lease of a file or directory.
struct LeasedRecordKey {
  Id partition_key;
  ByteVector name;
  VORTEX_FIELDS(partition_key, name)
};
struct CountUsageResponse {
  std::uint64_t bytes = 0, files = 0;
  std::uint64_t directories = 0;  // among `files`
  std::uint64_t work = 0;         // records that were read, and some more for each read
  std::vector<UsageSource> rest;  // of the sources, and below them: not counted yet
  std::vector<Id> linked;         // files with inode records, whose sizes are not counted yet
  std::vector<LeasedRecordKey> leased;
  VORTEX_FIELDS(bytes, files, directories, work, rest, linked, leased)
};

// clang-format off
#define VORTEX_QUOTAS_MESSAGES(X) \
  X(231, GetQuotas,      GetQuotasRequest,      GetQuotasResponse,      kFrameBodyMax, 0, 0, frame, true, client, normal) \
  X(232, ListQuotas,     ListQuotasRequest,     ListQuotasResponse,     kFrameBodyMax, 0, 0, frame, true, client, normal) \
  X(233, CountUsage,     CountUsageRequest,     CountUsageResponse,     kFrameBodyMax, 0, 0, frame, true, member, normal) \
  X(229, MeasureTree,    MeasureTreeRequest,    MeasureTreeResponse,    64 * kKiB,     0, 0, frame, true, client, normal)
// clang-format on
VORTEX_QUOTAS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
