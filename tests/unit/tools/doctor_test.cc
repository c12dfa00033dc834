#include "node/client/health/doctor.h"

#include <algorithm>

#include "base/hash.h"
#include "node/client/health/assessment.h"
#include "tests/unit/test.h"
#include "tools/commands/node_arguments.h"
#include "tools/remote/cluster_state.h"

using namespace vnetfs;
using node::Finding;
using node::MembershipView;

namespace {

constexpr std::uint64_t kCapacity = std::uint64_t(1) << 40;

remote::ClusterState well(std::size_t nodes) {
  remote::ClusterState state;
  state.members.settings.version = 3;
  state.members.settings.replicas = 3;
  state.nodes_total = state.nodes_alive = nodes;
  for (std::size_t i = 0; i < nodes; ++i) {
    net::Member& member = state.members.members.emplace_back();
    member.id = sha256(as_bytes("node" + std::to_string(i)));
    member.address.host = "10.0.0." + std::to_string(1 + i);
    member.address.port = 7400;
    member.state = net::MembershipState::active;
    member.capacity = kCapacity;
    net::NodeReport& report = state.nodes.emplace_back();
    report.id = member.id;
    report.version = "1.0";
    report.capacity = kCapacity;
    report.disk_available = kCapacity;
    state.disks.emplace_back().node = member.id;
  }
  return state;
}

// The nodes are m0/disk0, m0/disk1 and so on, each on a device of its own.
remote::ClusterState well(std::size_t machines, std::size_t disks) {
  remote::ClusterState state = well(machines * disks);
  for (std::size_t i = 0; i < state.nodes_total; ++i) {
    net::NodeLocation& location = state.members.members[i].location;
    location.machine = "m" + std::to_string(i / disks);
    location.disk = "disk" + std::to_string(i % disks);
    state.disks[i].host = 1 + i / disks;
    state.disks[i].chunk_storage = state.disks[i].metadata_storage = {{"sd" + std::to_string(i % disks)}, 2000};
  }
  return state;
}

std::vector<MembershipView> same_views(const remote::ClusterState& state) {
  std::vector<MembershipView> views;
  for (const net::Member& member : state.members.members) {
    MembershipView& view = views.emplace_back();
    view.node = member.id;
    view.members = state.members;
  }
  return views;
}

bool says(const std::vector<Finding>& findings, Finding::Severity severity, const std::string& problem,
          const std::string& fix) {
  return std::ranges::any_of(findings, [&](const Finding& finding) {
    return finding.severity == severity && finding.problem.contains(problem) && finding.fix.contains(fix);
  });
}

}  // namespace

TEST_CASE("a healthy cluster has no findings") {
  remote::ClusterState state = well(5);
  EXPECT(diagnose(state, same_views(state)).empty());
}

TEST_CASE("a cluster is not healthy until its files are checked after a recovery") {
  remote::ClusterState state = well(3);
  state.maintenance.emplace_back().recovery_unchecked = true;
  EXPECT(says(diagnose(state, {}), Finding::Severity::pending, "check after a recovery", "vortex recover"));
  EXPECT(!state.healthy());
}

TEST_CASE("a dead node is reported with the command to use, and is severe until it is given up") {
  remote::ClusterState state = well(5);
  net::Member& dead = state.members.members[2];
  dead.health = net::Health::dead;
  state.nodes.erase(state.nodes.begin() + 2);
  std::string evict = "vortex evict " + dead.id.short_hex();
  auto findings = diagnose(state, {});
  EXPECT(says(findings, Finding::Severity::critical, dead.address.to_string() + " is dead", evict));
  EXPECT(findings.size() == 1);
  state.members.lost.push_back(dead.id);
  findings = diagnose(state, {});
  EXPECT(says(findings, Finding::Severity::degraded, "so long", evict));
}

TEST_CASE("differing views point to a bad connection between two nodes") {
  remote::ClusterState state = well(4);
  auto views = same_views(state);
  views[1].members.members[3].health = net::Health::dead;
  views[2].members.members.pop_back();
  views[3].members.settings.version = 2;
  auto findings = diagnose(state, views);
  EXPECT(findings.size() == 3);
  EXPECT_EQ(assess(state, views).verdict_name(), assess(state).verdict_name());
  EXPECT(says(findings, Finding::Severity::warning, "10.0.0.4:7400 as dead, but", "firewall"));
  EXPECT(says(findings, Finding::Severity::warning, "does not know 1 member", "--contact"));
  EXPECT(says(findings, Finding::Severity::note, "10.0.0.4:7400 has not received the latest cluster settings", ""));
}

