#include "node/server/admin/limited_reports.h"

#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::node;

TEST_CASE("a client that may not read everything cannot tell from totals whether content is new") {
  // Before and after a chunk of 4 MiB was stored.
  auto nodes = [](std::uint64_t chunks) {
    net::StatusReport response;
    net::NodeReport& node = response.nodes.emplace_back();
    node.capacity = 100 * kGiB;
    node.chunks = chunks;
    node.used = chunks * 4 * kMiB;
    node.disk_available = 80 * kGiB + 100 * kMiB - node.used;
    node.metadata_bytes = chunks * 300;
    node.groups = 5;
    limit(response);
    return encode(response);
  };
  EXPECT(nodes(20) == nodes(21));
  EXPECT(nodes(0) == nodes(1));
  EXPECT(nodes(20) == nodes(10'000));
  auto maintenance = [](std::uint64_t chunks) {
    net::StatusReport response;
    net::MaintenanceReport& node = response.maintenance.emplace_back();
    node.counts.chunks = chunks;
    node.counts.bytes = chunks * 4 * kMiB;
    node.counts.under = node.under_peak = node.repair.left = node.repair.done = chunks + 1;
    node.repair.active = chunks > 0;
    node.repair.waits = chunks > 100 ? "no space left" : "";
    limit(response);
    return encode(response);
  };
  EXPECT(maintenance(20) == maintenance(21));
  EXPECT(maintenance(0) == maintenance(1));
  EXPECT(maintenance(0) == maintenance(10'000));
  auto replication = [](std::uint64_t chunks) {
    net::StatusReport response;
    net::ReplicationReport& node = response.replication.emplace_back();
    node.below_policy = chunks;
    node.copies_wanted = chunks > 0 ? 3 : 0;
    node.leaderless.emplace_back().counts.chunks = chunks;
    limit(response);
    return encode(response);
  };
  EXPECT(replication(0) == replication(10'000));
  auto partitions = [](std::uint64_t records) {
    net::StatusReport response;
    net::PartitionReport& partition = response.partitions.emplace_back();
    partition.records = partition.applied = partition.lag = records;
    partition.bytes = records * 300;
    limit(response);
    return encode(response);
  };
  EXPECT(partitions(0) == partitions(10'000));
  auto disks = [](std::uint64_t chunks) {
    net::StatusReport response;
    net::DiskReport& disk = response.disks.emplace_back();
    disk.available = 80 * kGiB + 100 * kMiB - chunks * 4 * kMiB;
    disk.bytes_dead = disk.bytes_condemned = chunks * 4 * kMiB;
    disk.nearly_full = disk.full = chunks > 100;
    limit(response);
    return encode(response);
  };
  EXPECT(disks(0) == disks(10'000));
}

TEST_CASE("events about chunks are only for clients that may read everything") {
  net::StatusReport response;
  for (const char* kind : {"health", "damage", "missing", "full", "member", "something new"})
    response.events.emplace_back().kind = kind;
  limit(response);
  REQUIRE_EQ(response.events.size(), 2);
  EXPECT_EQ(response.events[0].kind, "health");
  EXPECT_EQ(response.events[1].kind, "member");
}

TEST_CASE("without the permission to read everything, metrics are about the state of the node") {
  const std::string leaderless =
      "# HELP vortex_raft_groups_leaderless Groups\n# TYPE vortex_raft_groups_leaderless gauge\n"
      "vortex_raft_groups_leaderless 1\n";
  const std::string commands =
      "# HELP vortex_records_commands_total Commands\n# TYPE vortex_records_commands_total counter\n"
      "vortex_records_commands_total 17\n";
  const std::string full =
      "# HELP vortex_raft_groups_disk_full Groups\n# TYPE vortex_raft_groups_disk_full gauge\n"
      "vortex_raft_groups_disk_full 1\n";
  EXPECT_EQ(limited_metrics(commands + leaderless + full + commands), leaderless);
  EXPECT_EQ(limited_metrics(leaderless), leaderless);
  EXPECT_EQ(limited_metrics(""), "");
}
