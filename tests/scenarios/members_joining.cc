// Joining and leaving: expired tokens, machines that lose their disks or addresses, evictions, clusters that must not
// mix, and a change of the topology at run time.
#include "tests/scenarios/members_node.h"
#include "tests/sim/fabric.h"
#include "tests/sim/process.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kWithin = seconds(30);

World& quiet_world(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.1;
  options.log_level = LogLevel::warn;
  return run.make_world(options);
}

// Runs a task of a node to its end and returns whether it ended.
template <class T>
bool finish(World& world, Machine& machine, Task<T> task, std::optional<T>& result) {
  auto body = [](Task<T> inner, std::optional<T>& out) -> Task<void> {
    auto value = co_await std::move(inner);
    out.emplace(std::move(value));
  };
  machine.spawn(body(std::move(task), result));
  auto ended = [&result] { return result.has_value(); };
  return world.run_until(ended, kWithin);
}

dht::MembershipState state_of(MembersCluster& cluster, std::size_t seen_by, const NodeId& id) {
  return cluster.member(seen_by)->directory().membership_state(id);
}

// Whether all members see this state.
bool all_see(Run& run, MembersCluster& cluster, const NodeId& id, dht::MembershipState state) {
  auto seen = [&] {
    for (std::size_t i = 0; i < cluster.size(); ++i)
      if (cluster.member(i) && state_of(cluster, i, id) != state) return false;
    return true;
  };
  return run.world().run_until(seen, kWithin);
}

void members_lost_disk(Run& run) {
  World& world = quiet_world(run);
  MembersCluster cluster(run, world);
  cluster.plan.topology = world.dice("topology").one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  cluster.start(5, seconds(1));
  if (!run.expect(cluster.await_convergence(kWithin), FailureKind::liveness, "five nodes did not form a cluster"))
    return;
  NodeId before = cluster.id(3);
  cluster.machine(3).lose_disk();
  world.run_for(milliseconds(world.dice("gone").below(4000)));
  cluster.machine(3).start();
  if (!run.expect(cluster.await_convergence(kWithin), FailureKind::liveness,
                  "a node with an empty disk could not join again"))
    return;
  run.expect(cluster.id(3) != before, FailureKind::safety, "a node has the same identity after losing its disk");
  run.expect(all_see(run, cluster, before, dht::MembershipState::left), FailureKind::liveness,
             "the old identity is still a member");
  world.run_for(seconds(10));
  run.expect(cluster.agreed(), FailureKind::liveness, "directories differ");
}

// While a member is down, another machine joins at its address. The member returns at a new address, possibly after the
// secret was replaced.
void members_address_taken(Run& run) {
  World& world = quiet_world(run);
  Dice dice = world.dice("address");
  MembersCluster cluster(run, world);
  cluster.plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  cluster.start(5, seconds(1));
  if (!run.expect(cluster.await_convergence(kWithin), FailureKind::liveness, "five nodes did not form a cluster"))
    return;
  NodeId away = cluster.id(3), thrown_out = cluster.id(4);
  std::string data = std::exchange(cluster.plan.directory, "other data");
  cluster.machine(3).kill();
  world.run_for(milliseconds(dice.below(4000)));
  cluster.machine(3).start();
  if (!run.expect(cluster.await_convergence(kWithin), FailureKind::liveness,
                  "no node can join at the address of a dead member"))
    return;
  run.expect(cluster.id(3) != away, FailureKind::safety, "two data directories have the same identity");
  if (dice.one_in(2)) {
    std::optional<Result<dht::Member>> decided;
    Task<Result<dht::Member>> task =
        dht::decide_state(*cluster.member(1), thrown_out, dht::MembershipState::evicted, seconds(5));
    bool ended = finish(world, cluster.machine(1), std::move(task), decided);
    run.expect(ended && decided->ok(), FailureKind::liveness, "a member could not be evicted");
    auto rekeyed = [&] { return cluster.member(1)->key_epoch() == 2 && !cluster.machine(4).running(); };
    run.expect(world.run_until(rekeyed, kWithin), FailureKind::liveness, "the secret was not replaced");
  }
  cluster.machine(3).kill();
  cluster.plan.directory = data;
  cluster.restart_at(3, kMembersPort + 1);
  if (!run.expect(cluster.await_convergence(kWithin), FailureKind::liveness,
                  "a member that lost its address could not return"))
    return;
  run.expect(cluster.id(3) == away, FailureKind::safety, "a node changed its identity without losing its disk");
  run.expect(all_see(run, cluster, away, dht::MembershipState::active), FailureKind::liveness,
             "the member is not active again");
}

