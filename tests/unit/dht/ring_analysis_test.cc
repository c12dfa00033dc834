#include <cmath>
#include <numeric>

#include "base/hash.h"
#include "dht/ring/analysis.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::dht;

namespace {

constexpr std::uint64_t kTiB = std::uint64_t(1) << 40;

RingNode node_in(std::size_t number, const std::string& zone, std::uint64_t weight = kTiB) {
  return RingNode{sha256(as_bytes("node" + std::to_string(number))), weight, {zone}};
}

// A ring with this many nodes in each zone.
Ring ring_of(const std::vector<std::pair<std::string, std::size_t>>& zones) {
  std::vector<RingNode> nodes;
  for (const auto& [zone, count] : zones)
    for (std::size_t i = 0; i < count; ++i) nodes.push_back(node_in(nodes.size(), zone));
  return Ring(std::move(nodes));
}

}  // namespace

TEST_CASE("shares add up to one and follow the weights") {
  Ring ring({node_in(1, "", kTiB), node_in(2, "", 2 * kTiB), node_in(3, "", 5 * kTiB)});
  std::vector<double> share = shares(ring, 1);
  EXPECT(std::abs(std::accumulate(share.begin(), share.end(), 0.0) - 1) < 1e-9);
  for (std::size_t i = 0; i < ring.size(); ++i) {
    double fair = static_cast<double>(ring.node(i).weight) / static_cast<double>(8 * kTiB);
    EXPECT(std::abs(share[i] - fair) < 0.02);
  }
  EXPECT(shares(Ring(), 3).empty());
  // More copies than nodes: every node holds everything.
  for (double part : shares(ring, 5)) EXPECT(std::abs(part - 1.0 / 3) < 1e-9);
}

TEST_CASE("there is no warning if zones are balanced or not used") {
  EXPECT(placement_warnings(ring_of({{"", 5}}), 3).empty());
  EXPECT(placement_warnings(ring_of({{"a", 3}, {"b", 3}, {"c", 3}}), 3).empty());
  EXPECT(placement_warnings(ring_of({{"a", 1}, {"b", 1}, {"c", 1}, {"d", 1}}), 3).empty());
  EXPECT(placement_warnings(Ring(), 3).empty());
}

TEST_CASE("copies that must share a zone cause a warning") {
  std::vector<std::string> warnings = placement_warnings(ring_of({{"a", 4}, {"b", 4}}), 3);
  REQUIRE_EQ(warnings.size(), 1);
  EXPECT(warnings[0].contains("3 copies must share a zone"));
  EXPECT(placement_warnings(ring_of({{"a", 4}, {"b", 4}}), 2).empty());
}

TEST_CASE("copies that must share the only zone cause a warning if it has a name") {
  std::vector<std::string> warnings = placement_warnings(ring_of({{"a", 4}}), 3);
  REQUIRE_EQ(warnings.size(), 1);
  EXPECT(warnings[0].contains("3 copies must share a zone: there is only one zone"));
  EXPECT(placement_warnings(ring_of({{"a", 1}}), 3).empty());
}

TEST_CASE("nodes without a zone cause a warning if others have one") {
  std::vector<std::string> warnings = placement_warnings(ring_of({{"a", 3}, {"b", 3}, {"", 3}}), 3);
  REQUIRE_EQ(warnings.size(), 1);
  EXPECT(warnings[0].contains("3 nodes have no zone"));
}

TEST_CASE("a zone that is too small for its share causes a warning") {
  // Each of three zones holds a copy of everything; the third has a ninth of the capacity.
  std::vector<std::string> warnings = placement_warnings(ring_of({{"a", 4}, {"b", 4}, {"c", 1}}), 3);
  REQUIRE_EQ(warnings.size(), 1);
  EXPECT(warnings[0].contains("Zone \"c\" is too small: it must hold 33%"));
}

TEST_CASE("a preview shows how much data would move between which nodes") {
  Ring before = ring_of({{"", 9}});
  RingNode joining = node_in(100, "");
  Ring after = with_node(before, joining);
  RingPreview preview = preview_bytes(before, after, 3, 90 * kTiB);
  EXPECT(std::abs(static_cast<double>(preview.moved) / static_cast<double>(kTiB) - 9) < 0.5);
  EXPECT_LE(preview.share, 1.1 * preview.ideal);
  REQUIRE_EQ(preview.moves.size(), 9);
  std::uint64_t sum = 0;
  for (const RingPreview::Move& move : preview.moves) {
    EXPECT_EQ(move.to, joining.id);
    sum += move.bytes;
  }
  EXPECT(std::abs(static_cast<double>(sum) - static_cast<double>(preview.moved)) < 100);
  // The reverse change moves the same bytes.
  RingPreview back = preview_bytes(after, without_node(after, joining.id), 3, 90 * kTiB);
  EXPECT(std::abs(static_cast<double>(back.moved) - static_cast<double>(preview.moved)) < 1000);
  for (const RingPreview::Move& move : back.moves) EXPECT_EQ(move.from, joining.id);
}

TEST_CASE("a preview warns only of what a change would make worse") {
  Ring three = ring_of({{"a", 3}, {"b", 3}, {"c", 1}});
  NodeId last;
  for (std::size_t i = 0; i < three.size(); ++i)
    if (three.node(i).location.zone == "c") last = three.node(i).id;
  RingPreview worse = preview_bytes(three, without_node(three, last), 3, kTiB);
  REQUIRE_EQ(worse.warnings.size(), 1);
  EXPECT(worse.warnings[0].contains("must share a zone"));
  EXPECT(preview_bytes(three, three, 3, kTiB).warnings.empty());
  EXPECT_EQ(preview_bytes(three, three, 3, kTiB).moved, 0);
}

TEST_CASE("a node that grows takes data from all others and moves nothing else") {
  Ring before = ring_of({{"", 10}});
  RingNode grown = before.node(0);
  grown.weight *= 2;
  RingPreview preview = preview_bytes(before, with_node(before, grown), 3, kTiB);
  EXPECT_GT(preview.moved, 0);
  for (const RingPreview::Move& move : preview.moves) EXPECT_EQ(move.to, grown.id);
}

TEST_CASE("a machine that is too small for its share causes a warning") {
  std::vector<RingNode> nodes;
  for (const char* machine : {"a", "a", "b", "b", "c"})
    nodes.emplace_back(node_in(nodes.size(), "")).location.machine = machine;
  const std::vector<std::string> warnings = placement_warnings(Ring(nodes), 3);
  REQUIRE_EQ(warnings.size(), 1);
  EXPECT(warnings[0].starts_with("Machine \"c\" is too small: it must hold 33%"));
}