TEST_CASE("a drained node may be stopped only when it is empty") {
  remote::ClusterState state = well(4);
  state.members.members[0].state = net::MembershipState::draining;
  state.nodes[0].used = 1000;
  auto findings = diagnose(state, {});
  EXPECT(says(findings, Finding::Severity::note, "still holds", ""));
  EXPECT(!says(findings, Finding::Severity::note, "", "vortex evict"));
  state.nodes[0].used = 0;
  EXPECT(says(diagnose(state, {}), Finding::Severity::note, "drained", "vortex evict"));
}

TEST_CASE("with an access key that is not told, nothing is concluded from missing totals") {
  remote::ClusterState state = well(4);
  state.members.members[0].state = net::MembershipState::draining;
  for (net::NodeReport& node : state.nodes) node.disk_available = 0;
  state.totals_hidden = true;
  auto findings = diagnose(state, {});
  EXPECT_EQ(findings.size(), 2);
  EXPECT(says(findings, Finding::Severity::note, "this access key may not read everything", "r:/"));
  EXPECT(says(findings, Finding::Severity::note, "is draining", ""));
  EXPECT(!says(findings, Finding::Severity::note, "", "vortex evict"));
  EXPECT(!state.healthy());
}

TEST_CASE("too few nodes, too many for all-to-all, and groups without a leader are reported, ordered by severity") {
  remote::ClusterState few = well(2);
  few.without_leader = 7;
  auto findings = diagnose(few, {});
  REQUIRE(findings.size() >= 2);
  EXPECT(findings.front().severity == Finding::Severity::critical);
  EXPECT(says(findings, Finding::Severity::critical, "7 partitions have no leader", "wait some seconds"));
  EXPECT(says(findings, Finding::Severity::warning, "3 copies are required", "vortex token create"));
  few.leaderless.without_majority = 1;
  EXPECT(says(diagnose(few, {}), Finding::Severity::critical, "no leader", "rebuilt: vortex recover"));
  few.members.members.front().health = net::Health::dead;
  findings = diagnose(few, {});
  EXPECT(says(findings, Finding::Severity::critical, "7 partitions have no leader", "restart the dead nodes"));
  remote::ClusterState many = well(400);
  EXPECT(
      says(diagnose(many, {}), Finding::Severity::warning, "all-to-all topology", "vortex cluster set topology=ring"));
}

TEST_CASE("space that is promised but not available is reported in advance") {
  remote::ClusterState state = well(3);
  state.nodes[1].used = kCapacity * 95 / 100;
  state.nodes[1].disk_available = kCapacity / 20;
  state.nodes[2].disk_available = kCapacity / 10;
  // By default, the capacity is the size of the disk, which other files may use.
  EXPECT(diagnose(state, {}).size() == 1);
  net::ReplicationReport& report = state.replication.emplace_back();
  report.node = state.nodes[2].id;
  report.capacity_given = true;
  auto findings = diagnose(state, {});
  EXPECT(findings.size() == 2);
  EXPECT(says(findings, Finding::Severity::warning, "95", "--capacity"));
  EXPECT(says(findings, Finding::Severity::warning, "left on its disk", "smaller --capacity"));
}

TEST_CASE("full disks, damage found by the last start and the reasons of dead nodes are reported") {
  remote::ClusterState state = well(5);
  state.disks[0].full = state.disks[0].nearly_full = true;
  state.disks[1].nearly_full = true;
  state.disks[2].problems.push_back("the metadata log was damaged in 1 place");
  state.members.members[4].health = net::Health::dead;
  state.nodes.pop_back();
  state.disks.pop_back();
  net::DiskFailure& failure = state.disks[3].failures.emplace_back();
  failure.node = state.members.members[4].id;
  failure.why = "/data has not been accessible";
  auto findings = diagnose(state, {});
  EXPECT_EQ(findings.size(), 4);
  EXPECT(says(findings, Finding::Severity::critical, "10.0.0.1:7400 has a full disk", "remove files"));
  EXPECT(says(findings, Finding::Severity::warning, "10.0.0.2:7400 has only", "remove files"));
  EXPECT(says(findings, Finding::Severity::warning, "10.0.0.3:7400: the metadata log was damaged", "check its disk"));
  EXPECT(says(findings, Finding::Severity::critical, "is dead (/data has not been accessible)", "vortex evict"));
}

