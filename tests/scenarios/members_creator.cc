// The node that created the cluster is lost for good: the others still admit nodes and change members, settings and the
// cluster secret.
#include "tests/scenarios/members_node.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kDecidedWithin = seconds(30);

// Runs a task of the node to its end and returns its result, or an error if it does not end.
template <class T>
Result<T> ask(World& world, Machine& machine, Task<Result<T>> task) {
  auto answer = std::make_shared<std::optional<Result<T>>>();
  auto body = [](Task<Result<T>> inner, std::shared_ptr<std::optional<Result<T>>> out) -> Task<void> {
    auto value = co_await std::move(inner);
    out->emplace(std::move(value));
  };
  machine.spawn(body(std::move(task), answer));
  auto ended = [answer] { return answer->has_value(); };
  if (!world.run_until(ended, kDecidedWithin)) return Error(Code::timed_out, "no answer");
  return std::move(**answer);
}

bool all_agree(Run& run, MembersCluster& cluster, const std::function<bool(dht::Membership&)>& sees) {
  auto all = [&] {
    for (std::size_t i = 0; i < cluster.size(); ++i)
      if (dht::Membership* member = cluster.member(i); member && !sees(*member)) return false;
    return true;
  };
  return run.world().run_until(all, kDecidedWithin);
}

void members_creator_gone(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.1;
  options.log_level = LogLevel::warn;
  World& world = run.make_world(options);
  Dice dice = world.dice("creator");
  MembersCluster cluster(run, world);
  cluster.plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  cluster.start(5, seconds(1));
  if (!run.expect(cluster.await_convergence(kDecidedWithin), FailureKind::liveness,
                  "five nodes did not form a cluster"))
    return;
  NodeId creator = cluster.id(0);
  dice.one_in(2) ? cluster.machine(0).power_cut() : cluster.machine(0).kill();
  cluster.plan.follower = 3;
  auto detected = [&] { return cluster.count_seeing(creator, dht::Health::dead) == 4; };
  run.expect(world.run_until(detected, kDecidedWithin), FailureKind::liveness, "the creator's death was not detected");

  // Another node creates a token, and a node that never knew the creator joins with it.
  auto token = ask(world, cluster.machine(2), cluster.member(2)->create_token(dht::TokenLimits(), kDecidedWithin));
  if (!run.expect(token.ok(), FailureKind::liveness, "no token could be created")) return;
  cluster.plan.tokens.front() = *token;
  cluster.add();
  if (!run.expect(cluster.await_convergence(kDecidedWithin), FailureKind::liveness, "no node can join any more"))
    return;

  // The node that records the second decision dies immediately, so that others must propagate it.
  NodeId drained = cluster.id(1), evicted = cluster.id(4);
  auto decided = ask(world, cluster.machine(5),
                     dht::decide_state(*cluster.member(5), drained, dht::MembershipState::draining, kDecidedWithin));
  run.expect(decided.ok(), FailureKind::liveness, "no node could be drained");
  auto drains = [&](dht::Membership& it) {
    return it.directory().membership_state(drained) == dht::MembershipState::draining;
  };
  run.expect(all_agree(run, cluster, drains), FailureKind::liveness, "a drained node is not known everywhere");

  Task<Result<dht::Member>> evicting =
      dht::decide_state(*cluster.member(2), evicted, dht::MembershipState::evicted, kDecidedWithin);
  std::uint64_t commits = cluster.plan.records.commits();
  auto forget = [](Task<Result<dht::Member>> task) -> Task<void> { (void)co_await std::move(task); };
  cluster.machine(2).spawn(forget(std::move(evicting)));
  auto recorded = [&] { return cluster.plan.records.commits() > commits; };
  run.expect(world.run_until(recorded, kDecidedWithin), FailureKind::liveness, "no node could be evicted");
  cluster.machine(2).power_cut();
  auto renewed = [&](dht::Membership& it) {
    return it.id() == evicted ||
           (it.directory().membership_state(evicted) == dht::MembershipState::evicted && it.key_epoch() == 2);
  };
  run.expect(all_agree(run, cluster, renewed), FailureKind::liveness,
             "an eviction was lost with the node that recorded it");

  auto topology = cluster.plan.topology == dht::Topology::ring ? dht::Topology::all_to_all : dht::Topology::ring;
  auto changed = ask(world, cluster.machine(1),
                     cluster.member(1)->change_settings({.topology = topology, .heartbeat_ms = 250}, kDecidedWithin));
  run.expect(changed.ok(), FailureKind::liveness, "the settings could not be changed");
  cluster.machine(2).start();
  auto knows = [&](dht::Membership& it) {
    return it.id() == evicted || (it.settings().topology == topology && it.settings().heartbeat_ms == 250);
  };
  run.expect(all_agree(run, cluster, knows), FailureKind::liveness, "the settings did not reach all nodes");

  // The evicted node detects the eviction, stops, and does not start again.
  auto ended = [&] { return !cluster.machine(4).running(); };
  run.expect(world.run_until(ended, kDecidedWithin), FailureKind::liveness, "an evicted node is still running");
  cluster.machine(4).start();
  world.run_for(seconds(10));
  dht::Membership* outside = cluster.member(4);
  run.expect(!outside || outside->key_epoch() < 2, FailureKind::safety, "an evicted node has the new secret");
  run.expect(all_agree(run, cluster, renewed), FailureKind::safety, "an evicted node returned");
}

const Registration creator("members-creator-gone",
                           "members can join and be changed after the cluster's creator is lost", members_creator_gone);

}  // namespace

}  // namespace vnetfs::sim
