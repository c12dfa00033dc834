// Injects all faults into a cluster of nine nodes: kills, power cuts, pauses, partitions, one-way cuts, silent
// connections, clocks. Afterwards all nodes must soon see each other alive, and all directories must be equal.
#include <algorithm>
#include <numeric>

#include "tests/scenarios/members_node.h"
#include "tests/sim/fabric.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kNodes = 9;
constexpr Duration kFaultsLast = seconds(60);
constexpr Duration kRecoverWithin = seconds(90);

void members_faults(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.log_level = LogLevel::warn;
  options.network.resets = 0.0005;
  options.buggify_sites = 0.2;
  World& world = run.make_world(options);
  Dice dice = world.dice("members-nemesis");
  MembersCluster cluster(run, world);
  cluster.plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  if (dice.one_in(16)) cluster.plan.transport = net::Transport::tls;
  cluster.start(kNodes, seconds(1));
  if (!run.expect(cluster.await_convergence(seconds(30)), FailureKind::liveness, "nine nodes did not form a cluster"))
    return;
  for (std::size_t i = 0; i < kNodes; ++i) cluster.machine(i).keep_running(milliseconds(200));
  std::vector<std::uint64_t> epochs(kNodes, 0);
  auto watch = [&] {
    for (std::size_t i = 0; i < kNodes; ++i) {
      dht::Membership* member = cluster.member(i);
      if (!member) continue;
      if (member->boot_epoch() < epochs[i]) world.violation(FailureKind::safety, "a boot epoch went back");
      epochs[i] = member->boot_epoch();
    }
  };
  world.every(milliseconds(500), watch);
  FaultInjectorOptions fault_options;
  fault_options.down_max = 4;
  fault_options.clock_rate = 1;
  fault_options.stop = 0;
  run.inject_faults(fault_options);
  world.run_for(kFaultsLast);
  run.stop_faults();
  if (!run.expect(cluster.await_convergence(kRecoverWithin), FailureKind::liveness, "the members did not reconnect"))
    return;
  world.run_for(seconds(40));
  run.expect(cluster.converged(), FailureKind::liveness, "members were lost without faults");
  run.expect(cluster.agreed(), FailureKind::liveness, "directories differ without changes");
  run.measure("condemned", cluster.counted("vortex_members_declared_dead_total"));
}

// The packets of one node to all others are lost: it receives, but cannot send. All other nodes stay alive for each
// other, and afterwards the node recovers without help.
void members_one_way(Run& run) {
  WorldOptions options;
  options.log_level = LogLevel::warn;
  World& world = run.make_world(options);
  Dice dice = world.dice("members-one-way");
  MembersCluster cluster(run, world);
  cluster.plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  cluster.start(7, seconds(1));
  if (!run.expect(cluster.await_convergence(seconds(30)), FailureKind::liveness, "seven nodes did not form a cluster"))
    return;
  world.run_for(seconds(10));
  std::size_t mute = 1 + dice.below(6);
  bool outwards = dice.one_in(2);
  for (std::size_t i = 0; i < 7; ++i) {
    if (i == mute) continue;
    Machine& here = cluster.machine(i);
    outwards ? world.network().cut(cluster.machine(mute), here) : world.network().cut(here, cluster.machine(mute));
  }
  auto condemned = [&] { return cluster.count_seeing(cluster.id(mute), dht::Health::dead) >= 6; };
  run.expect(world.run_until(condemned, seconds(15)), FailureKind::liveness, "an isolated node was not detected");
  world.run_for(seconds(20));
  for (std::size_t i = 0; i < 7; ++i) {
    if (i == mute) continue;
    std::size_t lost = 0;
    for (std::size_t j = 0; j < 7; ++j)
      if (j != mute && cluster.member(i)->directory().health(cluster.id(j)) == dht::Health::dead) ++lost;
    run.expect(lost == 0, FailureKind::safety, "a reachable member was declared dead");
  }
  world.network().heal_all();
  run.expect(cluster.await_convergence(seconds(30)), FailureKind::liveness,
             "a node that is reachable again was not seen as alive");
}

