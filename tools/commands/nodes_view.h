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
  std::string zone;
  std::string health;  // alive, suspect, dead
  std::string state;   // joining, active, draining, left
  std::uint64_t capacity = 0;
  std::uint64_t used = 0;
  std::uint64_t leads = 0;  // partitions
  std::uint64_t uptime_s = 0;
  std::string version;
};

// Sorted by zone and address, and followed by a line with totals. Ids are shortened but remain distinct.
std::string nodes_text(std::vector<NodeView> nodes);
// The list `nodes`, in the same order.
nlohmann::json nodes_json(std::vector<NodeView> nodes);

// The number of leading digits (at least 8) that distinguish these ids.
std::size_t distinct_digits(const std::vector<NodeId>& ids);

}  // namespace vnetfs
