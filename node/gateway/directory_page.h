// The content of a directory, as a page for browsers or as JSON.
#pragma once

#include "node/client/remote/client_parts.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/reply.h"

namespace vnetfs::gateway {

// `path` ends with a slash. JSON is sent if the client accepts it but not HTML.
Task<Reply> send_directory(HttpConnection& http, node::ClientParts& client, std::string path);

}  // namespace vnetfs::gateway