// A node that was isolated for so long that it considers all others dead returns: its opinion must not spread.
void members_return(Run& run) {
  WorldOptions options;
  options.log_level = LogLevel::warn;
  World& world = run.make_world(options);
  Dice dice = world.dice("members-return");
  MembersCluster cluster(run, world);
  cluster.plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  cluster.start(7, seconds(1));
  if (!run.expect(cluster.await_convergence(seconds(30)), FailureKind::liveness, "seven nodes did not form a cluster"))
    return;
  world.run_for(seconds(10));
  std::size_t lost = dice.below(7);
  for (std::size_t i = 0; i < 7; ++i) {
    if (i == lost) continue;
    world.network().cut(cluster.machine(lost), cluster.machine(i));
    world.network().cut(cluster.machine(i), cluster.machine(lost));
  }
  auto alone = [&] { return cluster.member(lost)->directory().alive() == 1; };
  run.expect(world.run_until(alone, seconds(60)), FailureKind::liveness,
             "an isolated node still considers others alive");
  world.run_for(dice.between(Duration(0), seconds(5)));
  world.network().heal_all();
  Duration until = world.now() + seconds(20);
  while (world.now() < until && world.violations().empty()) {
    world.run_for(milliseconds(5));
    for (std::size_t i = 0; i < 49; ++i) {
      std::size_t by = i / 7, target = i % 7;
      if (by == lost || target == lost || !cluster.member(by)) continue;
      if (cluster.member(by)->directory().health(cluster.id(target)) == dht::Health::dead)
        return world.violation(FailureKind::safety, "false deaths spread from a node that was isolated");
    }
  }
  run.expect(cluster.converged(), FailureKind::liveness, "a node that is reachable again was not seen as alive");
}

// A few of many nodes were isolated together and confirmed to each other that all others are dead. They return, and a
// node dies that, in a ring, is watched mostly by them.
void members_rack_returns(Run& run) {
  constexpr std::size_t kAll = 40;
  WorldOptions options;
  options.log_level = LogLevel::warn;
  World& world = run.make_world(options);
  Dice dice = world.dice("members-rack-returns");
  MembersCluster cluster(run, world);
  cluster.plan.topology = dice.one_in(4) ? dht::Topology::all_to_all : dht::Topology::ring;
  cluster.start(kAll, seconds(1));
  if (!run.expect(cluster.await_convergence(seconds(30)), FailureKind::liveness, "forty nodes did not form a cluster"))
    return;
  world.run_for(seconds(10));
  std::vector<std::size_t> others(kAll);
  std::iota(others.begin(), others.end(), 0);
  std::ranges::sort(others, {}, [&](std::size_t i) { return cluster.id(i); });
  const std::vector<std::size_t> rack{others[0], others[1], others[3], others[4]};
  const std::size_t killed = others[2];
  others.erase(others.begin(), others.begin() + 5);
  for (std::size_t lost : rack)
    for (std::size_t i = 0; i < kAll; ++i) {
      if (std::ranges::contains(rack, i)) continue;
      world.network().cut(cluster.machine(lost), cluster.machine(i));
      world.network().cut(cluster.machine(i), cluster.machine(lost));
    }
  world.run_for(dice.between(seconds(20), seconds(60)));
  bool alone = cluster.member(rack[0])->directory().alive() < kAll / 2;
  run.expect(alone, FailureKind::liveness, "an isolated rack still considers the others alive");
  world.network().heal_all();
  world.run_for(dice.between(Duration(0), seconds(5)));
  const NodeId dead = cluster.id(killed);
  cluster.machine(killed).kill();
  const Duration since = world.now();
  Duration known = Duration(0);
  while (world.now() < since + seconds(30) && world.violations().empty()) {
    world.run_for(milliseconds(10));
    if (known == Duration(0) && cluster.count_seeing(dead, dht::Health::dead) == kAll - 1) known = world.now() - since;
    for (std::size_t by : others)
      for (std::size_t target : others)
        if (by != target && cluster.member(by)->directory().health(cluster.id(target)) == dht::Health::dead)
          return world.violation(FailureKind::safety, "false deaths spread from nodes that were isolated");
  }
  run.expect(known > Duration(0), FailureKind::liveness, "a death reported by nodes that were isolated was ignored");
  run.measure("known_after_ms", static_cast<std::uint64_t>(to_ms(known)));
}

