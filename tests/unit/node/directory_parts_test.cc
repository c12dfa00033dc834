// Split directories, used by nodes with different cached knowledge about them.
#include <algorithm>

#include "tests/unit/node/file_rig.h"
#include "tests/unit/node/tree_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

// A name, chosen by `number`, that belongs to the part.
std::string name_in_part(Part part, int number) {
  for (int i = 0;; ++i) {
    std::string name = "f" + std::to_string(i);
    const bool inside = hash_of(name) >> (32 - part.depth) == part.prefix;
    if (inside && number-- == 0) return name;
  }
}

Task<void> split_part(Tree* tree, Id directory, Part part) {
  (void)(co_await tree->parts().split(directory, part, seconds(10))).ok();
}

// Two nodes, and a directory with a file in the lower half, which is one part, and many files in the upper half.
struct TwoNodes {
  static constexpr int kMany = 600;

  TwoNodes() : records(rig.machine.env(), rig.partitions), tree(rig.machine.env(), records), names(tree) {
    auto made = rig.mkdir("/d");
    REQUIRE(made.ok());
    directory = made->id;
    split(Part());
    REQUIRE(rig.put(path(lower, 0), "stays").ok());
    for (int i = 0; i < kMany; ++i) REQUIRE(rig.put(path(upper, i), "goes").ok());
  }
  ~TwoNodes() {
    EXPECT(rig.run([&](Env&) { return TreeRig::stopped(tree); }).ok());
  }

  std::string path(Part part, int number) const { return "/d/" + name_in_part(part, number); }
  void split(Part part) {
    rig.machine.spawn(split_part(&rig.tree, directory, part));
    rig.world.run_for(seconds(5));
  }
  std::size_t parts_that_move() {
    auto parts = rig.run([&](Env&) { return tree.parts().all(directory, seconds(10)); });
    REQUIRE(parts.ok());
    return static_cast<std::size_t>(std::ranges::count_if(*parts, &PartState::moving));
  }
  // The second node sees the upper half during its split and is not updated afterwards.
  void split_upper_half() {
    dht::LocalRecordsOptions slow;
    slow.delay_max = milliseconds(5);
    rig.records.set_options(slow);
    rig.machine.spawn(split_part(&rig.tree, directory, upper));
    dht::Key fork = key_of(partition_key_of(directory, upper), RecordKind::fork);
    REQUIRE(rig.world.run_until([&] { return rig.partitions.get(fork).has_value(); }, seconds(5)));
    REQUIRE_EQ(parts_that_move(), 1);
    rig.world.run_for(seconds(10));
    rig.records.set_options(dht::LocalRecordsOptions());
  }
  void empty_upper_half() {
    for (int i = 0; i < kMany; ++i) {
      Status gone = rig.unlink(path(upper, i));
      REQUIRE((gone.ok() || gone.is(Code::not_found)));
    }
  }
  // Stores a file through the second node.
  Result<Inode> put(const std::string& at, const std::string& text, Change change = Change()) {
    return rig.run([&](Env&) { return names.put(rig.root, at, NewContent::of(as_bytes(text)), Attributes(), change); });
  }
  std::string findings() {
    ConsistencyCheck checker(rig.machine.env(), none);
    AllRecords all(rig.partitions);
    auto report = rig.run([&](Env&) { return checker.run(all); });
    REQUIRE(report.ok());
    std::string text;
    for (const std::string& finding : report->findings) text += finding + "\n";
    return text;
  }

  const Part lower = Part().child_of(0), upper = Part().child_of(1);
  NoNodes none;
  TreeRig rig;
  dht::LocalRecords records;
  Tree tree;
  Namespace names;
  Id directory;
};

}  // namespace

TEST_CASE("a node that still considers a completed split in progress finds and changes the same files as others") {
  TwoNodes nodes;
  nodes.split_upper_half();
  nodes.empty_upper_half();
  EXPECT(nodes.rig.rmdir("/d").is(Code::not_empty));
  const std::string replaced = nodes.path(nodes.upper, 0), kept = nodes.path(nodes.upper, 1);
  REQUIRE(nodes.rig.put(replaced, "old").ok());
  REQUIRE(nodes.rig.put(kept, "old").ok());
  REQUIRE(nodes.put(replaced, "new").ok());
  EXPECT_EQ(nodes.rig.read(replaced).value(), "new");
  Change absent;
  absent.only_if.absent = true;
  EXPECT(nodes.put(kept, "new", absent).is(Code::exists));
  EXPECT_EQ(nodes.rig.read(kept).value(), "old");
  EXPECT_EQ(nodes.findings(), "");
}

