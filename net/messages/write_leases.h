// Write leases; docs/leases.md describes them. `session` is the client's secret, as in net/messages/sessions.h.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/codec.h"
#include "base/id.h"
#include "net/messages/message_row.h"

namespace vnetfs::net {

struct LeasedFile {
  Id file;  // inode id
  Id hold;  // identifies the lease; a random id that the client chooses
  bool operator==(const LeasedFile&) const = default;
  VORTEX_FIELDS(file, hold)
};
struct WriteLeaseResponse {
  VORTEX_FIELDS()
};

// The file must be kept open. The member that grants the lease passes on its recalls. `in_use` if there is another
// lease, which is recalled.
struct AcquireWriteLeaseRequest {
  Id session;
  std::string handle;
  Id hold;
  VORTEX_FIELDS(session, handle, hold)
};
struct AcquireWriteLeaseResponse {
  std::string handle;         // does not recall the lease; changes through it fail with `expired` once that has ended
  std::uint64_t version = 0;  // of the file
  VORTEX_FIELDS(handle, version)
};

struct ReturnWriteLeaseRequest {
  Id session;
  LeasedFile lease;
  VORTEX_FIELDS(session, lease)
};

// Returns when leases that this member has granted were recalled, or after a second. `stale` if it does not know the
// session.
struct WatchWriteLeasesRequest {
  Id session;
  VORTEX_FIELDS(session)
};
struct WatchWriteLeasesResponse {
  std::vector<LeasedFile> recalled;
  VORTEX_FIELDS(recalled)
};

// Sent to the member that has granted the lease, again and again until the lease has ended.
struct RecallWriteLeaseRequest {
  Id session_id;
  LeasedFile lease;
  VORTEX_FIELDS(session_id, lease)
};

// Tells to which file a name belongs, without recalling its lease.
struct IdentifyFileRequest {
  std::string path;
  VORTEX_FIELDS(path)
};
struct IdentifyFileResponse {
  Id file;
  VORTEX_FIELDS(file)
};

// clang-format off
#define VORTEX_WRITE_LEASES_MESSAGES(X) \
  X(240, AcquireWriteLease, AcquireWriteLeaseRequest, AcquireWriteLeaseResponse, 16 * kKiB, 0, 0, frame, true, client, normal) \
  X(241, ReturnWriteLease,  ReturnWriteLeaseRequest,  WriteLeaseResponse,        1 * kKiB,  0, 0, frame, true, client, normal) \
  X(242, WatchWriteLeases,  WatchWriteLeasesRequest,  WatchWriteLeasesResponse,  64 * kKiB, 0, 0, frame, true, client, normal) \
  X(243, RecallWriteLease,  RecallWriteLeaseRequest,  WriteLeaseResponse,        1 * kKiB,  0, 0, frame, true, member, normal) \
  X(244, IdentifyFile,      IdentifyFileRequest,      IdentifyFileResponse,      16 * kKiB, 0, 0, frame, true, client, normal)
// clang-format on
VORTEX_WRITE_LEASES_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