// Half of the members cannot reach one of the others, the rest can: it refutes each suspicion and stays alive.
void members_racks(Run& run) {
  WorldOptions options;
  options.log_level = LogLevel::warn;
  World& world = run.make_world(options);
  Dice dice = world.dice("members-racks");
  MembersCluster cluster(run, world);
  cluster.start(11, seconds(1));
  if (!run.expect(cluster.await_convergence(seconds(30)), FailureKind::liveness, "eleven nodes did not form a cluster"))
    return;
  world.run_for(seconds(10));
  std::size_t target = dice.below(11);
  for (std::size_t i = 1; i <= 6; ++i) {
    Machine& here = cluster.machine((target + i) % 11);
    world.network().cut(here, cluster.machine(target));
    world.network().cut(cluster.machine(target), here);
  }
  Duration until = world.now() + std::chrono::minutes(3);
  while (world.now() < until && world.violations().empty()) {
    world.run_for(milliseconds(20));
    if (cluster.count_seeing(cluster.id(target), dht::Health::dead) > 0)
      return world.violation(FailureKind::safety, "a member that refutes each suspicion was declared dead");
  }
  run.measure("refutations", cluster.counted("vortex_members_refutations_total"));
}

// A node repeatedly restarts and dies before others have heard it: each death is detected.
void members_crash_loop(Run& run) {
  WorldOptions options;
  options.log_level = LogLevel::warn;
  World& world = run.make_world(options);
  Dice dice = world.dice("members-crash-loop");
  MembersCluster cluster(run, world);
  cluster.plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  cluster.start(2, seconds(1));
  if (!run.expect(cluster.await_convergence(seconds(30)), FailureKind::liveness, "two nodes did not form a cluster"))
    return;
  const NodeId target = cluster.id(1);
  auto dead = [&] { return cluster.count_seeing(target, dht::Health::dead) == 1; };
  auto alive = [&] { return cluster.count_seeing(target, dht::Health::alive) == 1; };
  for (int round = 0; round < 8; ++round) {
    cluster.machine(1).kill();
    if (!run.expect(world.run_until(dead, seconds(20)), FailureKind::liveness, "a death was not detected")) return;
    cluster.machine(1).start();
    if (!run.expect(world.run_until(alive, seconds(30)), FailureKind::liveness, "a restart was not detected")) return;
    world.run_for(dice.between(Duration(0), milliseconds(20)));
  }
}

// A node that runs only for some seconds now and then must not receive data.
void members_flapping(Run& run) {
  WorldOptions options;
  options.log_level = LogLevel::warn;
  World& world = run.make_world(options);
  Dice dice = world.dice("members-flapping");
  MembersCluster cluster(run, world);
  cluster.plan.rereplicate_after = seconds(60);
  cluster.start(3, seconds(1));
  if (!run.expect(cluster.await_convergence(seconds(30)), FailureKind::liveness, "three nodes did not form a cluster"))
    return;
  const NodeId target = cluster.id(2);
  auto lost = [&] {
    return cluster.member(0)->directory().lost(target) && cluster.member(1)->directory().lost(target);
  };
  for (int round = 0; round < 6 && !lost(); ++round) {
    cluster.machine(2).kill();
    world.run_for(dice.between(seconds(15), seconds(30)));
    if (lost()) break;
    cluster.machine(2).start();
    world.run_for(dice.between(seconds(2), seconds(5)));
  }
  if (!run.expect(lost(), FailureKind::liveness, "a node that is dead most of the time was not declared lost")) return;
  cluster.machine(2).start();
  auto back = [&] {
    return !cluster.member(0)->directory().lost(target) && !cluster.member(1)->directory().lost(target);
  };
  run.expect(world.run_until(back, seconds(60)), FailureKind::liveness,
             "a node that returned permanently receives no data");
}

