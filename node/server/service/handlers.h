// Connects the messages of the file system to the file service.
#pragma once

#include <functional>
#include <optional>
#include "net/channel.h"
#include "node/server/service/file_service.h"

namespace vnetfs::node {

void serve_changes(net::Dispatcher& dispatcher, FileService& service);
void serve_lookups(net::Dispatcher& dispatcher, FileService& service);
void serve_uploads(net::Dispatcher& dispatcher, FileService& service);

// The leader of the partition with this key, if one is known.
using LeaderOfKey = std::function<std::optional<NodeId>(const Id& partition_key)>;
void serve_leaders(net::Dispatcher& dispatcher, FileService& service, LeaderOfKey leader_of);

template <class Method>
void serve_with(net::Dispatcher& dispatcher, FileService& service,
                Task<Result<typename Method::Response>> (*handler)(FileService&, net::RequestContext,
                                                                   typename Method::Request)) {
  dispatcher.on<Method>([&service, handler](net::RequestContext context, typename Method::Request request) {
    return handler(service, std::move(context), std::move(request));
  });
}

}  // namespace vnetfs::node
