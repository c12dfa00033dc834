// Properties of files and directories for WebDAV clients. Those that clients set are kept as extended attributes,
// "user.dav.{NAMESPACE}NAME", with the whole XML element as the value.
#pragma once

#include "node/client/remote/client_parts.h"
#include "node/gateway/http/http_connection.h"
#include "node/gateway/http/reply.h"
#include "node/gateway/http/transfer_limits.h"

namespace vnetfs::gateway {

inline bool is_collection(const node::Inode& inode) { return inode.type == node::FileType::directory; }

// PROPFIND and PROPPATCH.
Task<Reply> find_properties(HttpConnection& http, node::ClientParts& client, TransferLimits& limits, std::string path);
Task<Reply> change_properties(HttpConnection& http, node::ClientParts& client, TransferLimits& limits,
                              std::string path);

}  // namespace vnetfs::gateway
