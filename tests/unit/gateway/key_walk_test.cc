#include "node/gateway/objects/key_walk.h"

#include <algorithm>
#include <random>
#include <set>

#include "node/gateway/objects/object_metadata.h"
#include "node/gateway/objects/object_path.h"
#include "tests/unit/base/loop_world.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

namespace {

// A tree in memory: the paths of files, and of directories with a slash.
class MemoryDirectories final : public BucketDirectories {
 public:
  void add(const std::string& key) {
    for (std::size_t at = key.find('/'); at != std::string::npos; at = key.find('/', at + 1))
      paths_.insert(key.substr(0, at + 1));
    paths_.insert(key);
  }
  // Gives each key the path that the gateway would give it.
  void add_objects(const std::set<std::string>& keys) {
    auto relative = [](const std::string& path) { return path.substr(std::string_view("/b/").size()); };
    for (const std::string& key : keys) {
      const KeyPaths paths = *paths_of("b", key);
      const auto below = keys.lower_bound(key + "/");
      const bool directory = paths_.count(key + "/") > 0 || (below != keys.end() && below->starts_with(key + "/"));
      add(relative(paths.natural.empty() || directory ? paths.escaped : paths.natural));
    }
  }
  void add_versions(const std::string& key) { add(paths_of("b", key)->versions.substr(3) + "/version"); }

  Task<Result<Listing>> list(std::string directory, std::string after, std::uint32_t max) override {
    ++reads;
    entries_asked += max;
    std::set<std::string> names;
    for (const std::string& path : paths_) {
      if (!path.starts_with(directory) || path == directory) continue;
      const std::string rest = path.substr(directory.size());
      names.insert(rest.substr(0, rest.find('/')));
    }
    if (names.empty()) co_return Code::not_found;
    Listing listing;
    for (auto name = names.upper_bound(after); name != names.end(); ++name) {
      listing.more = listing.entries.size() == max;
      if (listing.more) break;
      auto& named = listing.entries.emplace_back();
      named.name = *name;
      named.inode = inode_of(directory + *name);
    }
    co_return listing;
  }
  Task<Result<node::Inode>> find(std::string path) override {
    if (path.ends_with('/')) path.pop_back();
    if (paths_.count(path) + paths_.count(path + "/") == 0) co_return Code::not_found;
    co_return inode_of(path);
  }
  int reads = 0;
  std::uint64_t entries_asked = 0;

 private:
  node::Inode inode_of(const std::string& path) const {
    node::Inode inode;
    if (paths_.count(path + "/") == 0) return inode;
    inode.type = node::FileType::directory;
    inode.attributes.xattrs = implied_directory();
    return inode;
  }
  std::set<std::string> paths_;
};

Task<void> collect(KeyWalk& walk, const KeyWalk::Query& query, std::vector<std::string>& into, std::size_t max) {
  while (into.size() < max) {
    auto found = co_await walk.next();
    REQUIRE(found.ok());
    if (!*found) co_return;
    // Only directories are grouped by the walk.
    std::string key = (*found)->key;
    const std::size_t slash = query.group ? key.find('/', query.prefix.size()) : std::string::npos;
    if (slash != std::string::npos) key.resize(slash + 1);
    const bool repeated = slash != std::string::npos && !(*found)->prefix &&
                          (query.after.starts_with(key) || (!into.empty() && into.back() == key));
    if (!repeated) into.push_back(key);
  }
}

std::vector<std::string> walked(BucketDirectories& directories, KeyWalk::Query query, std::size_t max) {
  LoopWorld world;
  TaskGroup group(world.loop);
  std::vector<std::string> keys;
  KeyWalk walk(directories, query);
  group.spawn(collect(walk, query, keys, max));
  world.run();
  REQUIRE_EQ(group.size(), 0);
  return keys;
}

// What S3 would list.
std::vector<std::string> expected_keys(const std::set<std::string>& keys, const KeyWalk::Query& query) {
  std::vector<std::string> listed;
  for (std::string key : keys) {
    if (!key.starts_with(query.prefix) || key <= query.after) continue;
    const std::size_t slash = query.group ? key.find('/', query.prefix.size()) : std::string::npos;
    if (slash != std::string::npos) key.resize(slash + 1);
    if ((slash != std::string::npos && query.after.starts_with(key)) || (!listed.empty() && listed.back() == key))
      continue;
    listed.push_back(key);
  }
  return listed;
}

}  // namespace

