// The conditions of requests that store a file.
#pragma once

#include <string>

#include "node/client/remote/client_parts.h"
#include "node/gateway/http/reply.h"

namespace vnetfs::gateway {

// Whether If-Match, If-None-Match and If-Unmodified-Since permit to change this file or directory.
bool conditions_hold(const HttpRequest& request, const node::Inode& file);
bool has_conditions(const HttpRequest& request);

// Reads these headers. What they say about an existing file becomes a condition on its version. Returns an error if a
// condition does not hold already.
Task<Reply> read_store_conditions(const HttpRequest& request, node::ClientParts& client, std::string path,
                                  node::Precondition& into);

}  // namespace vnetfs::gateway
