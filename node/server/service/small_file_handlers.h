// Serves the requests with which mounts create, replace, read and remove small files.
#pragma once

#include <functional>
#include <optional>

#include "node/server/service/file_service.h"

namespace vnetfs::node {

// The leader of the partition with this key, if one is known.
using LeaderOfKey = std::function<std::optional<NodeId>(const Id& partition_key)>;

// Messages 280 to 284.
void serve_small_files(net::Dispatcher& dispatcher, FileService& service, LeaderOfKey leader_of);

}  // namespace vnetfs::node
