#include "net/messages/location.h"

#include <algorithm>

#include "base/hash.h"

namespace vnetfs::net {

bool NodeLocation::valid() const {
  return std::max({zone.size(), machine.size(), disk.size(), disk_class.size()}) <= kNameMax;
}

std::string node_name(const NodeId& id, const NodeLocation& location) {
  if (location.machine.empty()) return id.short_hex();
  return location.disk.empty() ? location.machine : location.machine + "/" + location.disk;
}

std::string qualified_node_name(const NodeId& id, const NodeLocation& location) {
  return location.machine.empty() ? id.hex() : node_name(id, location) + "@" + id.short_hex();
}

FailureDomains domains_of(const NodeId& id, const NodeLocation& location) {
  const std::uint64_t zone = xxh3(as_bytes(location.zone)), own = xxh3(id.bytes);
  const std::uint64_t machine = location.machine.empty() ? own : xxh3(as_bytes(location.machine), zone);
  return {zone, machine, location.shared_disk == 0 ? own : machine ^ location.shared_disk};
}

}  // namespace vnetfs::net
