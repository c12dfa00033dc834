// Whole trees: listing them page by page, and their balance over the partitions.
#include "node/server/namespace/tree_listing.h"

#include <algorithm>

#include "node/model/schema/object_names.h"
#include "node/server/metadata/partition_sizes.h"
#include "tests/sim/dice.h"
#include "tests/unit/node/file_rig.h"

namespace vnetfs::node {

namespace {

struct ListedRig : FileRig {
  Inode mkdir(const std::string& path) {
    return run([&](Env&) { return names.mkdir(root, path, Attributes(), Change()); }).value();
  }
  // Appends the paths of one page to `found`, each with the content of its file. Returns whether more follows.
  Result<bool> page(const std::string& path, TreeQuery& query, std::vector<std::string>& found, Caller caller) {
    ASSIGN_OR_RETURN(TreePage listed, run([&](Env&) { return service.list_tree(caller, path, query, seconds(5)); }));
    EXPECT_LE(listed.entries.size(), query.max);
    for (const TreeListed& entry : listed.entries) {
      query.after.resize(entry.depth);
      query.after.push_back(entry.name);
      std::string& text = found.emplace_back();
      for (const std::string& name : query.after) text += "/" + name;
      if (entry.content) text += "=" + std::string(as_text(*entry.content));
      if (entry.inode.type == FileType::directory) query.after.emplace_back();
    }
    return listed.more;
  }
  std::vector<std::string> all(const std::string& path, std::uint32_t max, TreeQuery query = TreeQuery()) {
    query.max = max;
    query.content = true;
    std::vector<std::string> found;
    while (page(path, query, found, root).value()) {
    }
    return found;
  }
};

using ListedPaths = std::vector<std::string>;

}  // namespace

TEST_CASE("a tree is listed in the same order with pages of any size, also if directories are split") {
  ListedRig rig;
  sim::Dice dice(3);
  const Id top = rig.mkdir("/t").id;
  ListedPaths directories(1), expected;
  for (int i = 100; i < 400; ++i) {
    const std::string path = (i % 4 == 0 ? "" : directories[dice.below(directories.size())]) + "/" + std::to_string(i);
    const bool directory = dice.one_in(3);
    if (directory) rig.mkdir("/t" + directories.emplace_back(path));
    if (!directory) REQUIRE(rig.store("/t" + path, as_bytes(std::to_string(i))).ok());
    expected.push_back(directory ? path : path + "=" + std::to_string(i));
  }
  std::ranges::sort(expected);
  REQUIRE(rig.run([&](Env&) { return rig.tree.parts().split(top, Part(), seconds(10)); }).ok());
  for (std::uint32_t max : {1u, 2u, 7u, 40u, 1000u}) EXPECT(rig.all("/t", max) == expected);
}

TEST_CASE("the listing of a tree says of which directories it leaves entries out") {
  ListedRig rig;
  Attributes implied;
  implied.xattrs.emplace_back().name = kImpliedAttribute;
  for (const char* path : {"/t", "/t/a", "/t/a/b", "/t/empty"})
    REQUIRE(rig.run([&](Env&) { return rig.names.mkdir(rig.root, path, implied, Change()); }).ok());
  rig.mkdir("/t/one");
  for (const char* path : {"/t/a/b/1", "/t/a/b/2", "/t/a/c", "/t/one/1", "/t/z"})
    REQUIRE(rig.store(path, as_bytes("x")).ok());
  auto names = [&rig](const TreeQuery& query) {
    const TreePage page =
        rig.run([&](Env&) { return rig.service.list_tree(rig.root, "/t", query, seconds(5)); }).value();
    std::string text;
    for (const TreeListed& entry : page.entries) text += entry.name + (entry.abridged ? "+ " : " ");
    return text + (page.more ? "more" : "end");
  };
  TreeQuery query;
  EXPECT_EQ(names(query), "a b 1 2 c empty one 1 z end");
  query.below = Below::first_entries;
  EXPECT_EQ(names(query), "a+ b+ 1 empty one+ z end");
  query.below = Below::read_ahead;
  query.entered = "e";
  EXPECT_EQ(names(query), "a+ empty one+ more");
  query.entered = "o";
  EXPECT_EQ(names(query), "a+ empty+ one 1 z end");
  query.below = Below::nothing;
  EXPECT_EQ(names(query), "a+ empty+ one+ z end");
  query = TreeQuery();
  query.skipped = {"b"};
  query.files_max = 2;
  EXPECT_EQ(names(query), "a b+ c empty one 1 more");
}

TEST_CASE("the listing of a tree continues behind a directory that has gone") {
  ListedRig rig;
  for (const char* path : {"/t", "/t/a", "/t/a/1", "/t/a/2", "/t/b"}) rig.mkdir(path);
  TreeQuery query;
  query.max = 2;
  ListedPaths found;
  REQUIRE(*rig.page("/t", query, found, rig.root));
  REQUIRE(rig.rename("/t/a", "/elsewhere").ok());
  REQUIRE(
      rig.run([&](Env&) { return rig.names.symlink(rig.root, "/elsewhere", "/t/a", Attributes(), Change()); }).ok());
  EXPECT(rig.all("/t", 10, query) == ListedPaths{"/b"});
  EXPECT(rig.all("/t", 10) == ListedPaths{"/a", "/b"});
}

TEST_CASE("the listing of a tree continues behind a page whose directories are all lost") {
  ListedRig rig;
  rig.mkdir("/t");
  BatchPlan plan;
  for (const char* path : {"/t/a", "/t/b", "/t/c"}) plan.erase(key_of(rig.mkdir(path).id, RecordKind::header));
  rig.mkdir("/t/d");
  REQUIRE(rig.partitions.commit(plan.take()).done);
  TreeQuery query;
  query.max = 2;
  ListedPaths found;
  REQUIRE(rig.page("/t", query, found, rig.root).ok());
  EXPECT(found == ListedPaths{"/d"});
}

TEST_CASE("listing a tree needs the permission to read it, and works in snapshots") {
  ListedRig rig;
  for (const char* path : {"/t", "/t/a"}) rig.mkdir(path);
  auto take = [&rig](const std::string& name) {
    const Change change;
    REQUIRE(rig.store("/t/a/f", as_bytes(name)).ok());
    REQUIRE(rig.run([&](Env&) { return rig.service.make_snapshot(rig.root, "/t/.snapshots/" + name, change); }).ok());
  };
  take("x");
  take("y");
  EXPECT(rig.all("/t/.snapshots/x", 1) == ListedPaths{"/a", "/a/f=x"});
  EXPECT(rig.all("/t/.snapshots", 9) == ListedPaths{"/x", "/x/a", "/x/a/f=x", "/y", "/y/a", "/y/a/f=y"});
  Caller limited;
  limited.key = "key";
  limited.rights = std::make_shared<Rights>(std::vector{*parse_access_rule("r:/t/a"), *parse_access_rule("w:/t")});
  ListedPaths found;
  TreeQuery query;
  for (const char* path : {"/", "/t", "/t/.snapshots/x"})
    EXPECT(rig.page(path, query, found, limited).is(Code::permission_denied));
  query.after = {"..", ""};
  EXPECT(rig.page("/t/a", query, found, limited).ok());
  EXPECT(std::ranges::count(found, "/a") == 0);
}

// A model of the placement of directories. A file has two records, and so has a directory, beside its entry.
TEST_CASE("ten million files in one tree are spread over the partitions") {
  constexpr std::uint64_t kFilesInDirectory = 10, kSubdirectories = 10, kDepth = 6;
  for (const std::size_t partitions : {16u, 256u}) {
    sim::Dice dice(1);
    std::vector<std::uint64_t> records(partitions);
    std::uint64_t all = 0, near = 0, directories = 0;
    auto mean = [&] { return static_cast<double>(all) / static_cast<double>(partitions); };
    // Depth first, like `vortex store -r`.
    std::function<void(std::size_t, std::uint64_t)> fill = [&](std::size_t own, std::uint64_t depth) {
      const std::uint64_t added = 3 + (depth == kDepth ? 2 * kFilesInDirectory : kSubdirectories);
      records[own] += added;
      all += added;
      ++directories;
      for (std::uint64_t i = 0; depth < kDepth && i < kSubdirectories; ++i) {
        const bool crowded = PartitionSizes::crowded(records[own], mean());
        near += crowded ? 0 : 1;
        fill(crowded ? dice.below(partitions) : own, depth + 1);
      }
    };
    fill(0, 0);
    const double fullest = static_cast<double>(std::ranges::max(records)) / mean();
    INFO(partitions, " partitions: the fullest has ", fullest, " times the mean, ", std::ranges::count(records, 0u),
         " are empty, ", directories - near, " of ", directories, " directories are not with their parents");
    EXPECT_LT(fullest, 2.01);
    EXPECT_GT(near, directories * 8 / 10);
  }
}

}  // namespace vnetfs::node
