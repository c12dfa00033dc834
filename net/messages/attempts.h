// Requests of a client session that change the locks of a file, or whether it is kept open. Each is an attempt with a
// number that the client uses only once, so that it can cancel the request (node/server/sessions/README.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "net/messages/sessions.h"

namespace vnetfs::net {

// Keeps a file for the session, whichever client removes its last name; or releases it.
struct KeepOpenFileRequest {
  Id session;
  std::string handle;  // of the file to be kept; empty to release `file`
  Id file;             // inode id
  std::uint64_t attempt = 0;
  VORTEX_FIELDS(session, handle, file, attempt)
};

enum class LockOutcome : std::uint8_t {
  granted = 0,
  blocked = 1,    // by another lock
  deadlock = 2,   // waiting would never end
  withdrawn = 3,  // the client no longer waits for it
  undecided = 4,  // blocked by a shared lock whose client may be dead: ask again
};
constexpr LockOutcome max_enum_value(LockOutcome) { return LockOutcome::undecided; }

struct LockFileRequest {
  Id session;
  std::string handle;
  ByteVector lock;            // fields of AdvisoryLock
  bool test = false;          // only return the lock that would block it
  std::uint64_t ticket = 0;   // identifies a request that waits, so that it can be withdrawn; 0: do not wait
  std::uint32_t wait_ms = 0;  // until `blocked` is returned, or without a ticket `undecided`; then ask again
  std::uint64_t attempt = 0;
  VORTEX_FIELDS(session, handle, lock, test, ticket, wait_ms, attempt)
};
struct LockFileResponse {
  LockOutcome outcome = LockOutcome::granted;
  std::optional<ByteVector> blocked_by;  // fields of AdvisoryLock
  std::string
      handle;  // if granted: changes through it fail with `expired` once the owner has lost or released its locks
  VORTEX_FIELDS(outcome, blocked_by, handle)
};

struct UnlockFileRequest {
  Id session;
  Id file;                   // inode id
  ByteVector lock;           // fields of AdvisoryLock: owner and range
  std::uint64_t ticket = 0;  // withdraw this waiting request instead
  std::uint64_t attempt = 0;
  VORTEX_FIELDS(session, file, lock, ticket, attempt)
};

// After the response, the attempt has either taken effect or never will.
struct CancelAttemptRequest {
  Id session;
  Id file;  // inode id
  std::uint64_t attempt = 0;
  VORTEX_FIELDS(session, file, attempt)
};

// clang-format off
#define VORTEX_ATTEMPTS_MESSAGES(X) \
  X(171, KeepOpenFile,  KeepOpenFileRequest,  SessionResponse,  16 * kKiB, 0, 0, frame, false, client, normal) \
  X(172, LockFile,      LockFileRequest,      LockFileResponse, 16 * kKiB, 0, 0, frame, false, client, normal) \
  X(173, UnlockFile,    UnlockFileRequest,    SessionResponse,  1 * kKiB,  0, 0, frame, false, client, normal) \
  X(174, CancelAttempt, CancelAttemptRequest, SessionResponse,  1 * kKiB,  0, 0, frame, true,  client, normal)
// clang-format on
VORTEX_ATTEMPTS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
