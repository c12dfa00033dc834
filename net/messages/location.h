// Where a node keeps its data: its name, and the failure domains that it shares with other nodes.
#pragma once

#include <compare>
#include <cstdint>
#include <string>

#include "base/fields.h"
#include "base/id.h"

namespace vnetfs::net {

struct NodeLocation {
  static constexpr std::size_t kNameMax = 64;

  std::string zone;        // nodes without one count as one zone
  std::string machine;     // empty: the node is a machine of its own
  std::string disk;        // names the node within its machine
  std::string disk_class;  // such as "ssd"; policies choose disks by it
  // Equal for the nodes of a machine that divide one disk; 0: the node has a disk of its own. Names cannot tell that,
  // since unrelated directories may have the same one.
  std::uint64_t shared_disk = 0;
  bool encrypted = false;  // never changes for a node
  bool read_only = false;  // it serves its chunks, and takes no more

  // Whether no name is longer than kNameMax.
  bool valid() const;
  auto operator<=>(const NodeLocation&) const = default;
  VORTEX_FIELDS(zone, machine, disk, disk_class, shared_disk, kExtensions, encrypted, read_only)
};

// Lower for faster disk classes.
inline int speed_rank(const std::string& disk_class) { return disk_class == "nvme" ? 0 : disk_class == "ssd" ? 1 : 2; }

// "alpha/disk2", or the beginning of the id for a node without names.
std::string node_name(const NodeId& id, const NodeLocation& location);
// "alpha/disk2@3f2a91c0", for a node whose name another one has too. Commands accept it.
std::string qualified_node_name(const NodeId& id, const NodeLocation& location);

// Numbers that are equal for nodes that fail together. A disk is in one machine, and a machine in one zone.
struct FailureDomains {
  std::uint64_t zone = 0, machine = 0, disk = 0;
};

FailureDomains domains_of(const NodeId& id, const NodeLocation& location);

}  // namespace vnetfs::net
