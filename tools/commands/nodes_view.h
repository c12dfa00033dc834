// Formats the output of `vortex nodes`, as a table or as JSON.
#pragma once

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "base/id.h"
#include "net/messages/admin.h"

namespace vnetfs {

struct NodeView {
  NodeId id;
  std::string address;
  std::string name;
  net::NodeLocation location;
  bool maintenance = false;
  std::string health;  // alive, suspect, dead
  std::string state;   // joining, active, draining, left
  std::uint64_t capacity = 0;
  std::uint64_t used = 0;
  bool used_hidden = false;  // from this access key
  std::uint64_t leads = 0;   // partitions
  std::uint64_t uptime_s = 0;
  std::string version;
  std::uint16_t level_newest = 0;
};

// Sorted by zone, machine and disk, and followed by a line with totals.
std::string nodes_text(std::vector<NodeView> nodes);
// The list `nodes`, sorted by zone and address.
nlohmann::json nodes_json(std::vector<NodeView> nodes);

}  // namespace vnetfs
