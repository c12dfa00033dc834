#include "node/server/metadata/partners.h"

#include "tests/unit/test.h"

namespace vnetfs::node {

TEST_CASE("nodes that share a Raft group are partners, and changes of this set are announced") {
  Partners partners;
  NodeId one, two;
  one.bytes[0] = 1;
  two.bytes[0] = 2;
  EXPECT(partners.note(7, {one, two}));
  EXPECT(!partners.note(7, {one, two}));
  EXPECT(!partners.note(8, {one}));
  EXPECT(!partners.note(7, {two}));
  EXPECT_EQ(partners.all(), std::vector<NodeId>({one, two}));
  EXPECT(partners.note(8, {}));
  EXPECT(!partners.note(8, {}));
  EXPECT_EQ(partners.all(), std::vector<NodeId>({two}));
  EXPECT(partners.note(7, {}));
  EXPECT(partners.all().empty());
}

}  // namespace vnetfs::node
