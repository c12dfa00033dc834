// WebDAV (RFC 4918): directories for file managers and synchronization.
#pragma once

#include "node/client/remote/client_parts.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/reply.h"
#include "node/gateway/http/shared_limit.h"
#include "node/gateway/webdav/dav_locks.h"

namespace vnetfs::gateway {

// True for the methods that answer_webdav() handles.
bool is_webdav(const std::string& method);
Task<Reply> answer_webdav(HttpConnection& http, VersionedTree& tree, SharedLimit& memory, DavGuard& guard,
                          std::string path);
// MOVE or COPY, with the conditions and the headers Overwrite and Depth of the request.
Task<Reply> move_or_copy(const HttpRequest& request, VersionedTree& tree, DavGuard& guard, std::string path,
                         std::string target, bool moves);

}  // namespace vnetfs::gateway
