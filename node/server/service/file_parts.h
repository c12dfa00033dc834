// Chunks of which only a part belongs to a file. Clients that may not read everything get that part from a member.
#pragma once

#include "node/model/protocol/chunk_read_messages.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

// Message 235.
void serve_file_parts(net::Dispatcher& dispatcher, FileService& service);

// `permission_denied` unless the valid token is known to open the whole chunk.
Task<Status> check_whole(FileService& service, ChunkId chunk, net::ChunkToken token);

}  // namespace vnetfs::node
