#include "tools/vortex-node/machine_disks.h"

#include "tests/unit/test.h"
#include "tools/vortex-node/machine_metrics.h"

using namespace vnetfs;

TEST_CASE("disks are named after their paths") {
  EXPECT_EQ(node::default_disk_name("/mnt/disk2"), "disk2");
  EXPECT_EQ(node::default_disk_name("/dev/sdb"), "sdb");
  EXPECT_EQ(node::default_disk_name("/mnt/d 1/vortex/"), "d-1");
  EXPECT_EQ(node::default_disk_name("/var/lib/vortex"), "disk");
}

TEST_CASE("several disks are supervised, and each has its own options") {
  const auto settings =
      read_node_settings({"--data", "/a,class=ssd,capacity=1KiB", "--data", "/b/", "--capacity=2KiB"});
  REQUIRE(settings.ok());
  EXPECT(settings->supervised);
  EXPECT_EQ(settings->disks.at(0).disk_class, "ssd");
  EXPECT_EQ(settings->disks.at(0).capacity, kKiB);
  EXPECT_EQ(settings->disks.at(1).capacity, 2 * kKiB);
  EXPECT(!read_node_settings({"--data", "/a"})->supervised);
  for (const char* wrong : {"/a/.", "/b,name=x", "/b,/c", "/b,size=1", "/b,name=y/z", ",name=y"})
    EXPECT(read_node_settings({"--data", "/a,name=x", "--data", wrong}).is(Code::bad_config));
}

TEST_CASE("a path keeps its name and ports, and no other path gets them") {
  DiskList list;
  auto reserve = [&list](const char* path, std::size_t ports) { return **list.reserve({.path = path}, ports); };
  EXPECT_EQ(reserve("/a/x", 1).name, "x");
  EXPECT_EQ(reserve("/b/x", 1).name, "x-2");
  EXPECT((reserve("/a/x", 2).ports == std::vector<std::size_t>{0, 2}));
  EXPECT((reserve("/c", 1).ports == std::vector<std::size_t>{3}));
  EXPECT((from_json_text<DiskList>(to_json_text(list)) == list));
  EXPECT(!list.reserve({.path = "/d"}, kMachinePortsMax).ok());
}

TEST_CASE("the newest list of this machine counts") {
  DiskList list;
  for (auto [generation, machine] : {std::pair(2U, "alpha"), {9U, "beta"}, {3U, "alpha"}, {1U, "alpha"}})
    list.adopt({.generation = generation, .machine = machine}, "alpha");
  EXPECT_EQ(list.generation, 3);
}

TEST_CASE("only large disks of machines with spare cores are divided") {
  EXPECT_EQ(automatic_nodes(4, 4, 4096 * kGiB), 1);
  EXPECT_EQ(automatic_nodes(16, 2, 4096 * kGiB), 2);
  EXPECT_EQ(automatic_nodes(128, 1, 4096 * kGiB), 4);
  EXPECT_EQ(automatic_nodes(128, 1, 100 * kGiB), 1);
}

TEST_CASE("the metrics of a machine are grouped by name and labelled by node") {
  MachineMetrics metrics;
  const std::string text = "# HELP a A\n# TYPE a gauge\na 1\n# HELP b B\nb{k=\"v\"} 2\n";
  metrics.publish(0, "m/x", text);
  metrics.publish(5, "m/y", text);
  EXPECT_EQ(metrics.text(),
            "# HELP a A\n# TYPE a gauge\na{node=\"m/x\"} 1\na{node=\"m/y\"} 1\n"
            "# HELP b B\nb{node=\"m/x\",k=\"v\"} 2\nb{node=\"m/y\",k=\"v\"} 2\n");
}
