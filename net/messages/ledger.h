// The ledger (docs/design/ledger.md). An administrator of the cluster reads the ledger of the cluster, and one of a
// tenant that of the tenant.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "base/id.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

// Appends the pending events first.
struct SignLedgerRequest : Empty {};
struct SignLedgerResponse {
  std::string checkpoint;
  std::string behind;  // why earlier events may be missing; empty if there is no such reason
  VORTEX_FIELDS(checkpoint, behind)
};

// Returns the entry `first`, and as many of those before `end` as fit a response.
struct ReadLedgerRequest {
  std::uint64_t first = 0, end = 0;
  VORTEX_FIELDS(first, end)
};
struct ReadLedgerResponse {
  std::vector<Id> peaks;  // of the tree of the entries before `first`
  std::vector<std::string> entries;
  // So many entries from `first` on are lost, perhaps beyond `end`. Then `peaks` include them, and no entry is
  // returned.
  std::uint64_t lost = 0;
  VORTEX_FIELDS(peaks, entries, lost)
};

// Records that the caller has found this hash of a file. `precondition_failed` if the file has another ETag now.
struct AttestFileRequest {
  std::string path;
  std::array<std::uint8_t, 16> etag{};
  Id sha256;
  VORTEX_FIELDS(path, etag, sha256)
};

// Has the receiver append the pending events of all members.
struct ExtendLedgerRequest {
  bool at_once = false;  // even if it has just done that
  VORTEX_FIELDS(at_once)
};

// Returns the outboxes with pending events in the partitions that the receiver leads.
struct ListOutboxesRequest : Empty {};
struct ListOutboxesResponse {
  std::vector<Id> outboxes;
  std::uint32_t partitions = 0;  // that were examined
  VORTEX_FIELDS(outboxes, partitions)
};

// clang-format off
#define VORTEX_LEDGER_MESSAGES(X) \
  X(274, SignLedger,   SignLedgerRequest,   SignLedgerResponse,   16 * kKiB,     0, 0, frame, true,  client, normal) \
  X(275, ReadLedger,   ReadLedgerRequest,   ReadLedgerResponse,   kFrameBodyMax, 0, 0, frame, true,  client, normal) \
  X(276, AttestFile,   AttestFileRequest,   Empty,                16 * kKiB,     0, 0, frame, false, client, normal) \
  X(277, ExtendLedger, ExtendLedgerRequest, Empty,                4 * kKiB,      0, 0, frame, true,  member, normal) \
  X(278, ListOutboxes, ListOutboxesRequest, ListOutboxesResponse, kFrameBodyMax, 0, 0, frame, true,  member, normal)
// clang-format on
VORTEX_LEDGER_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
