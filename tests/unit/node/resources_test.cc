#include "node/managers/removal/resources.h"

#include "tests/unit/test.h"

namespace vnetfs::node {

namespace {

// The number of disks of each machine. Two nodes divide each disk of 2,000 bytes.
Resources machines_with_disks(const std::vector<std::uint64_t>& disks) {
  Resources resources;
  for (std::size_t machine = 0; machine < disks.size(); ++machine)
    for (std::uint64_t node = 0; node < 2 * disks[machine]; ++node)
      resources.add({.capacity = 1000, .location = {.machine = std::to_string(machine), .shared_disk = 1 + node / 2}});
  return resources;
}

}  // namespace

TEST_CASE("copies need machines as far as the cluster had them, and disks in any case") {
  const Resources three = machines_with_disks({4, 4, 4}), single = machines_with_disks({4});
  EXPECT_EQ(machines_with_disks({4, 4, 1}).lack_for_copies(3, three), "");
  EXPECT(machines_with_disks({4, 4}).lack_for_copies(3, three).starts_with("2 machines"));
  EXPECT_EQ(machines_with_disks({3}).lack_for_copies(3, single), "");
  EXPECT(machines_with_disks({2}).lack_for_copies(3, single).starts_with("2 disks"));
}

TEST_CASE("large machines do not make up for one that cannot hold its copy") {
  const net::CheckRemovalResponse data{.bytes_once = 3000, .bytes_wanted = 9000, .replicas = 3};
  EXPECT(!machines_with_disks({9, 9, 1}).lack_of_space(data).empty());
  EXPECT(machines_with_disks({2, 2, 1, 1}).lack_of_space(data).empty());
  EXPECT(machines_with_disks({5}).lack_of_space(data).empty());
  EXPECT(!machines_with_disks({4}).lack_of_space(data).empty());
}

TEST_CASE("five replicas need five disks, and no machine of several may have three") {
  EXPECT(machines_with_disks({2, 2, 1}).lack_for_replicas(5).empty());
  EXPECT(machines_with_disks({5}).lack_for_replicas(5).empty());
  EXPECT(!machines_with_disks({4}).lack_for_replicas(5).empty());
  EXPECT(!machines_with_disks({9, 1, 1}).lack_for_replicas(5).empty());
}

}  // namespace vnetfs::node