// A node that joins or restarts after a member has been dead for long considers it lost immediately, like all others.
void members_lost_before(Run& run) {
  World& world = quiet_world(run);
  MembersCluster cluster(run, world);
  cluster.plan.topology = world.dice("topology").one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  cluster.plan.rereplicate_after = seconds(20);
  cluster.start(5, seconds(1));
  if (!run.expect(cluster.await_convergence(kWithin), FailureKind::liveness, "five nodes did not form a cluster"))
    return;
  const NodeId dead = cluster.id(3);
  cluster.machine(3).kill();
  auto lost_to = [&](std::size_t index) {
    return [&cluster, index, dead] { return cluster.member(index) && cluster.member(index)->directory().lost(dead); };
  };
  run.expect(world.run_until(lost_to(1), kWithin), FailureKind::liveness, "a dead member was not declared lost");
  constexpr Duration kAtOnce = seconds(12);
  cluster.add();
  run.expect(world.run_until(lost_to(5), kAtOnce), FailureKind::liveness,
             "a new node does not consider a dead member lost");
  // Nodes that start together may ask each other first.
  constexpr std::size_t kAgain[] = {1, 2, 4};
  for (std::size_t index : kAgain) cluster.machine(index).kill();
  for (std::size_t index : kAgain) cluster.machine(index).start();
  for (std::size_t index : kAgain)
    run.expect(world.run_until(lost_to(index), kAtOnce), FailureKind::liveness,
               "a restarted node does not consider a dead member lost");
}

// A new node is configured with the address of another member, which is temporarily down.
void members_wrong_address(Run& run) {
  World& world = quiet_world(run);
  MembersCluster cluster(run, world);
  cluster.start(4, seconds(1));
  if (!run.expect(cluster.await_convergence(kWithin), FailureKind::liveness, "four nodes did not form a cluster"))
    return;
  Dice dice = world.dice("away");
  NodeId away = cluster.id(2);
  dice.one_in(2) ? cluster.machine(2).kill() : cluster.machine(2).power_cut();
  world.run_for(milliseconds(dice.below(4000)));
  cluster.plan.advertised[4] = cluster.machine(2).address(kMembersPort);
  cluster.plan.seeds.push_back(cluster.machine(1).address(kMembersPort));
  Machine& mistaken = cluster.add();
  world.run_for(seconds(15));
  run.expect(state_of(cluster, 1, away) == dht::MembershipState::active, FailureKind::safety,
             "a member was evicted in favour of a node that is not at its address");
  cluster.machine(2).start();
  world.run_for(seconds(5));
  run.expect(cluster.member(2) != nullptr && state_of(cluster, 1, away) == dht::MembershipState::active,
             FailureKind::safety, "a member could not return to its address");
  run.expect(!mistaken.running() || !cluster.member(4), FailureKind::safety, "two members have one address");
  mistaken.kill();
  run.expect(cluster.await_convergence(kWithin), FailureKind::liveness, "the members did not reconnect");
}

// All nodes lose power and restart at new addresses; each is given one address manually.
void members_moved(Run& run) {
  World& world = quiet_world(run);
  MembersCluster cluster(run, world);
  cluster.plan.topology = world.dice("topology").one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  cluster.start(6, seconds(1));
  if (!run.expect(cluster.await_convergence(kWithin), FailureKind::liveness, "six nodes did not form a cluster"))
    return;
  world.run_for(seconds(40));  // long enough to save the list of members
  for (std::size_t i = 0; i < 6; ++i) cluster.machine(i).power_cut();
  constexpr std::uint16_t kElsewhere = 8400;
  cluster.plan.seeds.push_back(cluster.machine(2).address(kElsewhere));
  for (std::size_t i = 0; i < 6; ++i) cluster.restart_at(i, kElsewhere);
  if (!run.expect(cluster.await_convergence(kWithin), FailureKind::liveness, "the cluster did not form again")) return;
  auto known_at = [&](std::size_t by, std::size_t target) {
    dht::Membership* member = cluster.member(by);
    auto known = member ? member->directory().find(cluster.id(target)) : std::nullopt;
    return known && known->address == cluster.machine(target).address(kElsewhere);
  };
  auto all_known = [&] {
    for (std::size_t i = 0; i < 36; ++i)
      if (!known_at(i / 6, i % 6)) return false;
    return true;
  };
  run.expect(world.run_until(all_known, kWithin), FailureKind::liveness, "a node still uses an old address");
  world.run_for(seconds(20));
  run.expect(cluster.converged(), FailureKind::liveness, "the cluster did not stay connected");
}

