// Complete nodes whose creator is lost for good: the cluster still admits a node, drains, evicts and changes its
// settings, with records on the remaining nodes.
#include <algorithm>
#include <map>
#include <optional>

#include "dht/cluster/node_state.h"
#include "tests/scenarios/full_node.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kDecisionTimeout = seconds(20);
constexpr int kTries = 20;

// The result of one administrative action.
struct Administration {
  std::string token;
  std::map<NodeId, net::MembershipState> states;
  net::ClusterSettings settings;
  std::size_t complete = 0;  // partitions with three voters
  std::optional<Error> failed;
  bool done = false;
};

enum class AdminAction { make_token, drain_second, change_topology, evict_creator, evict_third, list_members };

Task<Status> set_membership_state(FullClient& at, std::string host, net::MembershipState state, bool force) {
  for (const net::Member& member : at.session.members().members) {
    if (member.address.host != host) continue;
    net::SetMembershipStateRequest request;
    request.ids.assign(1, member.id);
    request.state = state;
    request.force = force;
    auto answer = co_await at.session.ask<net::SetMembershipState>(request, kDecisionTimeout);
    co_return answer.ok() ? Status() : Status(answer.error());
  }
  // An earlier attempt may have evicted the node although it returned an error.
  if (state == net::MembershipState::evicted) co_return Status();
  co_return Error(Code::not_found, host);
}

Task<Status> administer(FullClient& at, AdminAction action, Administration& result) {
  CO_RETURN_IF_ERROR(co_await at.session.connect(kDecisionTimeout));
  switch (action) {
    case AdminAction::make_token: {
      net::CreateTokenRequest request;
      request.uses = 1;
      request.life_s = 3600;
      CO_ASSIGN_OR_RETURN(net::CreateTokenResponse made,
                          co_await at.session.ask<net::CreateToken>(request, kDecisionTimeout));
      result.token = made.token;
      break;
    }
    case AdminAction::drain_second:
      CO_RETURN_IF_ERROR(co_await set_membership_state(at, "m2", net::MembershipState::draining, false));
      break;
    case AdminAction::change_topology: {
      net::ChangeSettingsRequest request;
      request.topology = net::Topology::ring;
      request.heartbeat_ms = 250;
      auto changed = co_await at.session.ask<net::ChangeSettings>(request, kDecisionTimeout);
      if (!changed.ok()) co_return changed.error();
      break;
    }
    case AdminAction::evict_creator:
      CO_RETURN_IF_ERROR(co_await set_membership_state(at, "m1", net::MembershipState::evicted, false));
      break;
    case AdminAction::evict_third:
      // As it is, with its votes and all that it knows.
      CO_RETURN_IF_ERROR(co_await set_membership_state(at, "m3", net::MembershipState::evicted, true));
      break;
    case AdminAction::list_members: {
      auto reports = co_await at.session.report(net::status::kPartitions, kDecisionTimeout);
      if (!reports.ok()) co_return reports.error();
      for (const net::PartitionReport& report : reports->partitions)
        if (std::ranges::count_if(report.members, &net::PartitionReplica::voter) >= 3) ++result.complete;
      break;
    }
  }
  CO_RETURN_IF_ERROR(co_await at.session.refresh(kDecisionTimeout));
  result.settings = at.session.members().settings;
  for (const net::Member& member : at.session.members().members) result.states[member.id] = member.state;
  co_return Status();
}

Task<void> administrator(Env& env, ClusterPlan plan, node::AccessKeyText key, AdminAction action,
                         std::shared_ptr<Administration> result) {
  FullClient end(env, plan, key);
  Status status = co_await administer(end, action, *result);
  // A group may have no leader for a moment: try again when it is busy.
  for (int i = 0; i < kTries && status.is(Code::busy); ++i) {
    Status slept = co_await sleep_for(env, seconds(1));
    if (!slept.ok()) break;
    status = co_await administer(end, action, *result);
  }
  if (!status.ok()) result->failed = status.error();
  co_await end.session.stop();
  result->done = true;
}

