// How much more a node can store.
#pragma once

#include <algorithm>

#include "net/messages/status.h"

namespace vnetfs::node {

// Small files, other metadata and other programs use the disk too, so it may be full before the capacity is reached.
inline std::uint64_t space_left(const net::NodeReport& node) {
  return std::min(node.capacity - std::min(node.capacity, node.used), node.disk_available);
}

}  // namespace vnetfs::node