TEST_CASE("of two nodes with one address, the dead one should be evicted") {
  remote::ClusterState state = well(4);
  state.members.members[3].address = state.members.members[0].address;
  state.members.members[3].health = net::Health::dead;
  auto findings = diagnose(state, {});
  EXPECT(says(findings, Finding::Severity::warning, "another node now uses its address",
              "vortex evict " + state.members.members[3].id.short_hex()));
}

TEST_CASE("data that would not survive what the policy intends is reported") {
  remote::ClusterState state = well(6);
  state.metadata_tolerates = net::FailureTolerance{1, 1, 0};
  EXPECT(diagnose(state, {}).empty());
  for (std::size_t i = 0; i < 6; ++i) state.members.members[i].location.zone = "zone" + std::to_string(i % 3);
  EXPECT(says(diagnose(state, {}), Finding::Severity::warning, "of 1 zone now: some metadata", "wait healthy"));
  state.metadata_tolerates.zones = 1;
  // A directory may ask for a single copy.
  state.chunks_tolerate = net::FailureTolerance{0, 0, 0};
  EXPECT(diagnose(state, {}).empty());
  EXPECT_EQ(state.tolerates().disks, 0);
  state.degraded_chunks_tolerate.zones = 0;
  EXPECT(says(diagnose(state, {}), Finding::Severity::warning, "of 1 zone now: some chunks", ""));
  state.metadata_tolerates.disks = 0;
  EXPECT(says(diagnose(state, {}), Finding::Severity::warning, "of 1 more disk now: some metadata", ""));
}

TEST_CASE("the doctor follows an upgrade, and reports replicas that have stopped") {
  remote::ClusterState state = well(3);
  state.nodes[0].levels.supported.newest = 2;
  EXPECT(says(diagnose(state, {}), Finding::Severity::note, "1 of 3 nodes", "upgrade status"));
  for (net::NodeReport& node : state.nodes) node.levels.supported.newest = 2;
  EXPECT(says(diagnose(state, {}), Finding::Severity::note, "all nodes", "upgrade finish"));
  state.nodes[1].levels.stored = 2;
  EXPECT(says(diagnose(state, {}), Finding::Severity::warning, "cannot go back", "upgrade finish"));
  state.members.settings.format_level = 2;
  EXPECT(diagnose(state, {}).empty());
  state.damaged.push_back({.node = state.nodes[0].id, .count = 1, .groups = {3}, .stopped = 1});
  EXPECT(!state.healthy());
  EXPECT(says(diagnose(state, {}), Finding::Severity::critical, "cannot decode", "newest version"));
}

TEST_CASE("a cluster is not healthy while replicas are misplaced or records cannot be read") {
  remote::ClusterState state = well(4);
  state.unreadable_records = 1;
  EXPECT(state.problem().starts_with("1 metadata record cannot be read"));
  EXPECT(says(diagnose(state, {}), Finding::Severity::critical, "cannot be read", "--deep"));
  state.unreadable_records = 0;
  state.partitions_misplaced = 2;
  EXPECT_EQ(state.problem(), "2 partitions have misplaced replicas");
}

TEST_CASE("a full cache is no finding, but damaged and congested metadata are") {
  remote::ClusterState state = well(3);
  net::MetadataUsage& usage = state.disks[0].metadata;
  usage.memory = usage.memory_max = 100;
  EXPECT(!says(diagnose(state, {}), Finding::Severity::warning, "metadata", ""));
  usage.damaged = usage.congested = 2;
  EXPECT(says(diagnose(state, {}), Finding::Severity::critical, "2 metadata replicas", "check its disk"));
  EXPECT(says(diagnose(state, {}), Finding::Severity::warning, "stores are delayed", "--metadata-memory"));
}

TEST_CASE("a full index of chunks is critical, and small files fill the capacity") {
  remote::ClusterState state = well(3);
  state.disks[0].metadata.memory_max = 4000;
  state.nodes[0].chunks = 90;
  EXPECT(says(diagnose(state, {}), Finding::Severity::warning, "will refuse more than 100", "--metadata-memory"));
  state.nodes[0].chunks = 100;
  EXPECT(says(diagnose(state, {}), Finding::Severity::critical, "their index is full", "--metadata-memory"));
  state.disks[1].metadata.bytes = kCapacity;
  EXPECT(says(diagnose(state, {}), Finding::Severity::warning, "% full", "--capacity"));
}