// Many changes at once, while no process is delayed: no observer may consider itself delayed and discard what it has
// seen.
void members_gossip_burst(Run& run) {
  WorldOptions options;
  options.log_level = LogLevel::warn;
  World& world = run.make_world(options);
  MembersCluster cluster(run, world);
  cluster.plan.topology = dht::Topology::ring;
  cluster.start(160, seconds(1));
  if (!run.expect(cluster.await_convergence(seconds(60)), FailureKind::liveness, "160 nodes did not form a cluster"))
    return;
  for (std::size_t i = 0; i < cluster.size(); i += 40) cluster.machine(i).kill();
  world.run_for(seconds(90));
  for (std::size_t i = 0; i < cluster.size(); i += 40) cluster.machine(i).start();
  run.expect(cluster.await_convergence(seconds(60)), FailureKind::liveness, "restarted nodes were not seen as alive");
  run.expect(cluster.counted("vortex_heartbeats_delayed_total") == 0, FailureKind::safety,
             "an observer considered itself delayed");
}

// A single bad link does not cause a false death.
void members_bad_link(Run& run) {
  WorldOptions options;
  options.log_level = LogLevel::warn;
  World& world = run.make_world(options);
  Dice dice = world.dice("members-bad-link");
  MembersCluster cluster(run, world);
  cluster.plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  cluster.start(7, seconds(1));
  if (!run.expect(cluster.await_convergence(seconds(30)), FailureKind::liveness, "seven nodes did not form a cluster"))
    return;
  world.run_for(seconds(10));
  for (int round = 0; round < 4; ++round) {
    Machine& one = cluster.machine(dice.below(7));
    Machine& other = cluster.machine(dice.below(7));
    if (&one == &other) continue;
    world.network().cut(one, other);
    if (dice.one_in(2)) world.network().cut(other, one);
    world.run_for(seconds(30));
    run.expect(cluster.converged(), FailureKind::safety, "a bad link caused a false death");
    world.network().heal_all();
    world.run_for(seconds(10));
  }
  run.expect(cluster.counted("vortex_members_declared_dead_total") == 0, FailureKind::safety,
             "a bad link caused a false death");
}

const Registration faults_registration("members-faults", "nine members recover from all kinds of faults",
                                       members_faults);
const Registration one_way_registration("members-one-way-link",
                                        "a node that can only receive, or only send, rejoins by itself",
                                        members_one_way);
const Registration return_registration("members-isolated-rejoins",
                                       "an isolated node returns and considers all others dead", members_return);
const Registration rack_returns_registration("members-rack-rejoins",
                                             "an isolated rack returns and considers all others dead",
                                             members_rack_returns);
const Registration racks_registration("members-half-reachable",
                                      "a member that only half of the others can reach stays alive", members_racks);
const Registration crash_loop_registration("members-crash-loop", "a node crashes again before others have heard it",
                                           members_crash_loop);
const Registration flapping_registration("members-flapping",
                                         "a node that runs only for seconds at a time receives no data",
                                         members_flapping);
const Registration gossip_burst_registration("members-gossip-burst",
                                             "many changes at once do not disturb failure detection",
                                             members_gossip_burst);
const Registration bad_link_registration("members-bad-link", "a single bad link causes no false death",
                                         members_bad_link);

}  // namespace

}  // namespace vnetfs::sim
