// Client sessions, and what belongs to them: files that are open, and locks.
//
// `session` is a random secret of the client. The session's id is derived from it and the access key, so that no other
// client can use the session (node/schema/session.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "net/messages/files.h"

namespace vnetfs::net {

struct SessionResponse {
  VORTEX_FIELDS()
};

// Opens the session if `renewals` is 0, otherwise renews it. `expired` when it has ended.
struct RenewSessionRequest {
  Id session;
  std::uint64_t renewals = 0;
  std::string program, host, mount_point;
  std::uint64_t process = 0;
  std::int64_t opened_ns = 0;  // since 1970
  VORTEX_FIELDS(session, renewals, program, host, mount_point, process, opened_ns)
};
struct EndSessionRequest {
  Id session;
  VORTEX_FIELDS(session)
};

// Returns the sessions of this access key, and to an administrator all sessions.
struct ListSessionsRequest {
  std::optional<Id> after;  // `next` of the previous response
  VORTEX_FIELDS(after)
};
struct ListedSession {
  Id id;
  std::string key;  // label or id of the access key
  std::string program, host, mount_point;
  std::uint64_t process = 0;
  std::int64_t opened_ns = 0;
  VORTEX_FIELDS(id, key, program, host, mount_point, process, opened_ns)
};
struct ListSessionsResponse {
  std::vector<ListedSession> sessions;
  std::optional<Id> next;  // there are more
  VORTEX_FIELDS(sessions, next)
};

// Removes a name of a file that the client has open; with `replacement`, renames that file to `path` instead. The open
// file can be used by its handle until the session releases it, even if this was its last name.
struct RemoveOpenFileRequest {
  Id session;
  std::string path;
  std::optional<std::string> replacement;
  ChangeConditions conditions;
  VORTEX_FIELDS(session, path, replacement, conditions)
};

// Keeps a file for the session, whichever client removes its last name; or releases it.
struct KeepOpenFileRequest {
  Id session;
  std::string handle;  // of the file to be kept; empty to release `file`
  Id file;             // inode id
  VORTEX_FIELDS(session, handle, file)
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
  VORTEX_FIELDS(session, handle, lock, test, ticket, wait_ms)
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
  VORTEX_FIELDS(session, file, lock, ticket)
};

// clang-format off
#define VORTEX_SESSIONS_MESSAGES(X) \
  X(149, RenewSession,   RenewSessionRequest,   SessionResponse,      8 * kKiB,      0, 0, frame, true,  client, normal) \
  X(150, EndSession,     EndSessionRequest,     SessionResponse,      1 * kKiB,      0, 0, frame, true,  client, normal) \
  X(151, ListSessions,   ListSessionsRequest,   ListSessionsResponse, kFrameBodyMax, 0, 0, frame, true,  client, normal) \
  X(152, RemoveOpenFile, RemoveOpenFileRequest, SessionResponse,      64 * kKiB,     0, 0, frame, false, client, normal) \
  X(153, KeepOpenFile,   KeepOpenFileRequest,   SessionResponse,      16 * kKiB,     0, 0, frame, true,  client, normal) \
  X(154, LockFile,       LockFileRequest,       LockFileResponse,     16 * kKiB,     0, 0, frame, true,  client, normal) \
  X(155, UnlockFile,     UnlockFileRequest,     SessionResponse,      1 * kKiB,      0, 0, frame, true,  client, normal)
// clang-format on
VORTEX_SESSIONS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
