#include "chunker/manifest_edit.h"

#include <map>
#include <set>

#include "tests/unit/chunker/support.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::chunker;

namespace {

Extent one_extent(Random& random, std::uint64_t length) {
  Extent extent;
  extent.chunk = random.id();
  extent.length = length;
  extent.stored_size = static_cast<std::uint32_t>(length + kHeaderSize);
  return extent;
}

}  // namespace

TEST_CASE("overwriting one of very many equal extents reads and writes only a few nodes") {
  SeededRandom random(20);
  World world;
  constexpr std::size_t kCount = 200000;
  constexpr std::uint64_t kLength = 4 * kKiB;
  // One repeated chunk, two alternating ones, and four: no node boundary may depend on the records alone.
  for (std::size_t period : {1, 2, 4}) {
    CAPTURE(period);
    std::vector<Extent> kinds, extents;
    for (std::size_t i = 0; i < period; ++i) kinds.push_back(one_extent(random, kLength));
    for (std::size_t i = 0; i < kCount; ++i) extents.push_back(kinds[i % period]);
    MemoryNodes nodes;
    const Manifest manifest = build(extents, nodes);
    for (int round = 0; round < 60; ++round) {
      CAPTURE(round);
      // A whole extent, and a range in the middle of one, which splits it into three.
      std::uint64_t begin = random.below(kCount / 4) * kLength, length = kLength;
      if (round % 2 == 1) begin += 1000, length = 100;
      nodes.loads = 0;
      auto edit = world.run(splice(nodes, manifest, begin, begin + length, {one_extent(random, length)}));
      REQUIRE(edit.ok());
      REQUIRE(nodes.loads <= 60);
      REQUIRE(edit->new_nodes.size() <= 60);
    }
  }
}

TEST_CASE("an edit returns every node once, even if many are equal") {
  SeededRandom random(21);
  World world;
  std::vector<Extent> extents(20000, one_extent(random, 4 * kKiB));
  MemoryNodes nodes;
  Manifest manifest = build(extents, nodes);
  auto edit = world.run(splice(nodes, manifest, 100, 100, extents));
  REQUIRE(edit.ok());
  std::set<ChunkId> ids;
  for (const ManifestNode& node : edit->new_nodes) EXPECT(ids.insert(node.id).second);
  EXPECT_LE(edit->new_nodes.size(), 300);
}

TEST_CASE("an edit that would rewrite too much of a manifest is refused, one below the limit is not") {
  SeededRandom random(22);
  World world;
  constexpr std::uint64_t kLength = 4 * kKiB;
  ManifestBuilder builder;
  MemoryNodes nodes;
  for (std::size_t i = 0; i < kEditBytesMax / kRecordSize + 10000; ++i) {
    builder.add(one_extent(random, kLength));
    nodes.keep(builder.take_nodes());
  }
  const Manifest manifest = builder.finish();
  nodes.keep(builder.take_nodes());
  // An additional extent at the front moves all others.
  EXPECT(world.run(splice(nodes, manifest, 0, 0, {one_extent(random, kLength)})).is(Code::too_large));
  EXPECT(world.run(splice(nodes, manifest, 0, kLength, {one_extent(random, kLength)})).ok());
  EXPECT(world.run(splice(nodes, manifest, manifest.size / 2, manifest.size / 2, {one_extent(random, kLength)})).ok());
  EXPECT(world.run(splice(nodes, manifest, kLength, manifest.size, {})).ok());
}

TEST_CASE("an empty edit leaves the manifest unchanged") {
  SeededRandom random(12);
  World world;
  MemoryNodes nodes;
  const Manifest manifest = build(any_extents(random, 300), nodes);
  for (std::uint64_t at : {std::uint64_t(0), manifest.size / 2, manifest.size, manifest.size}) {
    auto edit = world.run(splice(nodes, manifest, at, at, {}));
    REQUIRE(edit.ok());
    EXPECT(edit->manifest.etag == manifest.etag);
    EXPECT(edit->new_nodes.empty());
  }
}
