#include <map>

#include "dht/tables/record_tree.h"
#include "tests/sim/dice.h"
#include "tests/unit/test.h"

namespace vnetfs::dht {
namespace {

Key recent_key(std::uint64_t number) {
  // Some are too long to be remembered.
  return {Id(), ByteVector(1 + number % 80, static_cast<std::uint8_t>(number / 80))};
}

Version recent_version(const RecordTree& tree, const Key& key) {
  const PackedRecordPtr record = tree.find_cached(key).value();
  return record ? record->version() : 0;
}

}  // namespace

TEST_CASE("a look-up finds the present record, whatever was looked up before") {
  sim::Dice dice(1);
  RecordTree tree;
  std::map<Key, Version> model;
  for (Version version = 1; version < 20'000; ++version) {
    const Key key = recent_key(dice.below(dice.one_in(2) ? 4 : 400));
    REQUIRE(recent_version(tree, key) == model[key]);
    if (dice.one_in(2)) continue;
    const bool deletes = dice.one_in(3);
    tree.put(deletes ? PackedRecord::tombstone(key, version) : PackedRecord::make(key, version, ByteView(), false),
             tree.find(key));
    model[key] = deletes ? 0 : version;
  }
  tree.restore(RecordTotals(), {}, 0);
  for (const auto& [key, version] : model) REQUIRE(recent_version(tree, key) == 0);
}

TEST_CASE("a repeated look-up reads neither buffers nor tables") {
  RecordTree tree;
  const Key key = recent_key(1);
  EXPECT_EQ(recent_version(tree, key), 0);
  const std::uint64_t before = record_lookups();
  EXPECT_EQ(recent_version(tree, key), 0);
  tree.put(PackedRecord::make(key, 7, ByteView(), false), nullptr);
  EXPECT_EQ(recent_version(tree, key), 7);
  EXPECT_EQ(record_lookups(), before);
}

}  // namespace vnetfs::dht