TEST_CASE("keys are listed in the order of their bytes, from any key, with any prefix, in pages of any size") {
  std::mt19937 random(7);
  for (int round = 0; round < 200; ++round) {
    MemoryDirectories directories;
    std::set<std::string> keys;
    // Every other round has keys that cannot be paths.
    std::vector<std::string> pieces = {"a", "b", "-", "/", "0"};
    if (round % 2 == 1)
      pieces.insert(pieces.end(),
                    {"/", ".", "~", "+", std::string(1, '\0'), "\1", std::string(239, 'x'), ".vortex-keys"});
    auto random_key = [&random, &pieces] {
      std::string key;
      for (std::size_t length = 1 + random() % 6; length > 0; --length) key += pieces[random() % pieces.size()];
      return key;
    };
    for (int i = 0; i < 30; ++i) keys.insert(random_key());
    const std::set<std::string> current = keys;
    const bool versions = round % 4 > 1;
    for (int i = 0; versions && i < 10; ++i) directories.add_versions(*keys.insert(random_key()).first);
    directories.add_objects(current);
    for (int i = 0; i < 20; ++i) {
      KeyWalk::Query query;
      query.versions = versions;
      if (random() % 2 == 0) query.prefix = random_key().substr(0, random() % 2 == 0 ? 3 : 300);
      if (random() % 2 == 0) query.after = random_key();
      query.group = random() % 2 == 0;
      query.page = 1 + random() % 4;
      // Where a page ended.
      const std::vector<std::string> all = expected_keys(keys, query);
      if (!all.empty() && random() % 2 == 0) query.after = all[random() % all.size()];
      CAPTURE(round);
      CAPTURE(query.prefix);
      CAPTURE(query.after);
      CAPTURE(query.group);
      REQUIRE((walked(directories, query, 1000) == expected_keys(keys, query)));
    }
  }
}

TEST_CASE("a prefix without objects is not listed") {
  MemoryDirectories directories;
  for (const char* key : {"a/file", "b/c/file", "empty/", "nested/empty/"}) directories.add(key);
  std::vector<WalkedKey> keys;
  for (const char* name : {"a/", "b/", "empty/", "nested/"}) {
    WalkedKey& key = keys.emplace_back();
    key.key = name;
    key.prefix = true;
    key.inode.emplace().type = node::FileType::directory;
    key.inode->attributes.xattrs = implied_directory();
  }
  LoopWorld world;
  TaskGroup group(world.loop);
  group.spawn(remove_empty_prefixes(world.loop, directories, keys, false));
  world.run();
  REQUIRE_EQ(group.size(), 0);
  REQUIRE_EQ(keys.size(), 2);
  EXPECT_EQ(keys[0].key, "a/");
  EXPECT_EQ(keys[1].key, "b/");
}

TEST_CASE("a page is read without reading the rest of the bucket") {
  MemoryDirectories directories;
  for (int i = 0; i < 200; ++i) directories.add("d" + std::to_string(100 + i) + "/file");
  KeyWalk::Query query;
  query.page = 10;
  query.after = "d150/file";
  EXPECT_EQ(walked(directories, query, 5).front(), "d151/file");
  EXPECT_LE(directories.reads, 10);
}

TEST_CASE("a page that continues in a directory does not read a page of the directory above") {
  MemoryDirectories directories;
  for (int i = 0; i < 200; ++i) directories.add("d" + std::to_string(100 + i) + "/file");
  for (int i = 0; i < 200; ++i) directories.add("d150/more" + std::to_string(100 + i));
  KeyWalk::Query query;
  query.page = 100;
  query.after = "d150/file";
  EXPECT_EQ(walked(directories, query, 100).back(), "d150/more199");
  // Both directories are also asked for escaped keys.
  EXPECT_LT(directories.entries_asked, 3 * 100 + 50);
}

TEST_CASE("a page of escaped keys is read without reading the others") {
  MemoryDirectories directories;
  std::set<std::string> keys;
  const std::string stem = "/" + std::string(600, 'x');
  for (int i = 0; i < 200; ++i) keys.insert(stem + std::to_string(100 + i));
  directories.add_objects(keys);
  KeyWalk::Query query;
  query.page = 10;
  query.after = stem + "250";
  EXPECT_EQ(walked(directories, query, 5).front(), stem + "251");
  EXPECT_LE(directories.reads, 2);
}
