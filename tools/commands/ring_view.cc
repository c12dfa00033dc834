#include "tools/commands/ring_view.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <nlohmann/json.hpp>
#include <numbers>
#include <sstream>
#include <utility>

#include "base/hash.h"
#include "base/units.h"
#include "node/client/health/node_names.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/commands/json_list.h"

namespace vnetfs {

namespace {

constexpr std::string_view kLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
constexpr std::array<int, 6> kZoneColors = {36, 33, 35, 32, 34, 31};
constexpr std::size_t kBarWidth = 20;
constexpr std::size_t kPlannedDisksMax = 256;

struct Line {
  RingNodeView node;
  double share = 0;
  char letter = '-';  // of its arc
  std::size_t zone = 0;
  std::string zone_name() const { return node.location.zone; }
  std::string machine() const { return node::machine_name(node.id, node.location); }
};

// A zone or a machine.
struct GroupLine {
  std::string name;
  char letter = '-';
  std::size_t nodes = 0;
  std::uint64_t capacity = 0;
  double share = 0;
};

// Sorted like `vortex nodes`.
std::vector<Line> lines_of(const RingView& view) {
  dht::Ring ring = ring_of(view);
  std::vector<double> share = dht::shares(ring, view.copies);
  std::map<NodeId, double> by_id;
  for (std::size_t i = 0; i < ring.size(); ++i) by_id[ring.node(i).id] = share[i];
  std::vector<Line> lines;
  for (const RingNodeView& node : view.nodes) lines.push_back({.node = node, .share = by_id[node.id]});
  std::ranges::stable_sort(lines, node::listed_before<RingNodeView>, &Line::node);
  std::map<std::string, std::size_t> arcs;
  for (std::size_t i = 0; i < lines.size(); ++i) {
    Line& line = lines[i];
    if (i > 0) line.zone = lines[i - 1].zone + (line.zone_name() != lines[i - 1].zone_name() ? 1 : 0);
    if (line.share == 0) continue;
    const std::size_t arc =
        arcs.emplace(ring.machines() > 1 ? line.machine() : line.node.name, arcs.size()).first->second;
    line.letter = arc < kLetters.size() ? kLetters[arc] : '*';
  }
  return lines;
}

std::vector<GroupLine> groups_of(const std::vector<Line>& lines, std::string (Line::*name)() const) {
  std::vector<GroupLine> groups;
  for (const Line& line : lines) {
    if (groups.empty() || groups.back().name != (line.*name)()) groups.emplace_back().name = (line.*name)();
    GroupLine& group = groups.back();
    if (line.share > 0) group.letter = line.letter;
    ++group.nodes;
    group.capacity += line.node.weight;
    group.share += line.share;
  }
  return groups;
}

std::string painted(const std::string& text, std::size_t zone, bool color) {
  if (!color) return text;
  return "\x1b[" + std::to_string(kZoneColors[zone % kZoneColors.size()]) + "m" + text + "\x1b[0m";
}

// The node whose arc is at this position, from 0 (the top) clockwise to 1.
const Line* at_turn(const std::vector<Line>& lines, double turn) {
  double sum = 0;
  const Line* last = nullptr;
  for (const Line& line : lines) {
    if (line.share <= 0) continue;
    last = &line;
    sum += line.share;
    if (turn < sum) return &line;
  }
  return last;
}

// Terminal characters are about twice as high as wide.
std::string circle(const std::vector<Line>& lines, const RingStyle& style) {
  std::size_t rows = std::max<std::size_t>(style.rows, 5);
  double radius = (static_cast<double>(rows) - 1) / 2;
  std::size_t columns = 2 * rows - 1;
  std::string text;
  for (std::size_t row = 0; row < rows; ++row) {
    std::string whole;
    for (std::size_t column = 0; column < columns; ++column) {
      double x = (static_cast<double>(column) - static_cast<double>(columns - 1) / 2) / 2;
      double y = radius - static_cast<double>(row);
      double off = std::sqrt(x * x + y * y);
      bool on_ring = off <= radius + 0.25 && off > radius - 1.75;
      double turn = std::atan2(x, y) / (2 * std::numbers::pi);
      const Line* line = on_ring ? at_turn(lines, turn < 0 ? turn + 1 : turn) : nullptr;
      whole += line ? painted(std::string(1, line->letter), line->zone, style.color) : " ";
    }
    whole.erase(whole.find_last_not_of(' ') + 1);
    text += "  " + whole + "\n";
  }
  return text;
}

std::string table_of(const std::vector<Line>& lines, const RingStyle& style) {
  double most = 0;
  for (const Line& line : lines) most = std::max(most, line.share);
  TextTable table{"", "NODE", "ADDRESS", "ZONE", ">WEIGHT", ">SHARE", ""};
  for (std::size_t i = 0; i < lines.size() && i < style.nodes_max; ++i) {
    const Line& line = lines[i];
    std::string length = most > 0 ? bar(line.share / most, kBarWidth) : std::string();
    table.row({std::string(1, line.letter), line.node.name, line.node.address,
               line.zone_name().empty() ? "-" : line.zone_name(),
               line.node.weight == 0 ? "-" : human_size(line.node.weight), human_share(line.share),
               line.node.alive ? length : length + " dead"});
  }
  std::string text = table.to_text();
  if (lines.size() > style.nodes_max) text += "… and " + std::to_string(lines.size() - style.nodes_max) + " more\n";
  return text;
}

std::string zone_table(const std::vector<GroupLine>& zones) {
  TextTable table{"ZONE", ">NODES", ">CAPACITY", ">SHARE"};
  for (const GroupLine& zone : zones)
    table.row({zone.name.empty() ? "-" : zone.name, std::to_string(zone.nodes), human_size(zone.capacity),
               human_share(zone.share)});
  return table.to_text();
}

std::string machine_table(const std::vector<GroupLine>& machines) {
  TextTable table{"", "MACHINE", ">NODES", ">CAPACITY", ">SHARE"};
  for (const GroupLine& machine : machines)
    table.row({std::string(1, machine.letter), machine.name, std::to_string(machine.nodes),
               human_size(machine.capacity), human_share(machine.share)});
  return table.to_text();
}

std::string warning_lines(const std::vector<std::string>& warnings) {
  std::string text;
  for (const std::string& warning : warnings) text += "\nwarning: " + warning + "\n";
  return text;
}

nlohmann::json line_json(const Line& line) {
  return {{"id", line.node.id.hex()},     {"name", line.node.name},   {"machine", line.machine()},
          {"address", line.node.address}, {"zone", line.zone_name()}, {"weight", line.node.weight},
          {"used", line.node.used},       {"alive", line.node.alive}, {"share", line.share}};
}

nlohmann::json machine_json(const GroupLine& machine) {
  return {
      {"machine", machine.name}, {"nodes", machine.nodes}, {"capacity", machine.capacity}, {"share", machine.share}};
}

nlohmann::json zone_json(const GroupLine& zone) {
  return {{"zone", zone.name}, {"nodes", zone.nodes}, {"capacity", zone.capacity}, {"share", zone.share}};
}

}  // namespace

dht::Ring ring_of(const RingView& view) {
  std::vector<dht::RingNode> nodes;
  for (const RingNodeView& node : view.nodes) nodes.push_back(dht::RingNode{node.id, node.weight, node.location});
  return dht::Ring(std::move(nodes));
}

Result<std::vector<dht::RingNode>> planned_nodes(const std::string& text, const RingView& view) {
  auto invalid = [&text](const std::string& why) {
    return Error(Code::invalid_argument, "--with " + text + ": " + why);
  };
  std::istringstream parts(text);
  std::string size;
  std::getline(parts, size, ',');
  std::size_t count = 1;
  if (const std::size_t times = size.find('x'); times != std::string::npos) {
    count = cli::number_in<std::size_t>(size.substr(0, times)).value_or(0);
    size.erase(0, times + 1);
  }
  const auto capacity = parse_size(size);
  if (!capacity.ok() || *capacity == 0)
    return invalid("expected SIZE, SIZE,ZONE or SIZE,machine=NAME, such as 2TiB or, for four disks, 4x2TiB,rack-3");
  if (count == 0 || count > kPlannedDisksMax)
    return invalid("the number of disks must be from 1 to " + std::to_string(kPlannedDisksMax));
  net::NodeLocation location{.machine = "(new)"};
  for (std::string part; std::getline(parts, part, ',');) {
    constexpr std::string_view kMachine = "machine=";
    if (part.starts_with(kMachine) && part != kMachine)
      location.machine = part.substr(kMachine.size());
    else if (location.zone.empty() && !part.contains('='))
      location.zone = part;
    else
      return invalid("expected one zone or machine=NAME instead of '" + part + "'");
  }
  const auto sibling =
      std::ranges::find(view.nodes, location.machine, [](const RingNodeView& node) { return node.location.machine; });
  if (sibling != view.nodes.end()) {
    if (!location.zone.empty() && location.zone != sibling->location.zone)
      return invalid("machine " + location.machine + " is not in zone " + location.zone);
    location.zone = sibling->location.zone;
  }
  std::vector<dht::RingNode> nodes;
  // Shares do not depend on the ids.
  for (std::size_t i = 0; i < count; ++i)
    nodes.push_back({sha256(as_bytes("planned node " + std::to_string(i))), *capacity, location});
  return nodes;
}

std::string ring_text(const RingView& view, const RingStyle& style) {
  std::vector<Line> lines = lines_of(view);
  bool placed = std::any_of(lines.begin(), lines.end(), [](const Line& line) { return line.share > 0; });
  if (!placed) return "no node stores data\n" + table_of(lines, style);
  std::vector<GroupLine> zones = groups_of(lines, &Line::zone_name);
  std::string text = circle(lines, style) + "\n" + table_of(lines, style);
  const std::vector<GroupLine> machines = groups_of(lines, &Line::machine);
  if (machines.size() > 1 && machines.size() < lines.size()) text += "\n" + machine_table(machines);
  if (zones.size() > 1) text += "\n" + zone_table(zones);
  text += "\n" + counted(view.copies, "copy", "copies") + ", " + human_size(view.stored) + " stored\n";
  return text + warning_lines(dht::placement_warnings(ring_of(view), view.copies));
}

nlohmann::json ring_json(const RingView& view) {
  std::vector<Line> lines = lines_of(view);
  return {{"copies", view.copies},
          {"stored", view.stored},
          {"nodes", json_list(lines, line_json)},
          {"machines", json_list(groups_of(lines, &Line::machine), machine_json)},
          {"zones", json_list(groups_of(lines, &Line::zone_name), zone_json)},
          {"warnings", dht::placement_warnings(ring_of(view), view.copies)}};
}

std::string preview_text(const dht::RingPreview& preview, const RingView& before, std::size_t moves_max) {
  if (preview.moves.empty()) return "no data would move\n" + warning_lines(preview.warnings);
  const bool by_machine = preview.moves.size() > moves_max;
  auto name = [&](const NodeId& id) -> std::string {
    const auto node = std::ranges::find(before.nodes, id, &RingNodeView::id);
    if (node == before.nodes.end()) return "(new)";
    return by_machine ? node::machine_name(id, node->location) : node->name;
  };
  using Route = std::pair<std::string, std::string>;
  std::map<Route, std::uint64_t> sums;
  for (const dht::RingPreview::Move& move : preview.moves) sums[{name(move.from), name(move.to)}] += move.bytes;
  std::vector<std::pair<Route, std::uint64_t>> moves(sums.begin(), sums.end());
  std::ranges::stable_sort(moves, [](const auto& a, const auto& b) { return a.second > b.second; });
  std::string text = human_size(preview.moved) + " would move, " + human_share(preview.share) +
                     " of all copies (the possible minimum is " + human_share(preview.ideal) + ")\n\n";
  TextTable table{"FROM", "TO", ">BYTES"};
  for (std::size_t i = 0; i < moves.size() && i < moves_max; ++i) {
    const auto& [route, bytes] = moves[i];
    table.row({route.first, route.second, human_size(bytes)});
  }
  text += table.to_text();
  if (moves.size() > moves_max) text += "… and " + std::to_string(moves.size() - moves_max) + " more\n";
  return text + warning_lines(preview.warnings);
}

nlohmann::json preview_json(const dht::RingPreview& preview) {
  auto move_json = [](const dht::RingPreview::Move& move) -> nlohmann::json {
    return {{"from", move.from.hex()}, {"to", move.to.hex()}, {"bytes", move.bytes}};
  };
  return {{"moved", preview.moved},
          {"share", preview.share},
          {"ideal", preview.ideal},
          {"moves", json_list(preview.moves, move_json)},
          {"warnings", preview.warnings}};
}

}  // namespace vnetfs