TEST_CASE("too few partitions for the disks are noted") {
  remote::ClusterState state = well(20);
  state.members.settings.partitions = 128;
  EXPECT(!says(diagnose(state, {}), Finding::Severity::note, "partitions are too few", ""));
  state.members.settings.partitions = 64;
  EXPECT(says(diagnose(state, {}), Finding::Severity::note, "64 partitions are too few", "--partitions"));
}

TEST_CASE("whatever makes stores fail for lack of space is critical") {
  remote::ClusterState state = well(3);
  state.nodes[0].disk_available = kMiB;
  EXPECT(!says(diagnose(state, {}), Finding::Severity::critical, "", ""));
  remote::ClusterState strict = state;
  strict.replication.emplace_back().copies_required = 3;
  EXPECT(strict.problem().starts_with("the cluster is full: 1 of 3 nodes"));
  state.nodes[1].used = kCapacity - kMiB;
  EXPECT(says(diagnose(state, {}), Finding::Severity::critical, "the cluster is full: 2 of 3 nodes", "remove files"));
  EXPECT(!state.healthy());

  remote::ClusterState machines = well(3, 2);
  for (std::size_t i = 0; i < 3; ++i) machines.nodes[i].used = kCapacity;
  EXPECT(machines.healthy());
  machines.nodes[3].used = kCapacity;
  EXPECT(machines.problem().starts_with("the cluster is full: 4 of 6 nodes"));

  remote::ClusterState five = well(5);
  five.partitions.emplace_back().members = {
      {five.nodes[0].id, true}, {five.nodes[1].id, true}, {five.nodes[2].id, true}};
  five.disks[0].nearly_full = five.disks[4].nearly_full = true;
  EXPECT(five.healthy());
  five.disks[1].nearly_full = true;
  EXPECT_EQ(five.problem(), "most disks of 1 partition are full, so some stores fail");
}

TEST_CASE("a dead machine that is needed for all copies should be replaced before it is evicted") {
  for (const std::size_t count : {3u, 4u}) {
    remote::ClusterState state = well(count);
    state.members.members.back().health = net::Health::dead;
    state.nodes.pop_back();
    EXPECT_EQ(says(diagnose(state, {}), Finding::Severity::critical, "is dead", "add a machine and then"), count == 3);
  }
}

TEST_CASE("without a majority, eviction is not suggested") {
  remote::ClusterState state = well(3);
  state.members.members[1].health = state.members.members[2].health = net::Health::dead;
  state.members.members[2].address = state.members.members[0].address;
  state.without_leader = 16;
  EXPECT(says(diagnose(state, {}), Finding::Severity::critical, "is dead", "vortex recover"));
  for (const Finding& finding : diagnose(state, {})) EXPECT_EQ(finding.fix.find("evict"), std::string::npos);
}

TEST_CASE("a node that is alive but accepts no connections at its address is reported") {
  remote::ClusterState state = well(4);
  auto views = same_views(state);
  views[3].members = net::ListMembersResponse();
  views[3].unreachable = "connection refused";
  const auto findings = diagnose(state, views);
  EXPECT_EQ(findings.size(), 1);
  EXPECT(says(findings, Finding::Severity::warning, "10.0.0.4:7400 is alive, but cannot be reached", "--listen"));
  state.owned[views[3].node] = 12;
  EXPECT(diagnose(state, {}).empty());
  state.nodes[3].uptime_s = 60;
  EXPECT(says(diagnose(state, {}), Finding::Severity::warning, "holds none of its 12 partitions", "--listen"));
}

TEST_CASE("a zone is named first when all of its nodes are dead") {
  remote::ClusterState state = well(6);
  std::vector<net::Member>& members = state.members.members;
  for (std::size_t i = 0; i < 6; ++i) members[i].location.zone = "rack" + std::to_string(i / 2);
  members[0].health = members[2].health = net::Health::dead;
  EXPECT(!says(diagnose(state, {}), Finding::Severity::critical, "all nodes of zone", ""));
  members[3].health = net::Health::dead;
  EXPECT_EQ(diagnose(state, {}).front().problem, "all nodes of zone rack1 are dead (2 nodes)");
  state.members.lost = {members[2].id, members[3].id};
  EXPECT(says(diagnose(state, {}), Finding::Severity::degraded, "all nodes of zone rack1", "power"));
  // A node that waits for the confirmation of its start is running.
  state.waiting.emplace_back().node = members[3].id;
  EXPECT(!says(diagnose(state, {}), Finding::Severity::degraded, "all nodes of zone", ""));
}

