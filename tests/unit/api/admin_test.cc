// Conditions, snapshots, the trash and administration through the public API.
#include <algorithm>
#include <thread>

#include "tests/unit/api/single_node_cluster.h"

using vortex::Client;
using vortex::Code;

TEST_CASE("every change of a file is refused for an old version, and made for the current one") {
  SingleNodeCluster home;
  Client client = home.connect();
  using vortex::Condition;
  const vortex::Bytes small(3), large(200'000);
  auto outcome = [](const auto& result) { return result ? "ok" : result.error().name; };
  const std::function<std::string(Condition)> changes[] = {
      [&](Condition only_if) { return outcome(client.write_at("/a", 1, small, only_if)); },
      [&](Condition only_if) { return outcome(client.append("/a", small, only_if)); },
      [&](Condition only_if) { return outcome(client.append("/a", large, only_if)); },
      [&](Condition only_if) { return outcome(client.resize("/a", 1, false, only_if)); },
      [&](Condition only_if) { return outcome(client.punch_hole("/a", 0, 1, only_if)); },
      [&](Condition only_if) { return outcome(client.set_attributes("/a", {.mode = 0600}, only_if)); },
      [&](Condition only_if) { return outcome(client.rename("/a", "/b", false, only_if)); },
      [&](Condition only_if) { return outcome(client.remove("/a", only_if)); }};
  for (const auto& change : changes) {
    const std::uint64_t old = client.store("/a", "old")->number, current = client.store("/a", "current")->number;
    EXPECT_EQ(change({.if_version = old}), "precondition_failed");
    EXPECT_EQ(change({.if_version = current}), "ok");
  }
}

TEST_CASE("a program gets a removed file back from a snapshot and from the trash") {
  SingleNodeCluster home;
  Client client = home.connect();
  REQUIRE(client.make_directory("/d").ok());
  REQUIRE(client.store("/d/a", "then").ok());
  vortex::Snapshots snapshots(client);
  const vortex::Snapshot made = *snapshots.create("/d", "first");
  EXPECT(snapshots.create("/d", "first").is(Code::exists));
  EXPECT(snapshots.create("/d", "a/b").is(Code::invalid_path));
  EXPECT(snapshots.create("", "root").is(Code::invalid_path));
  REQUIRE(client.remove("/d/a").ok());
  EXPECT_EQ(vortex::as_text(*client.fetch(made.path + "/a")), "then");
  EXPECT_EQ(snapshots.list("/d/")->at(0).path, "/d/.snapshots/first");
  EXPECT(snapshots.remove("/d", "first").ok());
  EXPECT(snapshots.list("/d")->empty());

  vortex::Trash trash(client);
  const vortex::TrashItem item = trash.list("/d")->at(0);
  EXPECT_EQ(item.size, 4);
  EXPECT_EQ(trash.restore(item.path, {.to = "/d/b", .id = item.id})->restored, 1);
  EXPECT_EQ(vortex::as_text(*client.fetch("/d/b")), "then");
  REQUIRE(client.remove("/d/b").ok());
  EXPECT_EQ(*trash.empty("/d"), 1);
  EXPECT(trash.restore("/d/b").is(Code::not_found));

  client = home.connect();
  EXPECT(snapshots.list("/d").is(Code::closed));
}

TEST_CASE("a program administers nodes and keys, as far as its own key allows") {
  SingleNodeCluster home;
  const Client client = home.connect();
  vortex::Admin admin(client);
  while (!admin.status()->healthy) std::this_thread::yield();
  const vortex::ClusterStatus status = *admin.status();
  EXPECT_EQ(status.partitions, 4);
  EXPECT_EQ(status.tolerates.disks, 0);
  EXPECT_EQ(status.nodes.at(0).address, home.node->address());
  const std::vector nodes{status.nodes.at(0).id};
  EXPECT(admin.drain({"alpha"}).is(Code::invalid_argument));
  EXPECT(admin.drain(nodes).is(Code::precondition_failed));
  EXPECT(admin.undrain(nodes).ok());
  EXPECT(!admin.create_token()->empty());

  const vortex::NewKey made =
      *admin.create_key({.rules = {"r:/"}, .label = "reader", .expires_after = std::chrono::hours(1)});
  auto listed = [&] {
    return std::ranges::any_of(*admin.list_keys(), [&](const auto& key) { return key.id == made.id && key.expires; });
  };
  EXPECT(listed());
  const Client reader =
      *Client::connect({.addresses = home.way().addresses, .key = made.key, .transport = home.way().transport});
  EXPECT(vortex::Admin(reader).create_key({.rules = {"rw:/"}}).is(Code::permission_denied));
  EXPECT(vortex::Admin(reader).set_maintenance(nodes, true, true).is(Code::permission_denied));
  EXPECT(admin.revoke_key(made.id).ok());
  EXPECT(!listed());

  EXPECT(admin.set_maintenance(nodes, true, true).ok());
  EXPECT(admin.status()->nodes.at(0).maintenance);
}
