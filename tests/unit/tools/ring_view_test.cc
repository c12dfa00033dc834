#include "tools/commands/ring_view.h"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <sstream>

#include "base/hash.h"
#include "tests/unit/test.h"
#include "tools/cli/text_table.h"
#include "tools/commands/nodes_view.h"

using namespace vnetfs;

namespace {

constexpr std::uint64_t kTiB = std::uint64_t(1) << 40;

RingView view_of(const std::vector<std::pair<std::string, std::uint64_t>>& zones_and_weights) {
  RingView view;
  for (const auto& [zone, weight] : zones_and_weights) {
    RingNodeView& node = view.nodes.emplace_back();
    node.id = sha256(as_bytes("node" + std::to_string(view.nodes.size())));
    node.address = "10.0.0." + std::to_string(view.nodes.size()) + ":7400";
    node.name = node.id.short_hex();
    node.location.zone = zone;
    node.weight = weight;
  }
  view.stored = 3 * kTiB;
  return view;
}

std::map<char, std::size_t> letters_in(const std::string& text, std::size_t rows) {
  std::map<char, std::size_t> counts;
  std::istringstream lines(text);
  std::string line;
  for (std::size_t i = 0; i < rows && std::getline(lines, line); ++i)
    for (char c : line)
      if (c != ' ') ++counts[c];
  return counts;
}

bool has(const std::string& text, std::string_view part) { return text.contains(part); }

NodeView node_view(const std::string& address, const std::string& zone, const std::string& health) {
  NodeView node;
  node.id = sha256(as_bytes(address));
  node.address = address;
  node.name = node.id.short_hex();
  node.location.zone = zone;
  node.health = health;
  node.state = "active";
  node.capacity = 2 * kTiB;
  node.used = kTiB / 2;
  node.leads = 12;
  node.uptime_s = 3700;
  node.version = "0.1.0";
  return node;
}

}  // namespace

TEST_CASE("columns fit their content, and numbers are right-aligned") {
  TextTable table{"NAME", ">SIZE"};
  EXPECT_EQ(table.to_text(), "");
  table.row({"käse", "1"});
  table.row({"x", "12345"});
  EXPECT_EQ(table.to_text(), "NAME   SIZE\nkäse      1\nx     12345\n");
}

TEST_CASE("control characters in a zone name do not reach the terminal") {
  TextTable table{"ZONE"};
  table.row({"a\x1b[31m\nb"});
  EXPECT_EQ(table.to_text(), "ZONE\na[31mb\n");
}

