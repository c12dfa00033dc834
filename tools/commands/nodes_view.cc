#include "tools/commands/nodes_view.h"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <tuple>

#include "tools/cli/text_table.h"
#include "tools/commands/json_list.h"

namespace vnetfs {

namespace {
void sort_nodes(std::vector<NodeView>& nodes) {
  std::sort(nodes.begin(), nodes.end(), [](const NodeView& a, const NodeView& b) {
    return std::tie(a.zone, a.address, a.id) < std::tie(b.zone, b.address, b.id);
  });
}

std::string used_text(const NodeView& node) {
  if (node.capacity == 0) return human_size(node.used);
  double share = static_cast<double>(node.used) / static_cast<double>(node.capacity);
  return human_size(node.used) + " (" + human_share(share) + ")";
}

nlohmann::json node_json(const NodeView& node) {
  return {{"id", node.id.hex()},       {"address", node.address},   {"zone", node.zone}, {"health", node.health},
          {"state", node.state},       {"capacity", node.capacity}, {"used", node.used}, {"leads", node.leads},
          {"uptime_s", node.uptime_s}, {"version", node.version}};
}

std::string count_line(const std::vector<NodeView>& nodes) {
  std::map<std::string, std::size_t> counts;
  for (const NodeView& node : nodes) ++counts[node.health];
  std::string text = counted(nodes.size(), "node", "nodes");
  for (const auto& [health, count] : counts) text += ", " + std::to_string(count) + " " + health;
  return text + "\n";
}
}  // namespace

std::size_t distinct_digits(const std::vector<NodeId>& ids) {
  std::vector<NodeId> sorted = ids;
  std::sort(sorted.begin(), sorted.end());
  std::size_t digits = 8;
  for (std::size_t i = 1; i < sorted.size(); ++i) {
    if (sorted[i] == sorted[i - 1]) continue;
    digits = std::max(digits, static_cast<std::size_t>(sorted[i].distance(sorted[i - 1]).leading_zeros()) / 4 + 1);
  }
  return digits;
}

std::string nodes_text(std::vector<NodeView> nodes) {
  sort_nodes(nodes);
  std::vector<NodeId> ids;
  for (const NodeView& node : nodes) ids.push_back(node.id);
  std::size_t digits = distinct_digits(ids);
  TextTable table{"NODE", "ADDRESS", "ZONE", "HEALTH", "STATE", ">CAPACITY", ">USED", ">LEADS", ">UP", "VERSION"};
  for (const NodeView& node : nodes) {
    bool up = node.health != "dead";
    table.row({node.id.hex().substr(0, digits), node.address, node.zone.empty() ? "-" : node.zone, node.health,
               node.state, human_size(node.capacity), up ? used_text(node) : "-", up ? std::to_string(node.leads) : "-",
               up ? human_age(node.uptime_s) : "-", node.version.empty() ? "-" : node.version});
  }
  return table.to_text() + count_line(nodes);
}

nlohmann::json nodes_json(std::vector<NodeView> nodes) {
  sort_nodes(nodes);
  return json_list(nodes, node_json);
}

}  // namespace vnetfs