TEST_CASE("a refused removal does not lose the record of an executed operation") {
  TwoNodes nodes;
  nodes.split_upper_half();
  Change change;
  change.operation.emplace().fill(1);
  const std::string gone = nodes.path(nodes.upper, 0);
  auto unlink = [&](Env&) { return nodes.rig.names.unlink(nodes.rig.root, gone, change); };
  REQUIRE(nodes.rig.run(unlink).ok());
  nodes.empty_upper_half();
  EXPECT(nodes.rig.rmdir("/d").is(Code::not_empty));
  // The answer was lost, so the operation is repeated.
  change.is_retry = true;
  EXPECT(nodes.rig.run(unlink).ok());
}

TEST_CASE("an operation done before a split is not repeated by a node that does not know of the split") {
  TwoNodes nodes;
  Change change;
  change.operation.emplace().fill(1);
  const std::string gone = nodes.path(nodes.upper, 0);
  REQUIRE(nodes.rig.run([&](Env&) { return nodes.rig.names.unlink(nodes.rig.root, gone, change); }).ok());
  REQUIRE(nodes.rig.put(gone, "another file").ok());
  nodes.split(nodes.upper);
  change.is_retry = true;
  EXPECT(nodes.rig.run([&](Env&) { return nodes.names.unlink(nodes.rig.root, gone, change); }).ok());
  EXPECT_EQ(nodes.rig.read(gone).value(), "another file");
}

namespace {

TreeOptions small_parts() {
  TreeOptions options;
  options.parts.entries_max = 20;
  options.parts.count_one_in = 1;
  return options;
}

// As left by a slow node: one name exists in both parts, which moving cannot resolve.
void begin_split(TreeRig& rig, const Id& directory, const std::string& stuck) {
  PartFork fork;
  fork.directory = directory;
  fork.moving = true;
  BatchPlan plan;
  plan.erase(key_of(directory, RecordKind::part));
  plan.write(key_of(directory, RecordKind::fork), encode_record(fork));
  for (int side = 0; side < 2; ++side) {
    PartHeader header;
    header.directory = directory;
    header.part = Part().child_of(side);
    plan.write(key_of(partition_key_of(directory, header.part), RecordKind::part), encode_record(header));
  }
  if (!stuck.empty()) {
    auto entry = rig.partitions.get(entry_key(directory, stuck));
    REQUIRE(entry.has_value());
    plan.write(entry_key(partition_key_of(directory, Part().child(hash_of(stuck))), stuck), entry->value);
  }
  REQUIRE(rig.partitions.commit(plan.take()).done);
}

void expect_split(TreeRig& rig, const std::string& path, const Id& directory, Duration within) {
  for (int i = 0; i < 40; ++i) REQUIRE(rig.put(path + "/f" + std::to_string(i), "text").ok());
  rig.world.run_for(within);
  auto parts = rig.run([&](Env&) { return rig.tree.parts().all(directory, seconds(1)); });
  REQUIRE(parts.ok());
  EXPECT_GT(parts->size(), 1);
}

}  // namespace

TEST_CASE("a part whose entries are being moved does not prevent the split of others") {
  TreeRig rig(small_parts());
  const Id busy = rig.mkdir("/busy").value().id, other = rig.mkdir("/other").value().id;
  begin_split(rig, busy, "");
  REQUIRE(rig.put("/busy/f", "text").ok());
  expect_split(rig, "/other", other, seconds(1));
}

TEST_CASE("an entry that cannot be moved does not prevent the split of other parts") {
  TreeRig rig(small_parts());
  const Id hurt = rig.mkdir("/hurt").value().id, other = rig.mkdir("/other").value().id;
  REQUIRE(rig.put("/hurt/f", "text").ok());
  begin_split(rig, hurt, "f");
  REQUIRE(rig.put("/hurt/g", "text").ok());
  rig.world.run_for(seconds(4));
  expect_split(rig, "/other", other, seconds(4));
}