// A member is down while two others are evicted, so that it knows neither of the valid secrets. Then all addresses
// change.
void members_moved_behind(Run& run) {
  World& world = quiet_world(run);
  MembersCluster cluster(run, world);
  cluster.plan.topology = world.dice("topology").one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  cluster.start(6, seconds(1));
  if (!run.expect(cluster.await_convergence(kWithin), FailureKind::liveness, "six nodes did not form a cluster"))
    return;
  world.run_for(seconds(40));
  cluster.machine(3).kill();
  std::uint32_t epoch = 1;
  for (std::size_t out : {4, 5}) {
    std::optional<Result<dht::Member>> decided;
    Task<Result<dht::Member>> task =
        dht::decide_state(*cluster.member(1), cluster.id(out), dht::MembershipState::evicted, seconds(5));
    bool ended = finish(world, cluster.machine(1), std::move(task), decided);
    if (!run.expect(ended && decided->ok(), FailureKind::liveness, "eviction fails")) return;
    ++epoch;
    auto rekeyed = [&] {
      for (std::size_t i = 0; i < 3; ++i)
        if (cluster.member(i)->key_epoch() != epoch) return false;
      return true;
    };
    if (!run.expect(world.run_until(rekeyed, kWithin), FailureKind::liveness, "the secret was not replaced")) return;
  }
  for (std::size_t i = 0; i < 6; ++i) cluster.machine(i).power_cut();
  constexpr std::uint16_t kElsewhere = 8400;
  cluster.plan.seeds.push_back(cluster.machine(2).address(kElsewhere));
  for (std::size_t i = 0; i < 3; ++i) cluster.restart_at(i, kElsewhere);
  world.run_for(seconds(10));
  cluster.restart_at(3, kElsewhere);
  run.expect(cluster.await_convergence(kWithin), FailureKind::liveness,
             "a member that missed two secrets did not reconnect");
}

void members_evicted(Run& run) {
  World& world = quiet_world(run);
  MembersCluster cluster(run, world);
  cluster.start(5, seconds(1));
  if (!run.expect(cluster.await_convergence(kWithin), FailureKind::liveness, "five nodes did not form a cluster"))
    return;
  NodeId thrown_out = cluster.id(4);
  // A member that is down misses the new secret.
  cluster.machine(3).kill();
  std::optional<Result<dht::Member>> decided;
  Task<Result<dht::Member>> task =
      dht::decide_state(*cluster.member(1), thrown_out, dht::MembershipState::evicted, seconds(5));
  bool ended = finish(world, cluster.machine(1), std::move(task), decided);
  if (!run.expect(ended && decided->ok(), FailureKind::liveness, "eviction fails")) return;
  auto rekeyed = [&] {
    for (std::size_t i = 0; i < 3; ++i)
      if (cluster.member(i)->key_epoch() != 2) return false;
    return true;
  };
  if (!run.expect(world.run_until(rekeyed, kWithin), FailureKind::liveness, "the eviction did not replace the secret"))
    return;
  world.run_for(seconds(3));
  cluster.machine(3).start();
  auto caught_up = [&] { return cluster.member(3) && cluster.member(3)->key_epoch() == 2; };
  if (!run.expect(world.run_until(caught_up, kWithin), FailureKind::liveness,
                  "a member that was down did not receive the new secret"))
    return;
  cluster.machine(4).restart();
  world.run_for(seconds(10));
  for (std::size_t i = 0; i < 4; ++i) {
    run.expect(state_of(cluster, i, thrown_out) == dht::MembershipState::evicted, FailureKind::safety,
               "an evicted node returned");
    run.expect(cluster.member(i)->directory().alive() == 4, FailureKind::liveness,
               "the remaining members lost contact");
  }
  dht::Membership* outside = cluster.member(4);
  run.expect(!outside || outside->key_epoch() < 2, FailureKind::safety, "an evicted node has the new secret");
}