Administration run_action(Run& run, const ClusterPlan& plan, const node::AccessKeyText& key, AdminAction action) {
  World& world = run.world();
  auto result = std::make_shared<Administration>();
  std::string name = "administrator-" + std::to_string(static_cast<int>(action));
  Machine* machine = world.find_machine(name);
  if (!machine) machine = &world.add_machine(name);
  machine->start(program(administrator, plan, key, action, result));
  world.run_until([result] { return result->done; }, seconds(120));
  run.expect(result->done && !result->failed, FailureKind::liveness,
             name + ": " + (result->failed ? result->failed->to_string() : "no end"));
  return *result;
}

// The epoch of the secret in a machine's data directory.
std::uint32_t key_epoch_on(World& world, std::size_t number) {
  auto read = [](Env& env) -> Task<Result<ByteVector>> {
    co_return co_await read_file(env.disk(), "data/identity", 64 * kKiB);
  };
  auto bytes = world.run(world.machine(number), read);
  auto state = bytes.ok() ? dht::decode_state(*bytes) : Result<dht::NodeState>(bytes.error());
  return state.ok() && !state->keys.empty() ? state->keys.front().epoch : 0;
}

void creator_gone(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.1;
  World& world = run.make_world(options);
  Dice dice = world.dice("creator-gone");
  ClusterPlan plan;
  plan.nodes = 4;
  plan.transport = dice.one_in(4) ? net::Transport::tls : net::Transport::plain;
  node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  // A node that will be killed must not be the only voter of a group.
  Duration complete_by = world.now() + seconds(90);
  while (run_action(run, plan, key, AdminAction::list_members).complete < plan.partitions &&
         world.failure() == FailureKind::none) {
    if (!run.expect(world.now() < complete_by, FailureKind::liveness, "the groups did not reach three voters")) return;
    world.run_for(seconds(1));
  }
  world.machine(1).power_cut();
  if (dice.one_in(2)) world.run_for(seconds(5));

  Administration made = run_action(run, plan, key, AdminAction::make_token);
  if (world.failure() != FailureKind::none) return;
  add_node(world, plan, made.token);
  std::size_t newcomer = world.machines();
  auto in = [&] { return is_ready(world, newcomer); };
  if (!run.expect(world.run_until(in, seconds(90)), FailureKind::liveness, "no node can join any more")) return;
  run_action(run, plan, key, AdminAction::drain_second);
  run_action(run, plan, key, AdminAction::change_topology);
  run_action(run, plan, key, AdminAction::evict_creator);
  if (world.failure() != FailureKind::none) return;
  // The groups replace the creator by the new node before the next one is lost.
  world.run_for(seconds(30));
  if (world.failure() != FailureKind::none) return;
  std::uint32_t epoch = key_epoch_on(world, 4);
  run.expect(epoch >= 2, FailureKind::liveness, "the secret was not replaced when the creator was evicted");
  run_action(run, plan, key, AdminAction::evict_third);
  // The evicted node stops, and does not become ready when it is restarted.
  auto ended = [&] { return !is_ready(world, 3); };
  run.expect(world.run_until(ended, seconds(60)), FailureKind::liveness, "an evicted node is still running");
  world.run_for(seconds(30));
  run.expect(!is_ready(world, 3), FailureKind::liveness, "an evicted node is in service again");
  Administration seen = run_action(run, plan, key, AdminAction::list_members);
  if (world.failure() != FailureKind::none) return;
  run.expect(seen.states.size() == 3, FailureKind::liveness,
             std::to_string(seen.states.size()) + " members instead of three");
  run.expect(seen.settings.heartbeat_ms == 250 && seen.settings.topology == net::Topology::ring, FailureKind::liveness,
             "the settings have not changed");
  for (std::size_t number : {std::size_t(2), std::size_t(4), newcomer})
    run.expect(key_epoch_on(world, number) > epoch, FailureKind::liveness,
               "the secret of m" + std::to_string(number) + " was not replaced");
  world.machine(3).power_cut();
  run.expect(key_epoch_on(world, 3) <= epoch, FailureKind::safety, "an evicted node has the new secret");
  run.expect(key_epoch_on(world, 1) <= 1, FailureKind::safety, "an evicted node has the new secret");
}

const Registration cluster_creator_registration(
    "cluster-creator-gone", "complete nodes can be administered after the cluster's creator is lost", creator_gone);

}  // namespace

}  // namespace vnetfs::sim
