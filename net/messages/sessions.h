// Client sessions. attempts.h has the messages for their locks, and for files that they keep open.
//
// `session` is a random secret of the client. The session's id is derived from it and the access key, so that no other
// client can use the session (node/model/schema/session.h).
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

// clang-format off
#define VORTEX_SESSIONS_MESSAGES(X) \
  X(149, RenewSession,   RenewSessionRequest,   SessionResponse,      8 * kKiB,      0, 0, frame, true,  client, normal) \
  X(150, EndSession,     EndSessionRequest,     SessionResponse,      1 * kKiB,      0, 0, frame, true,  client, normal) \
  X(151, ListSessions,   ListSessionsRequest,   ListSessionsResponse, kFrameBodyMax, 0, 0, frame, true,  client, normal) \
  X(152, RemoveOpenFile, RemoveOpenFileRequest, SessionResponse,      64 * kKiB,     0, 0, frame, false, client, normal)
// clang-format on
VORTEX_SESSIONS_MESSAGES(VORTEX_MESSAGE_TAG)

}  // namespace vnetfs::net
