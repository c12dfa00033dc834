// Files are stored and fetched through any node, completely and in ranges, replaced, modified and removed, while nodes
// are killed, disconnected and lose power. One scenario uses complete nodes in both topologies; the other uses records
// in memory that are often busy or return unknown outcomes.
#include "tests/scenarios/file_workload.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/storage_node.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

using Work = Task<void> (*)(Env&, FileClient, World*, ExpectedFiles*);
// Creates a client of the cluster, which lives as long as its work.
using Enter = std::function<Task<void>(Env&, Work)>;

// Runs the workload and the faults. Machines m1, m2, … are the nodes.
void run_with_faults(Run& run, std::size_t nodes, const Enter& enter, ExpectedFiles& expected) {
  World& world = run.world();
  auto name_of_node = [](std::size_t number) { return "m" + std::to_string(number); };
  world.add_machine("client").start(program([enter](Env& env) { return enter(env, run_file_workload); }));
  world.run_for(seconds(2));
  FaultInjectorOptions fault_options;
  for (std::size_t number = 1; number <= nodes; ++number) fault_options.machines.push_back(name_of_node(number));
  run.inject_faults(fault_options);
  world.run_for(seconds(40));
  run.stop_faults();
  world.run_for(seconds(10));
  run.measure("files stored", expected.stored);
  run.measure("stores failed", expected.stores_failed);
  run.measure("files fetched", expected.fetched);
  run.measure("fetches failed", expected.fetches_failed);
  run.measure("outcomes unknown", expected.unknown);
  run.measure("copies not on owners", expected.substituted);
  run.expect(expected.stored >= 5, FailureKind::liveness, "too few files could be stored");
  run.expect(expected.fetched > 0, FailureKind::liveness, "no file could be fetched");

  // All nodes lose power at once and restart.
  world.find_machine("client")->kill();
  for (std::size_t number = 1; number <= nodes; ++number) world.find_machine(name_of_node(number))->power_cut();
  for (std::size_t number = 1; number <= nodes; ++number) {
    Machine& machine = *world.find_machine(name_of_node(number));
    if (!machine.running()) machine.start();
  }
  world.run_for(seconds(3));
  world.add_machine("reader").start(program([enter](Env& env) { return enter(env, fetch_all_files); }));
  const std::optional<Status>& all = expected.all_fetched;
  world.run_until([&all] { return all.has_value(); }, seconds(300));
  run.expect(all.has_value(), FailureKind::liveness, "fetching all files took too long");
  if (all) run.expect(all->ok(), FailureKind::safety, all->ok() ? "" : std::string(all->error().message()));
}

WorldOptions world_options() {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.3;
  return options;
}

// Small chunks, also for small files.
node::FilePolicy draw_policy(Dice& dice) {
  node::FilePolicy policy;
  policy.chunks.cut = dice.one_in(2) ? chunker::CutPolicy::fixed(64 * kKiB) : chunker::CutPolicy::content(32 * kKiB);
  policy.inline_max = 4 * kKiB;
  return policy;
}

Task<void> enter_cluster(Env& env, ClusterPlan plan, node::AccessKeyText key, World* world, ExpectedFiles* expected,
                         Work work) {
  FullClient end(env, plan, key);
  Status connected = co_await end.session.connect(seconds(60));
  FileClient hands{end.files, end.storer, end.fetcher};
  if (connected.ok()) co_await work(env, hands, world, expected);
  co_await end.session.stop();
}

Task<Status> set_policy(Env& env, ClusterPlan plan, node::AccessKeyText key, node::FilePolicy policy) {
  FullClient end(env, plan, key);
  Status done = co_await end.session.connect(seconds(60));
  node::AttributeChange change;
  change.policy = policy;
  if (done.ok()) {
    auto set = co_await end.names.set("/", true, change, seconds(30));
    if (!set.ok()) done = set.error();
  }
  co_await end.session.stop();
  co_return done;
}

void store_and_fetch(Run& run) {
  World& world = run.make_world(world_options());
  Dice dice = world.dice("store-and-fetch");
  ExpectedFiles expected;
  KilledAtEnd killed(world);
  ClusterPlan plan;
  plan.encrypted = encrypts_nodes(world);
  plan.topology = run.seed() % 2 == 0 ? dht::Topology::ring : dht::Topology::all_to_all;
  plan.nodes = dice.between(3, 5);
  plan.transport = dice.one_in(4) ? net::Transport::tls : net::Transport::plain;
  node::FilePolicy policy = draw_policy(dice);
  node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  Status set = world.run(world.add_machine("administrator"), set_policy, plan, key, policy);
  if (!run.expect(set.ok(), FailureKind::liveness, set.ok() ? "" : set.error().to_string())) return;
  Enter enter = [=, &world, &expected](Env& env, Work work) {
    return enter_cluster(env, plan, key, &world, &expected, work);
  };
  run_with_faults(run, plan.nodes, enter, expected);
}

Task<void> enter_stand_ins(Env& env, ClusterFacts facts, World* world, ExpectedFiles* expected, Work work) {
  ClientEndpoint end(env, facts, facts.nodes + 1);
  FileClient hands{end.files, end.storer, end.fetcher};
  co_await work(env, hands, world, expected);
  co_await end.stop();
}

// There is no membership here and therefore no topology: `facts` lists the nodes, and the records are in memory.
void store_unknown_outcomes(Run& run) {
  World& world = run.make_world(world_options());
  Dice dice = world.dice("store-and-fetch");
  dht::LocalPartitions partitions(16);
  ExpectedFiles expected;
  KilledAtEnd killed(world);
  ClusterFacts facts;
  facts.seed = run.seed();
  facts.nodes = dice.between(3, 5);
  facts.transport = dice.one_in(4) ? net::Transport::tls : net::Transport::plain;
  facts.partitions = &partitions;
  facts.records.delay_max = milliseconds(5);
  facts.records.busy = 0.01;
  facts.records.unknown_done = 0.01;
  facts.records.unknown_not_done = 0.01;
  make_root(world, world.add_machine("founder"), partitions, draw_policy(dice));
  for (std::size_t number = 1; number <= facts.nodes; ++number) {
    Machine& machine = world.add_machine("m" + std::to_string(number));
    machine.keep_running(milliseconds(300));
    machine.start([facts, number](Env& env) -> std::unique_ptr<Program> {
      return std::make_unique<StorageNode>(env, facts, number);
    });
  }
  Enter enter = [=, &world, &expected](Env& env, Work work) {
    return enter_stand_ins(env, facts, &world, &expected, work);
  };
  run_with_faults(run, facts.nodes, enter, expected);
}

const Registration fetch_registration("store-and-fetch", "acknowledged files stay complete under all faults",
                                      store_and_fetch);
const Registration unknown_outcomes_registration(
    "store-unknown-outcomes", "acknowledged files stay complete when records are busy or outcomes unknown",
    store_unknown_outcomes);

}  // namespace

}  // namespace vnetfs::sim
