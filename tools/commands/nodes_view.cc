#include "tools/commands/nodes_view.h"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <tuple>

#include "node/client/health/node_names.h"
#include "tools/cli/text_table.h"
#include "tools/commands/json_list.h"

namespace vnetfs {

namespace {
void sort_nodes(std::vector<NodeView>& nodes) {
  std::sort(nodes.begin(), nodes.end(), [](const NodeView& a, const NodeView& b) {
    return std::tie(a.location.zone, a.address, a.id) < std::tie(b.location.zone, b.address, b.id);
  });
}

std::string used_text(const NodeView& node) {
  if (node.capacity == 0) return human_size(node.used);
  double share = static_cast<double>(node.used) / static_cast<double>(node.capacity);
  return human_size(node.used) + " (" + human_share(share) + ")";
}

nlohmann::json node_json(const NodeView& node) {
  return {{"id", node.id.hex()},
          {"address", node.address},
          {"name", node.name},
          {"machine", node::machine_name(node.id, node.location)},
          {"class", node.location.disk_class},
          {"encrypted", node.location.encrypted},
          {"read_only", node.location.read_only},
          {"zone", node.location.zone},
          {"maintenance", node.maintenance},
          {"health", node.health},
          {"state", node.state},
          {"capacity", node.capacity},
          {"used", node.used},
          {"leads", node.leads},
          {"uptime_s", node.uptime_s},
          {"level_newest", node.level_newest},
          {"version", node.version}};
}

std::ptrdiff_t count_encrypted(const std::vector<NodeView>& nodes) {
  return std::ranges::count_if(nodes, [](const NodeView& node) { return node.location.encrypted; });
}

std::string count_line(const std::vector<NodeView>& nodes) {
  std::map<std::string, std::size_t> counts;
  for (const NodeView& node : nodes) ++counts[node.health];
  std::set<std::string> machines;
  for (const NodeView& node : nodes) machines.insert(node::machine_name(node.id, node.location));
  std::string text =
      counted(machines.size(), "machine", "machines") + " with " + counted(nodes.size(), "node", "nodes");
  for (const auto& [health, count] : counts) text += ", " + std::to_string(count) + " " + health;
  if (const auto count = count_encrypted(nodes); count > 0) text += ", " + std::to_string(count) + " encrypted";
  return text + "\n";
}
}  // namespace

std::string nodes_text(std::vector<NodeView> nodes) {
  std::ranges::stable_sort(nodes, node::listed_before<NodeView>);
  auto cell = [](const std::string& text) { return text.empty() ? "-" : text; };
  const bool some_encrypted = count_encrypted(nodes) > 0;
  TextTable table{"NODE",      "ADDRESS", "ZONE",   "CLASS", "HEALTH", "STATE",
                  ">CAPACITY", ">USED",   ">LEADS", ">UP",   "VERSION"};
  for (const NodeView& node : nodes) {
    bool up = node.health != "dead";
    std::string state = node.state;
    if (node.maintenance) state = state == "active" ? "maintenance" : state + ",maintenance";
    if (node.location.read_only) state += ",read-only";
    if (some_encrypted && !node.location.encrypted) state += ",unencrypted";
    table.row({node.name, node.address, cell(node.location.zone), cell(node.location.disk_class), node.health, state,
               human_size(node.capacity), up && !node.used_hidden ? used_text(node) : "-",
               up ? std::to_string(node.leads) : "-", up ? human_age(node.uptime_s) : "-", cell(node.version)});
  }
  return table.to_text() + count_line(nodes);
}

nlohmann::json nodes_json(std::vector<NodeView> nodes) {
  sort_nodes(nodes);
  return json_list(nodes, node_json);
}

}  // namespace vnetfs
