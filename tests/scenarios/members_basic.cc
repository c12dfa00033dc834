// Three nodes form a cluster; one loses power, the others detect it, and it rejoins.
#include "tests/scenarios/members_node.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kConvergeWithin = seconds(20);
constexpr Duration kDetectWithin = seconds(5);

void members_basic(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.1;
  options.buggify_sites = 0.2;
  World& world = run.make_world(options);
  Dice dice = world.dice("members-basic");
  MembersCluster cluster(run, world);
  cluster.plan.transport = dice.one_in(4) ? net::Transport::tls : net::Transport::plain;
  cluster.plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  cluster.start(3, seconds(1));
  if (!run.expect(cluster.await_convergence(kConvergeWithin), FailureKind::liveness,
                  "three nodes did not form a cluster"))
    return;
  for (std::size_t victim : {1, 0, 2}) {
    Machine& machine = cluster.machine(victim);
    std::uint64_t epoch = cluster.member(victim)->boot_epoch();
    bool power = dice.one_in(2);
    power ? machine.power_cut() : machine.kill();
    auto detected = [&] { return cluster.count_seeing(cluster.id(victim), dht::Health::dead) == 2; };
    run.expect(world.run_until(detected, kDetectWithin), FailureKind::liveness, "a crash was not detected");
    machine.start();
    if (!run.expect(cluster.await_convergence(kConvergeWithin), FailureKind::liveness,
                    "a restarted node was not seen as alive"))
      return;
    run.expect(cluster.member(victim)->boot_epoch() > epoch, FailureKind::safety, "a boot epoch was used twice");
    for (std::size_t other = 0; other < 3; ++other) {
      auto known = cluster.member(other)->directory().health_version(cluster.id(victim)).boot_epoch;
      run.expect(known == cluster.member(victim)->boot_epoch(), FailureKind::safety, "a boot epoch was not propagated");
    }
  }
  world.run_for(seconds(10));
  run.expect(cluster.agreed(), FailureKind::liveness, "directories differ without changes");
}

const Registration members_basic_registration("members-basic", "three nodes join; one crashes and rejoins",
                                              members_basic);

}  // namespace

}  // namespace vnetfs::sim
