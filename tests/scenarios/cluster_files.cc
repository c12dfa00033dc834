// Complete nodes form a cluster, and a client with an access key stores, fetches, renames and removes files while nodes
// are killed, disconnected and lose power. Acknowledged files must stay complete.
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/whole_archive.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

void cluster_files(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.2;
  World& world = run.make_world(options);
  Dice dice = world.dice("whole-cluster");
  ClusterPlan plan;
  plan.nodes = dice.between(3, 5);
  plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  plan.transport = dice.one_in(4) ? net::Transport::tls : net::Transport::plain;
  node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(5));
  Archive archive;
  std::optional<std::string> first_error;
  KilledAtEnd killed(world);
  world.add_machine("client").start(program(archive_client, &world, plan, key, &archive));
  world.run_for(seconds(3));
  FaultInjectorOptions fault_options;
  for (std::size_t number = 1; number <= plan.nodes; ++number)
    fault_options.machines.push_back(world.machine(number).name());
  run.inject_faults(fault_options);
  world.run_for(seconds(40));
  run.stop_faults();
  world.run_for(seconds(15));
  run.measure("stored", archive.stored);
  run.measure("fetched", archive.fetched);
  run.measure("renamed", archive.renamed);
  run.measure("failed", archive.stores_failed + archive.fetches_failed);
  run.expect(archive.stored >= 5, FailureKind::liveness, "too few files could be stored");

  // All nodes lose power at once and restart.
  world.find_machine("client")->kill();
  for (std::size_t number = 1; number <= plan.nodes; ++number) world.machine(number).power_cut();
  for (std::size_t number = 1; number <= plan.nodes; ++number)
    if (!world.machine(number).running()) world.machine(number).start();
  world.run_for(seconds(10));
  if (world.failure() != FailureKind::none) return;
  world.add_machine("reader").start(program(fetch_archive, &world, plan, key, &archive, &first_error));
  world.run_until([&first_error] { return first_error.has_value(); }, seconds(600));
  run.expect(first_error.has_value(), FailureKind::liveness, "fetching all files took too long");
  if (first_error) run.expect(first_error->empty(), FailureKind::liveness, *first_error);
}

const Registration cluster_files_registration("cluster-files",
                                              "complete nodes keep acknowledged files under all faults", cluster_files);

}  // namespace

}  // namespace vnetfs::sim
