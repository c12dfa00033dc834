#include "node/gateway/objects/real_path.h"

#include <map>

#include "tests/unit/base/loop_world.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

namespace {

// Paths, and the targets of symbolic links; empty for directories.
using Names = std::map<std::string, std::string>;

Task<Result<node::Inode>> look_up(const Names* names, std::string path) {
  const auto found = names->find(path);
  if (found == names->end()) co_return Code::not_found;
  node::Inode file;
  file.type = found->second.empty() ? node::FileType::directory : node::FileType::symlink;
  file.target = found->second;
  co_return file;
}

Task<void> resolve(PathFinder& finder, std::string path, bool follow, Result<RealPath>* into) {
  *into = co_await finder.find(std::move(path), follow);
}

Result<RealPath> resolved(PathFinder& finder, std::string path, bool follow = true) {
  LoopWorld world;
  TaskGroup group(world.loop);
  Result<RealPath> real(Code::timed_out);
  group.spawn(resolve(finder, std::move(path), follow, &real));
  world.run();
  REQUIRE_EQ(group.size(), 0);
  return real;
}

}  // namespace

TEST_CASE("all spellings of a path, and symbolic links, lead to the same real path") {
  const Names names = {{"/", ""},        {"/a", ""},         {"/a/b", ""},           {"/a/up", "../a/b"},
                       {"/link", "/a/"}, {"/loop", "/loop"}, {"/gone", "/none/../a"}};
  PathFinder finder([&names](std::string path) { return look_up(&names, std::move(path)); });
  for (const char* path : {"/a/b", "//a/./b/", "/link/b", "/a/up", "/link/up/."}) {
    CAPTURE(path);
    const auto real = resolved(finder, path);
    REQUIRE(real.ok());
    EXPECT_EQ(real->path, "/a/b");
    EXPECT(real->exists());
    EXPECT_EQ(real->steps.size(), 3);
  }
  EXPECT_EQ(resolved(finder, "/a/up", false)->path, "/a/up");
  EXPECT_EQ(resolved(finder, "/")->path, "/");
  const auto missing = resolved(finder, "/link/new/file");
  REQUIRE(missing.ok());
  EXPECT_EQ(missing->path, "/a/new/file");
  EXPECT(!missing->exists());
  EXPECT_EQ(missing->steps.back().path, "/a");
  EXPECT(resolved(finder, "/loop").is(Code::invalid_path));
  EXPECT(resolved(finder, "/gone").is(Code::not_found));
}

TEST_CASE("one request cannot cause any number of lookups") {
  unsigned lookups = 0;
  const Names names = {{"/", ""}};
  PathFinder finder([&names, &lookups](std::string path) {
    ++lookups;
    return look_up(&names, std::move(path));
  });
  for (int i = 0; i < 10'000; ++i) (void)resolved(finder, "/a").ok();
  EXPECT_EQ(lookups, 5000);
  EXPECT(resolved(finder, "/a").is(Code::invalid_argument));
}
