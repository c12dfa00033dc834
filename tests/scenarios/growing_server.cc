// A server of one node holds files and grows to three nodes, under load, crashes and broken links. Then the first node
// is lost for good, and the others must have every file.
#include <algorithm>

#include "tests/scenarios/whole_archive.h"
#include "tests/sim/fabric.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kGrownNodes = 3;

void disturb_growth(World& world, Dice& dice, const std::vector<Machine*>& nodes) {
  world.run_for(dice.between(milliseconds(1), milliseconds(1500)));
  Machine &one = *nodes[dice.below(nodes.size())], &other = *nodes[dice.below(nodes.size())];
  if (&one == &other) one.power_cut();
  if (&one != &other) world.network().cut(one, other);
  world.run_for(dice.between(milliseconds(100), seconds(4)));
  if (&one != &other) world.network().heal(one, other);
  if (!one.running()) one.start();
}

Task<Status> check_grown(FullClient& admin, std::uint32_t partitions) {
  constexpr Duration kTimeout = seconds(10);
  constexpr std::uint32_t kSections = net::status::kPartitions | net::status::kMaintenance | net::status::kReplication;
  CO_RETURN_IF_ERROR(co_await admin.session.connect(kTimeout));
  CO_ASSIGN_OR_RETURN(const auto report, co_await admin.session.report(kSections, kTimeout));
  std::uint64_t replicated = 0, scanned = 0, lacking = 0;
  for (const net::PartitionReport& partition : report.partitions)
    if (std::ranges::count_if(partition.members, &net::PartitionReplica::voter) == kGrownNodes) ++replicated;
  for (const net::MaintenanceReport& leader : report.maintenance) {
    scanned += leader.partitions_seen;
    lacking += leader.counts.under;
  }
  for (const net::ReplicationReport& leader : report.replication) lacking += leader.below_policy;
  if (replicated < partitions || scanned < partitions || lacking > 0) co_return Code::too_few_nodes;
  co_return Status();
}

Task<Status> ask_whether_grown(Env& env, ClusterPlan plan, node::AccessKeyText key) {
  FullClient admin(env, plan, key);
  const Status grown = co_await check_grown(admin, plan.partitions);
  co_await admin.session.stop();
  co_return grown;
}

void growing_server(Run& run) {
  World& world = run.make_world(WorldOptions());
  Dice dice = world.dice("growing-server");
  ClusterPlan plan{.nodes = 1};
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  std::vector<Machine*> nodes = {&world.machine(1)};
  const std::string token(as_text(*nodes.front()->drive().peek("data/join.token")));
  Archive archive;
  Machine& client = world.add_machine();
  client.start(program(archive_client, &world, plan, key, &archive));
  run.expect(world.run_until([&archive] { return archive.stored >= 10; }, seconds(120)), FailureKind::liveness,
             "one node does not store files");
  while (nodes.size() < kGrownNodes) {
    add_node(world, plan, token);
    plan.contacts.insert(world.machines());
    nodes.push_back(&world.machine(world.machines()));
    for (std::uint64_t faults = dice.below(4); faults > 0; --faults) disturb_growth(world, dice, nodes);
  }
  client.kill();
  bool grown = false;
  for (const Duration end = world.now() + seconds(600);
       !grown && world.now() < end && world.failure() == FailureKind::none;) {
    world.run_for(seconds(10));
    grown = world.run(client, ask_whether_grown, plan, key).ok();
  }
  if (!run.expect(grown, FailureKind::liveness, "the data did not get three copies")) return;
  nodes.front()->power_cut();
  std::optional<std::string> unreadable;
  Machine& reader = world.add_machine();
  reader.start(program(fetch_archive, &world, plan, key, &archive, &unreadable));
  world.run_until([&unreadable] { return unreadable.has_value(); }, seconds(600));
  reader.kill();
  run.expect(unreadable && unreadable->empty(), FailureKind::safety, unreadable.value_or("reading took too long"));
  run.measure("stored", archive.stored);
}

const Registration growing_server_registration("growing-server",
                                               "one node becomes three under faults, and is then lost", growing_server);

}  // namespace

}  // namespace vnetfs::sim
