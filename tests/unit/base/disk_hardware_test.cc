#include "base/real/disk_hardware.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "tests/unit/test.h"

using namespace vnetfs;

TEST_CASE("a volume on two partitions of one device is on that device, and has its class") {
  std::string root = std::filesystem::temp_directory_path() / "vortex-devices-XXXXXX";
  REQUIRE(::mkdtemp(root.data()) != nullptr);
  const std::string lower = root + "/" + hardware_below(root, root)->devices.at(0) + "/slaves/";
  std::filesystem::create_directories(lower);
  for (const char* partition : {"sda1", "sda2"}) {
    std::filesystem::create_directories(root + "/sda/" + partition + "/partition");
    std::filesystem::create_symlink(root + "/sda/" + partition, lower + partition);
  }
  EXPECT(hardware_below(root, root)->devices == std::vector<std::string>{"sda"});
  std::filesystem::create_directories(root + "/dev");
  std::filesystem::create_symlink(root, root + "/dev/block");
  EXPECT_EQ(detect_disk_class(root, root), "");
  std::filesystem::create_directories(root + "/block/sda/queue");
  for (const bool rotates : {false, true}) {
    std::ofstream(root + "/block/sda/queue/rotational") << rotates << "\n";
    EXPECT_EQ(detect_disk_class(root + "/not/yet", root), std::string(rotates ? "hdd" : "ssd"));
  }
  std::filesystem::remove_all(root);
  EXPECT(!hardware_below(root).ok());
}
