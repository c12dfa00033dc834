// Client sessions, their locks, and the files that they pin.
//
// `session` is a random secret of the client. The session's id is derived from it and the access key, so that no other
// client can use the session (node/model/schema/session.h).
#pragma once

#include "net/messages/file_system.h"
#include "node/model/protocol/change.h"
#include "node/model/schema/session.h"

namespace vnetfs::net {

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

// Requests of a client session that change the locks of a file, or whether it is pinned. Each is an attempt with a
// number that the client uses only once, so that it can cancel the request (node/server/sessions/README.md).

// Pins a file for the session, whichever client removes its last name; or releases it.
struct PinOpenFileRequest {
  Id session;
  // The handle of the file, or a path that it has or has lost a moment ago. Empty to release it.
  std::string path;
  Id file;  // inode id
  std::uint64_t attempt = 0;
  VORTEX_FIELDS(session, path, file, attempt)
};
struct PinOpenFileResponse {
  std::string handle;  // valid whatever happens to the names of the file
  VORTEX_FIELDS(handle)
};

enum class LockOutcome : std::uint8_t {
  granted = 0,
  blocked = 1,    // by another lock
  deadlock = 2,   // waiting would never end
  withdrawn = 3,  // the client no longer waits for it
  undecided = 4,  // blocked by a lease, or by a shared lock whose client may be dead: ask again
};
constexpr LockOutcome max_enum_value(LockOutcome) { return LockOutcome::undecided; }

struct LockFileRequest {
  Id session;
  std::string handle;
  node::AdvisoryLock lock;
  bool test = false;          // only return the lock that would block it
  std::uint64_t ticket = 0;   // identifies a request that waits, so that it can be withdrawn; 0: do not wait
  std::uint32_t wait_ms = 0;  // until `blocked` is returned, or without a ticket `undecided`; then ask again
  std::uint64_t attempt = 0;
  VORTEX_FIELDS(session, handle, lock, test, ticket, wait_ms, attempt)
};
struct LockFileResponse {
  LockOutcome outcome = LockOutcome::granted;
  std::optional<node::AdvisoryLock> blocked_by;
  std::string
      handle;  // if granted: changes through it fail with `expired` once the owner has lost or released its locks
  VORTEX_FIELDS(outcome, blocked_by, handle)
};

struct UnlockFileRequest {
  Id session;
  Id file;                   // inode id
  node::AdvisoryLock lock;   // owner and range
  std::uint64_t ticket = 0;  // withdraw this waiting request instead
  std::uint64_t attempt = 0;
  VORTEX_FIELDS(session, file, lock, ticket, attempt)
};

// Replaces the locks of a session by a lease on all locks of the file, or the other way round. The lease is recalled
// like a write lease whose file is its hold, but it is never revoked. `blocked` if other sessions use locks of the
// file.
struct LeaseLocksRequest {
  static constexpr std::size_t kLocksMax = 256;
  Id session;
  std::string handle;                     // empty to return the lease, if the session has it
  Id file;                                // inode id
  Id hold, member;                        // as in WriteLease
  std::vector<node::AdvisoryLock> locks;  // that take its place
  std::uint64_t attempt = 0;
  VORTEX_FIELDS(session, handle, file, hold, member, locks, attempt)
};

// After the response, the attempt has either taken effect or never will.
struct CancelAttemptRequest {
  Id session;
  Id file;  // inode id
  std::uint64_t attempt = 0;
  VORTEX_FIELDS(session, file, attempt)
};

VORTEX_SESSION_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