TEST_CASE("fewer zones than copies are reported") {
  remote::ClusterState state = well(4);
  for (std::size_t i = 0; i < 4; ++i) state.members.members[i].location.zone = i < 2 ? "east" : "west";
  EXPECT(says(diagnose(state, {}), Finding::Severity::warning, "zone", "--zone"));
}

TEST_CASE("replicas that are not replaced yet are listed, and so are nodes that wait because of old disks") {
  remote::ClusterState state = well(3);
  net::DamagedReplicas& damaged = state.damaged.emplace_back();
  damaged.node = state.members.members[1].id;
  damaged.count = 3;
  damaged.groups = {4, 17};
  auto findings = diagnose(state, {});
  EXPECT(findings.size() == 1);
  EXPECT(says(findings, Finding::Severity::degraded, "10.0.0.2:7400 has 3 outdated", "start dead nodes"));
  EXPECT(says(findings, Finding::Severity::degraded, "(partitions 4, 17, …)", ""));
  net::WaitingNode& waiting = state.waiting.emplace_back();
  waiting.node = state.members.members[2].id;
  waiting.needed_for = 1;
  EXPECT(says(diagnose(state, {}), Finding::Severity::critical, "1 partition has no majority without it",
              "--accept-old-data"));
  state.members.members[2].health = net::Health::dead;
  EXPECT(!says(diagnose(state, {}), Finding::Severity::critical, "is dead", ""));
}

TEST_CASE("a cluster is not healthy while replicas on an old disk are listed as voters") {
  remote::ClusterState state = well(3);
  EXPECT(state.healthy());
  state.waiting.emplace_back();
  EXPECT_EQ(assess(state).verdict_name(), "recovering");
  EXPECT(says(diagnose(state, {}), Finding::Severity::pending, "until other nodes have confirmed its start", ""));
  state.waiting.clear();
  state.damaged.emplace_back().count = 16;
  EXPECT(state.problem().contains("16 outdated or damaged metadata replicas"));
}

TEST_CASE("missing copies, paused repair and full disks are reported, and shown by every command") {
  remote::ClusterState state = well(3);
  state.counts.chunks = 10;
  state.counts.lost = 1;
  state.counts.endangered = 3;
  state.below_policy = 7;
  state.copies_wanted = 5;
  state.repair.paused = true;
  state.nodes[1].disk_available = kCapacity / 100;
  auto findings = diagnose(state, {});
  EXPECT(says(findings, Finding::Severity::critical, "1 chunk has no known copy", "vortex recover"));
  EXPECT(says(findings, Finding::Severity::warning, "2 chunks have at most one available copy", ""));
  EXPECT(says(findings, Finding::Severity::warning, "7 chunks have fewer copies than the policy", "add nodes"));
  EXPECT(says(findings, Finding::Severity::warning, "repair is paused", "vortex repair resume"));
  EXPECT(says(findings, Finding::Severity::warning, "left on its disk", "add a node"));
  EXPECT_EQ(assess(state).warnings().size(), findings.size());
}

TEST_CASE("a dead machine is one finding, and is not to be evicted during its maintenance") {
  remote::ClusterState state = well(3, 12);
  std::vector<net::Member>& members = state.members.members;
  EXPECT(diagnose(state, {}).empty());
  for (std::size_t i = 0; i < 12; ++i) members[i].health = net::Health::dead;
  auto findings = diagnose(state, {});
  REQUIRE_EQ(findings.size(), 1);
  EXPECT_EQ(findings[0].problem, "machine m0 at 10.0.0.1 (12 nodes) is dead");
  EXPECT(findings[0].fix.ends_with("vortex evict m0"));
  for (std::size_t i = 0; i < 12; ++i) members[i].maintenance = true;
  findings = diagnose(state, {});
  EXPECT_EQ(findings.size(), 1);
  EXPECT(says(findings, Finding::Severity::degraded, "in maintenance and down", "vortex maintenance stop m0"));
}

TEST_CASE("a suggested eviction names exactly the dead nodes") {
  remote::ClusterState state = well(3, 4);
  std::vector<net::Member>& members = state.members.members;
  auto evicts_first = [&](long count) {
    const std::string fix = diagnose(state, {}).at(0).fix;
    const auto named = members_named(state.members, fix.substr(fix.rfind(' ') + 1));
    return named.ok() && *named == std::vector(members.begin(), members.begin() + count);
  };
  members[0].health = net::Health::dead;
  EXPECT(evicts_first(1));
  members[1].location.disk = "disk0";
  EXPECT(evicts_first(1));
  members[1].location.disk = "disk0.2";
  members[0].location.shared_disk = members[1].location.shared_disk = 7;
  EXPECT(evicts_first(1));
  members[1].health = net::Health::dead;
  EXPECT(evicts_first(2));
}