TEST_CASE("sizes, shares and ages have a short format") {
  EXPECT_EQ(human_size(0), "0 B");
  EXPECT_EQ(human_size(1023), "1023 B");
  EXPECT_EQ(human_size(1024), "1.0 KiB");
  EXPECT_EQ(human_size(1536), "1.5 KiB");
  EXPECT_EQ(human_size((std::uint64_t(1) << 20) - 1), "1.0 MiB");
  EXPECT_EQ(human_size(~std::uint64_t(0)), "16.0 EiB");
  EXPECT_EQ(human_share(0.1234), "12.3%");
  EXPECT_EQ(human_age(0), "0s");
  EXPECT_EQ(human_age(59), "59s");
  EXPECT_EQ(human_age(61), "1m 1s");
  EXPECT_EQ(human_age(3600), "1h");
  EXPECT_EQ(human_age(90'061), "1d 1h");
}

TEST_CASE("the length of a bar matches its share and is limited") {
  EXPECT_EQ(bar(0, 4), "    ");
  EXPECT_EQ(bar(0.5, 4), "██  ");
  EXPECT_EQ(bar(1.0 / 32, 4), "▏   ");
  EXPECT_EQ(bar(1, 4), "████");
  EXPECT_EQ(bar(7, 4), "████");
  EXPECT_EQ(bar(-1, 2), "  ");
  for (int i = 0; i <= 100; ++i) EXPECT_EQ(text_width(bar(i / 100.0, 20)), 20);
}

TEST_CASE("the length of an arc matches the node's share") {
  RingView view = view_of({{"", kTiB}, {"", kTiB}, {"", 2 * kTiB}});
  view.copies = 1;
  RingStyle style;
  std::map<char, std::size_t> letters = letters_in(ring_text(view, style), style.rows);
  REQUIRE_EQ(letters.size(), 3);
  std::size_t all = letters['A'] + letters['B'] + letters['C'];
  EXPECT(std::abs(static_cast<double>(letters['C']) / static_cast<double>(all) - 0.5) < 0.1);
  EXPECT(std::abs(static_cast<double>(letters['A']) / static_cast<double>(all) - 0.25) < 0.1);
}

TEST_CASE("the drawing has the requested number of rows and no trailing spaces") {
  for (std::size_t rows : {5, 9, 17, 30}) {
    RingStyle style;
    style.rows = rows;
    RingView view = view_of({{"a", kTiB}, {"b", kTiB}, {"c", kTiB}});
    std::istringstream lines(ring_text(view, style));
    std::string line;
    for (std::size_t i = 0; i < rows; ++i) {
      REQUIRE(std::getline(lines, line));
      REQUIRE(!line.empty());
      EXPECT(line.back() != ' ');
      EXPECT_LE(line.size(), 2 * rows + 1);
    }
    std::getline(lines, line);
    EXPECT_EQ(line, "");
  }
}

TEST_CASE("the ring shows the share, zone and weight of each node, and warns when copies must share a zone") {
  RingView view = view_of({{"rack-a", kTiB}, {"rack-b", kTiB}, {"rack-b", 0}});
  view.nodes[0].alive = false;
  std::string text = ring_text(view, RingStyle());
  EXPECT(has(text, "rack-a"));
  EXPECT(has(text, "50.0%"));
  EXPECT(has(text, "1.0 TiB"));
  EXPECT(has(text, " dead"));
  EXPECT(has(text, "3 copies, 3.0 TiB stored"));
  EXPECT(!has(text, "warning"));  // two nodes hold two copies, in two zones
  RingView crowded = view_of({{"rack-a", kTiB}, {"rack-a", kTiB}, {"rack-b", kTiB}, {"rack-b", kTiB}});
  EXPECT(has(ring_text(crowded, RingStyle()), "warning: 3 copies must share a zone"));
}

TEST_CASE("a long list of nodes ends with the number of omitted ones") {
  RingView view;
  for (int i = 0; i < 100; ++i) {
    RingView one = view_of({{"", kTiB}});
    one.nodes[0].id = sha256(as_bytes(std::to_string(i)));
    view.nodes.push_back(one.nodes[0]);
  }
  std::string text = ring_text(view, RingStyle());
  EXPECT(has(text, "… and 60 more\n"));
}

TEST_CASE("a ring without nodes that accept data is reported") {
  EXPECT(has(ring_text(RingView(), RingStyle()), "no node stores data"));
  EXPECT(has(ring_text(view_of({{"", 0}}), RingStyle()), "no node stores data"));
  EXPECT_EQ(ring_json(RingView()).at("nodes").size(), 0);
}

TEST_CASE("colours depend on the zone and are off by default") {
  RingView view = view_of({{"a", kTiB}, {"b", kTiB}, {"c", kTiB}});
  RingStyle style;
  EXPECT(!has(ring_text(view, style), "\x1b["));
  style.color = true;
  std::string text = ring_text(view, style);
  EXPECT(has(text, "\x1b[36mA\x1b[0m"));
  EXPECT(has(text, "\x1b[33mB\x1b[0m"));
}

TEST_CASE("the shares in the ring's JSON add up to one") {
  nlohmann::json json = ring_json(view_of({{"a", kTiB}, {"a", kTiB}, {"b", kTiB}, {"c", kTiB}}));
  double sum = 0;
  for (const auto& node : json.at("nodes")) sum += node.at("share").get<double>();
  EXPECT(std::abs(sum - 1) < 1e-9);
  EXPECT_EQ(json.at("zones").size(), 3);
  EXPECT_EQ(json.at("zones")[0].at("nodes"), 2);
  EXPECT_EQ(json.at("copies"), 3);
  EXPECT(json.at("warnings").is_array());
}

TEST_CASE("a preview shows how much data would move between which nodes") {
  RingView view = view_of({{"", kTiB}, {"", kTiB}, {"", kTiB}});
  dht::Ring before = ring_of(view);
  dht::RingNode joining{sha256(as_bytes("new")), kTiB, {}};
  dht::RingPreview preview = dht::preview_bytes(before, dht::with_node(before, joining), 3, view.stored);
  std::string text = preview_text(preview, view);
  EXPECT(has(text, "would move, 25."));
  EXPECT(has(text, "(new)"));
  EXPECT(has(text, view.nodes[0].name));
  EXPECT_EQ(preview_json(preview).at("moves").size(), 3);
  EXPECT(has(preview_text(dht::preview_bytes(before, before, 3, view.stored), view), "no data would move"));
  preview = dht::preview_bytes(before, dht::without_node(before, view.nodes[0].id), 3, view.stored);
  EXPECT(has(preview_text(preview, view), "Too few machines or disks would remain for 3 copies"));
}

TEST_CASE("nodes are ordered by zone and address, and counted by health") {
  std::vector<NodeView> nodes = {node_view("10.0.0.9:7400", "b", "alive"), node_view("10.0.0.1:7400", "b", "dead"),
                                 node_view("10.0.0.5:7400", "a", "alive")};
  std::string text = nodes_text(nodes);
  EXPECT(text.find("10.0.0.5") < text.find("10.0.0.1"));
  EXPECT(text.find("10.0.0.1") < text.find("10.0.0.9"));
  EXPECT(has(text, "512.0 GiB (25.0%)"));
  EXPECT(has(text, "1h 1m"));
  EXPECT(has(text, "3 nodes, 2 alive, 1 dead\n"));
  nlohmann::json json = nodes_json(nodes);
  REQUIRE_EQ(json.size(), 3);
  for (const char* field :
       {"id", "address", "zone", "health", "state", "capacity", "used", "leads", "uptime_s", "version"})
    EXPECT(json[0].contains(field));
  EXPECT_EQ(json[0].at("address"), "10.0.0.5:7400");
}

TEST_CASE("the ring and its previews know machines") {
  RingView view = view_of(std::vector<std::pair<std::string, std::uint64_t>>(30, {"east", kTiB}));
  for (std::size_t i = 0; i < view.nodes.size(); ++i) {
    RingNodeView& node = view.nodes[i];
    node.location.machine = "m" + std::to_string(i / 10);
    node.location.disk = "disk" + std::to_string(i % 10 + 1);
    node.name = node_name(node.id, node.location);
  }
  const std::string text = ring_text(view, RingStyle());
  EXPECT_EQ(letters_in(text, RingStyle().rows).size(), 3);
  EXPECT(text.find("m0/disk2") < text.find("m0/disk10"));
  EXPECT_EQ(ring_json(view).at("machines").size(), 3);
  const auto added = planned_nodes("4x2TiB,machine=m1", view);
  REQUIRE(added.ok());
  REQUIRE_EQ(added->size(), 4);
  EXPECT_EQ(added->back().location.zone, "east");
  dht::Ring after = ring_of(view);
  for (const dht::RingNode& node : *added) after = dht::with_node(after, node);
  EXPECT_EQ(after.machines(), 3);
  EXPECT(has(preview_text(dht::preview_bytes(ring_of(view), after, 3, view.stored), view), "m1    (new)"));
  for (const char* wrong : {"", "0x1TiB", "999x1TiB", "1TiB,a,b", "1TiB,machine=", "1TiB,west,machine=m1"})
    EXPECT(!planned_nodes(wrong, view).ok());
}
