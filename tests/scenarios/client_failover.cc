// A client that was given the address of one node works while this node, and then another one, is paused, killed or cut
// off. It also continues after a moment in which it reached no node at all. No operation may fail or take long.
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/fabric.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kPauseMax = seconds(5);
// After an interruption of the whole network, a pending attempt to connect may have to fail first.
constexpr Duration kReturnMax = seconds(8);
constexpr Duration kFailoverTimeout = seconds(30);

// Lives outside the world.
struct Work {
  std::uint64_t done = 0;
  Duration longest{};  // since it was last reset
};

// Stores, reads and renames small files, one after another.
Task<Status> one_round(FullClient& client, std::uint64_t number) {
  const std::string name = "/file-" + std::to_string(number);
  const ByteVector content = to_vector(as_bytes(name));
  node::Attributes attributes;
  auto stored = co_await client.files.store_small(name, content, attributes, client.names.change(kFailoverTimeout));
  if (!stored.ok()) co_return stored.error();
  auto found = co_await client.names.stat(name, true, kFailoverTimeout);
  if (!found.ok()) co_return found.error();
  co_return co_await client.names.rename(name, name + "-moved", false, kFailoverTimeout);
}

Task<void> worker(Env& env, World* world, ClusterPlan plan, node::AccessKeyText key, Work* work) {
  FullClient client(env, plan, key);
  Status connected = co_await client.session.connect(kFailoverTimeout);
  while (connected.ok()) {
    const Instant begun = env.now();
    Status done = co_await one_round(client, work->done);
    if (done.is(Code::cancelled)) break;
    if (!done.ok()) world->violation(FailureKind::liveness, "an operation failed: " + done.error().to_string());
    if (!done.ok()) break;
    ++work->done;
    work->longest = std::max<Duration>(work->longest, env.now() - begun);
    Status slept = co_await sleep_for(env, milliseconds(20));
    if (!slept.ok()) break;
  }
  co_await client.session.stop();
}

enum class Fault { pause, kill, power_cut, cut_off };

void set_links(World& world, Machine& node, bool cut) {
  for (std::size_t number = 1; number <= 4; ++number) {
    Machine& other = world.machine(number);
    if (other.number() == node.number()) continue;
    if (cut) {
      world.network().cut(node, other);
      world.network().cut(other, node);
    } else {
      world.network().heal(node, other);
      world.network().heal(other, node);
    }
  }
}

void client_failover(Run& run) {
  World& world = run.make_world(WorldOptions());
  Dice dice = world.dice("client-failover");
  ClusterPlan plan;
  plan.encrypted = encrypts_nodes(world);
  plan.nodes = 3;
  plan.contacts = {1};
  plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(5));
  Work work;
  KilledAtEnd killed(world);
  world.add_machine("client").start(program(worker, &world, plan, key, &work));
  world.run_for(seconds(2));
  auto check = [&](const std::string& what) {
    run.expect(work.longest <= kPauseMax, FailureKind::liveness,
               what + ": an operation took " + std::to_string(to_ms(work.longest)) + " ms");
    work.longest = Duration(0);
  };
  for (std::size_t number : {1u, 2u}) {
    Machine& node = world.machine(number);
    const Fault fault = static_cast<Fault>(dice.between(0, 3));
    if (fault == Fault::pause) node.pause();
    if (fault == Fault::kill) node.kill();
    if (fault == Fault::power_cut) node.power_cut();
    if (fault == Fault::cut_off) set_links(world, node, true);
    world.run_for(seconds(15));
    check("fault " + std::to_string(static_cast<int>(fault)) + " of node " + std::to_string(number));
    if (fault == Fault::pause) node.resume();
    if (fault == Fault::cut_off) set_links(world, node, false);
    if (!node.running()) node.start();
    world.run_for(seconds(15));
  }
  // The client reaches no node for a while, and then its first one never returns.
  work.longest = Duration(0);
  Machine& client = *world.find_machine("client");
  for (std::size_t number = 1; number <= 3; ++number) {
    world.network().cut(client, world.machine(number));
    world.network().cut(world.machine(number), client);
  }
  world.run_for(seconds(8));
  world.machine(1).pause();
  world.run_for(seconds(4));
  const std::uint64_t before = work.done;
  world.network().heal_all();
  world.run_for(kReturnMax);
  run.expect(work.done > before, FailureKind::liveness, "the client did not return after an interruption");
  run.measure("operations", work.done);
}

const Registration client_failover_registration("client-failover",
                                                "clients continue when their node fails, without errors",
                                                client_failover);

}  // namespace

}  // namespace vnetfs::sim