// A stolen machine is evicted while another member is down for so long that the secret is replaced twice. When that
// member returns, the stolen machine contacts it immediately and can reach no other node.
void members_stolen(Run& run) {
  World& world = quiet_world(run);
  Dice dice = world.dice("stolen");
  MembersCluster cluster(run, world);
  cluster.plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  cluster.start(6, seconds(1));
  if (!run.expect(cluster.await_convergence(kWithin), FailureKind::liveness, "six nodes did not form a cluster"))
    return;
  constexpr std::size_t kAway = 3, kStolen = 4, kOther = 5;
  world.run_for(seconds(35));  // long enough to save the list of members
  for (std::size_t gone : {kAway, kStolen, kOther}) cluster.machine(gone).kill();
  std::uint32_t epoch = 1;
  for (std::size_t out : {kStolen, kOther}) {
    std::optional<Result<dht::Member>> decided;
    Task<Result<dht::Member>> task =
        dht::decide_state(*cluster.member(1), cluster.id(out), dht::MembershipState::evicted, seconds(5));
    bool ended = finish(world, cluster.machine(1), std::move(task), decided);
    if (!run.expect(ended && decided->ok(), FailureKind::liveness, "eviction fails")) return;
    ++epoch;
    auto rekeyed = [&] { return cluster.member(0)->key_epoch() == epoch && cluster.member(2)->key_epoch() == epoch; };
    if (!run.expect(world.run_until(rekeyed, kWithin), FailureKind::liveness, "the secret was not replaced")) return;
  }
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    if (i == kStolen || i == kAway) continue;
    world.network().cut(cluster.machine(kStolen), cluster.machine(i));
    world.network().cut(cluster.machine(i), cluster.machine(kStolen));
  }
  cluster.machine(kStolen).start();
  world.run_for(dice.between(Duration(0), seconds(3)));
  cluster.machine(kAway).start();
  Duration until = world.now() + seconds(30);
  while (world.now() < until && world.violations().empty()) {
    world.run_for(milliseconds(20));
    dht::Membership* stolen = cluster.member(kStolen);
    if (stolen && stolen->key_epoch() > 1)
      return world.violation(FailureKind::safety, "an evicted node received the new secret");
  }
  dht::Membership* back = cluster.member(kAway);
  run.expect(back && back->key_epoch() == epoch, FailureKind::liveness,
             "a member that was down did not receive the new secret");
}

// The admission of a member was recorded, but both it and the node that recorded it died before any other node heard of
// it. The member can be evicted, and later decisions take effect.
void members_unheard(Run& run) {
  World& world = quiet_world(run);
  MembersCluster cluster(run, world);
  cluster.start(3, seconds(1));
  if (!run.expect(cluster.await_convergence(kWithin), FailureKind::liveness, "three nodes did not form a cluster"))
    return;
  NodeId unheard = world.dice("unheard").id();
  Env& env = *cluster.machine(1).process();
  dht::LocalRecords records(env, cluster.plan.records);
  dht::DecisionStore book(env, records);
  std::optional<Result<dht::MembershipDecision>> admitted;
  bool ended =
      finish(world, cluster.machine(1), book.admit(unheard, net::NodeLocation(), 1 << 30, seconds(5)), admitted);
  if (!run.expect(ended && admitted->ok(), FailureKind::liveness, "no node could be admitted")) return;
  world.run_for(seconds(5));
  std::optional<Result<dht::Member>> decided;
  Task<Result<dht::Member>> task =
      dht::decide_state(*cluster.member(1), unheard, dht::MembershipState::evicted, seconds(5));
  ended = finish(world, cluster.machine(1), std::move(task), decided);
  run.expect(ended && decided->ok(), FailureKind::liveness, "an unknown member could not be evicted");
  run.expect(all_see(run, cluster, unheard, dht::MembershipState::evicted), FailureKind::liveness,
             "an eviction was not propagated");
}

