// How much more a node, or the cluster, can store.
#pragma once

#include <algorithm>
#include <map>
#include <span>

#include "dht/ring/ring.h"
#include "net/messages/status.h"
#include "node/model/schema/policy.h"

namespace vnetfs::node {

// Small files, other metadata and other programs use the disk too, so it may be full before the capacity is reached.
inline std::uint64_t space_left(const net::NodeReport& node) {
  return std::min(node.capacity - std::min(node.capacity, node.used), node.disk_available);
}

// The copies or shards of a chunk need different disks, and are spread evenly over the machines. So the space of a disk
// or machine can only be used as far as the others have space too.
class ClusterSpace {
 public:
  struct Usable {
    std::uint64_t on_disks = 0;   // with all copies or shards
    std::uint64_t for_files = 0;  // large ones, before compression
  };

  ClusterSpace() = default;
  // Adds up the space of the nodes that are in the ring and have reported.
  ClusterSpace(const dht::Ring& ring, std::span<const net::NodeReport> reports);

  Usable capacity(const FilePolicy& policy) const { return usable(policy, &DiskBytes::capacity); }
  Usable left(const FilePolicy& policy) const { return usable(policy, &DiskBytes::left); }

 private:
  struct DiskBytes {
    std::uint64_t capacity = 0, left = 0;
  };
  Usable usable(const FilePolicy& policy, std::uint64_t DiskBytes::* bytes) const;
  // Counts at most `per_machine` disks of each machine.
  std::size_t count_disks(std::size_t per_machine) const;

  std::map<std::uint64_t, std::map<std::uint64_t, DiskBytes>> machines_;  // by failure domains
};

}  // namespace vnetfs::node
