// Connects the messages of the file system to the file service.
#pragma once

#include <functional>
#include <optional>

#include "net/channel.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

void serve_changes(net::Dispatcher& dispatcher, FileService& service);
void serve_lookups(net::Dispatcher& dispatcher, FileService& service);
void serve_uploads(net::Dispatcher& dispatcher, FileService& service);
void serve_file_parts(net::Dispatcher& dispatcher, FileService& service);

// `permission_denied` unless the valid token is known to open the whole chunk.
Task<Status> check_whole(FileService& service, ChunkId chunk, net::ChunkToken token, Duration timeout);

// The leader of the partition with this key, if one is known.
using LeaderOfKey = std::function<std::optional<NodeId>(const Id& partition_key)>;
void serve_leaders(net::Dispatcher& dispatcher, FileService& service, LeaderOfKey leader_of);

// For handlers that need only the caller and the remaining time: `handler(Caller, Request, Duration timeout)`.
template <class... Methods, class F>
void serve_callers(net::Dispatcher& dispatcher, FileService& files, F handler) {
  dispatcher.on<Methods...>([&files, handler](net::RequestContext context, auto request) {
    return handler(files.caller_of(context), std::move(request), time_left(files.env(), context));
  });
}

}  // namespace vnetfs::node