void members_tokens(Run& run) {
  World& world = quiet_world(run);
  MembersCluster one(run, world), other(run, world);
  one.plan.token_uses = 2;
  one.plan.join_within = seconds(8);
  other.plan.join_within = seconds(8);
  one.start(3, seconds(1));
  other.start(2, seconds(1));
  if (!run.expect(one.await_convergence(kWithin) && other.await_convergence(kWithin), FailureKind::liveness,
                  "two clusters did not form"))
    return;
  // A third node uses a token without remaining uses.
  Machine& late = one.add();
  world.run_for(seconds(12));
  bool refused = !late.running() || !late.as<MemberNode>().in();
  run.expect(refused, FailureKind::safety, "a token was used too often");
  // A token of the other cluster with this cluster's address does not admit it either.
  other.plan.tokens.front().addresses = one.plan.tokens.front().addresses;
  Machine& lost = other.add();
  world.run_for(seconds(12));
  refused = !lost.running() || !lost.as<MemberNode>().in();
  run.expect(refused, FailureKind::safety, "a node joined a cluster that its token does not name");
  // A member that contacts the other cluster is not admitted.
  one.plan.seeds = {other.machine(0).address(kMembersPort)};
  one.machine(1).restart();
  world.run_for(seconds(10));
  for (std::size_t i = 0; i < 3; ++i)
    run.expect(one.member(i)->directory().size() == 3, FailureKind::safety, "two clusters have mixed");
  for (std::size_t i = 0; i < 2; ++i)
    run.expect(other.member(i)->directory().size() == 2, FailureKind::safety, "two clusters have mixed");
}

void members_switch(Run& run) {
  World& world = quiet_world(run);
  MembersCluster cluster(run, world);
  cluster.start(40, seconds(1));
  if (!run.expect(cluster.await_convergence(kWithin), FailureKind::liveness, "forty nodes did not form a cluster"))
    return;
  for (dht::Topology topology : {dht::Topology::ring, dht::Topology::all_to_all}) {
    std::optional<Result<net::ClusterSettings>> changed;
    auto task = cluster.member(7)->change_settings({.topology = topology, .heartbeat_ms = 300}, seconds(5));
    bool ended = finish(world, cluster.machine(7), std::move(task), changed);
    if (!run.expect(ended && changed->ok(), FailureKind::liveness, "the topology could not be changed")) return;
    world.run_for(seconds(90));
    for (std::size_t i = 0; i < cluster.size(); ++i) {
      bool ring = topology == dht::Topology::ring;
      std::size_t links = cluster.member(i)->failure_detector().links();
      run.expect(cluster.member(i)->failure_detector().topology() == topology, FailureKind::liveness,
                 "a node still uses the old topology");
      run.expect(ring ? links < 20 : links == 39, FailureKind::liveness,
                 "a node exchanges heartbeats with " + std::to_string(links) + " others");
    }
    std::size_t victim = topology == dht::Topology::ring ? 11 : 23;
    cluster.machine(victim).power_cut();
    auto detected = [&] { return cluster.count_seeing(cluster.id(victim), dht::Health::dead) == cluster.running(); };
    run.expect(world.run_until(detected, seconds(10)), FailureKind::liveness, "a crash was not detected");
    cluster.machine(victim).start();
    if (!run.expect(cluster.await_convergence(kWithin), FailureKind::liveness, "a node could not return")) return;
  }
  run.expect(cluster.counted("vortex_members_declared_dead_total") <= 8, FailureKind::safety,
             "live members were declared dead");
}

const Registration lost_before("members-join-after-loss",
                               "a node that joins later also considers a long-dead member lost", members_lost_before);
const Registration lost_disk("members-lost-disk", "a node that lost its disk rejoins under a new identity",
                             members_lost_disk);
const Registration address_taken("members-address-reused",
                                 "another node takes a member's address; the member returns at a new one",
                                 members_address_taken);
const Registration addresses_moved("members-new-addresses", "all addresses change at once, and one is given manually",
                                   members_moved);
const Registration wrong_address("members-wrong-address",
                                 "a new node announces a member's address: the member is not evicted",
                                 members_wrong_address);
const Registration moved_behind("members-new-addresses-old-secret",
                                "all addresses change while a member has missed two secrets", members_moved_behind);
const Registration evicted("members-evicted",
                           "the secret is replaced after an eviction, also on a member that was down", members_evicted);
const Registration stolen("members-stolen-machine", "an evicted machine cannot obtain the new secret", members_stolen);
const Registration unheard("members-evict-unknown", "a member that is unknown to the others can be evicted",
                           members_unheard);
const Registration tokens("members-tokens", "used-up tokens are refused, and two clusters never mix", members_tokens);
const Registration switched("members-topology-change", "the topology of a running cluster is changed and restored",
                            members_switch);

}  // namespace

}  // namespace vnetfs::sim