TEST_CASE("one or two machines are healthy, with a note on what they do not survive") {
  for (std::size_t machines : {1u, 2u}) {
    remote::ClusterState state = well(machines, 4);
    state.metadata_tolerates = {1, 0, 0};
    EXPECT(state.healthy());
    EXPECT(assess(state).warnings().empty());
    EXPECT(says(diagnose(state, {}), Finding::Severity::note, "does not survive", "three machines"));
  }
}

TEST_CASE("a suspect node counts as a failure that has happened") {
  remote::ClusterState state = well(3, 2);
  state.metadata_tolerates = {2, 2, 0};
  state.members.members[0].health = state.members.members[1].health = net::Health::suspect;
  EXPECT_EQ(state.tolerates().disks, 0);
  EXPECT_EQ(state.tolerates().machines, 1);
}

TEST_CASE("a device that is shared unknown to the ring lowers the tolerance") {
  remote::ClusterState state = well(1, 4);
  state.metadata_tolerates = {1, 0, 0};
  state.disks[1].metadata_storage = state.disks[0].metadata_storage;
  EXPECT(says(diagnose(state, {}), Finding::Severity::warning,
              "m0/disk0, m0/disk1 use the same device (sd0) for metadata", ""));
  EXPECT_EQ(state.tolerates().disks, 0);
  state.disks[1].chunk_storage = state.disks[0].chunk_storage;
  EXPECT(says(diagnose(state, {}), Finding::Severity::warning, "same device", "each device once"));
  state.members.members[0].location.shared_disk = state.members.members[1].location.shared_disk = 7;
  EXPECT(state.shared_devices().empty());
  EXPECT_EQ(state.tolerates().disks, 1);
}

TEST_CASE("machine names that do not match the hosts are reported, except in a trial") {
  remote::ClusterState state = well(3, 2);
  state.disks[1].host = 9;
  EXPECT(says(diagnose(state, {}), Finding::Severity::warning, "2 hosts use the machine name m0", "--machine"));
  for (net::DiskReport& disk : state.disks) disk.host = 1;
  EXPECT(says(diagnose(state, {}), Finding::Severity::warning, "same device", "same --machine"));
  for (net::Member& member : state.members.members) member.address.host = "127.0.0.1";
  EXPECT(diagnose(state, {}).empty());
}

TEST_CASE("a disk is slow only compared with other devices of its class") {
  remote::ClusterState state = well(3, 2);
  auto slow = [&] { return says(diagnose(state, {}), Finding::Severity::warning, "m0/disk1 is slow", "sd1"); };
  state.disks[1].chunk_storage.sync_us = 50'000;
  EXPECT(!slow());
  state.disks[1].chunk_storage.sync_us = 500'000;
  EXPECT(slow());
  state.members.members[1].location.disk_class = "hdd";
  EXPECT(!slow());
  state.members.members[1].location.disk_class = "";
  state.disks[0].chunk_storage.devices = {"sd1"};
  EXPECT(!slow());
}

TEST_CASE("unevenly filled disks are only noted while copies move") {
  remote::ClusterState state = well(3, 2);
  state.nodes[1].used = kCapacity / 2;
  state.nodes[1].chunks = 1000;
  EXPECT(says(diagnose(state, {}), Finding::Severity::warning, "unevenly filled: m0/disk1", "vortex ring"));
  state.counts.misplaced = 1;
  EXPECT(assess(state).warnings().empty());
}

TEST_CASE("chunks that wait for disks are a warning, and only those that can be converted are waited for") {
  remote::ClusterState state = well(3);
  state.counts.uncodable = 2;
  EXPECT(says(diagnose(state, {}), Finding::Severity::warning, "2 chunks cannot be converted", "policy apply"));
  EXPECT(state.healthy());
  state.counts.converting = 1;
  EXPECT_EQ(state.problem(), "1 chunk is being converted");
}

TEST_CASE("a single server gets notes about its one copy, but no warning") {
  remote::ClusterState state = well(1);
  state.below_policy = 7;
  const auto findings = diagnose(state, {});
  EXPECT(says(findings, Finding::Severity::note, "does not survive its loss", "backup"));
  for (const Finding& finding : findings) EXPECT(finding.severity == Finding::Severity::note);
}
