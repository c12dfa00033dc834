// What read-only disks leave for new chunks.
#pragma once

#include <algorithm>

#include "dht/ring/ring.h"

namespace vnetfs::node {

// Whether so many new copies would be on fewer disks or machines than if no disk were read-only.
inline bool lacks_writable_disks(const dht::Ring& all, std::size_t copies) {
  std::vector<dht::RingNode> nodes = all.nodes();
  if (std::erase_if(nodes, [](const dht::RingNode& one) { return one.location.read_only; }) == 0) return false;
  const dht::Ring writable(std::move(nodes));
  return writable.disks() < std::min(copies, all.disks()) || writable.machines() < std::min(copies, all.machines());
}

}  // namespace vnetfs::node
