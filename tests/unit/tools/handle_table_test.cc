#include "tools/mount/handle_table.h"

#include <unistd.h>

#include <filesystem>

#include "tests/unit/tools/support.h"

namespace vnetfs::mount {
namespace {

struct HandleFile {
  HandleFile() {
    ::close(::mkstemp(path.data()));
    REQUIRE(table.open(path).ok());
  }
  ~HandleFile() { std::filesystem::remove(path); }
  std::string path = (std::filesystem::temp_directory_path() / "vortex-handles-XXXXXX").string();
  HandleTable table;
};

TEST_CASE("a handle table keeps the latest locations of each inode") {
  HandleFile file;
  const HandleTable::Locations first{{1, "a"}}, second{{70, "longer"}, {1, "link"}};
  REQUIRE(file.table.set(256, first).ok());
  REQUIRE(file.table.set(512, first).ok());
  REQUIRE(file.table.set(256, second).ok());
  REQUIRE(file.table.set(512, {}).ok());
  HandleTable::Locations many;
  for (std::uint64_t i = 0; i < 20; ++i) many.push_back({i, std::string(255, 'n')});
  REQUIRE(file.table.set(768, many).ok());
  HandleTable again;
  REQUIRE(again.open(file.path).ok());
  EXPECT((*again.find(256) == second));
  EXPECT(again.find(512)->empty());
  EXPECT((*again.find(768) == HandleTable::Locations(many.end() - HandleTable::kLocationsMax, many.end())));
}

TEST_CASE("a full handle table drops the oldest entries of its last level") {
  HandleFile file;
  const HandleTable::Locations location{{1, std::string(255, 'n')}};  // 15 fit a page
  for (std::uint64_t i = 0; i < 91; ++i) REQUIRE(file.table.set(i << 32, location).ok());
  for (std::uint64_t i = 0; i < 91; ++i) EXPECT_EQ(file.table.find(i << 32)->empty(), i == 75);
}

TEST_CASE("a handle table accepts damaged pages, but no file with other content") {
  HandleFile file;
  const HandleTable::Locations location{{1, "name"}};
  for (int byte = 0; byte < 256; ++byte) {
    std::fstream(file.path).seekp(4096) << std::string(4096, static_cast<char>(byte));
    REQUIRE(file.table.set(256, location).ok());
    EXPECT((*file.table.find(256) == location));
  }
  flip_byte(file.path, 0);
  EXPECT(HandleTable().open(file.path).is(Code::invalid_argument));
}

}  // namespace
}  // namespace vnetfs::mount
