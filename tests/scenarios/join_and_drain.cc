#include "tests/scenarios/join_and_drain.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kMembershipTimeout = seconds(10);

Task<Result<std::string>> create_join_token(Env& env, ClusterPlan plan, node::AccessKeyText key) {
  FullClient client(env, plan, key);
  Result<net::CreateTokenResponse> made = Code::unreachable;
  Status connected = co_await client.session.connect(kMembershipTimeout);
  net::CreateTokenRequest request;
  request.life_s = 24 * 3600;
  if (connected.ok()) made = co_await client.session.ask<net::CreateToken>(request, kMembershipTimeout);
  co_await client.session.stop();
  if (!made.ok()) co_return made.error();
  co_return made->token;
}

Task<void> drain_after_join(Env& env, ClusterPlan plan, node::AccessKeyText key, std::string host,
                            std::shared_ptr<bool> drained) {
  FullClient client(env, plan, key);
  Status status = co_await client.session.connect(seconds(60));
  while (status.ok() && !*drained) {
    (void)(co_await client.session.refresh(kMembershipTimeout)).ok();
    const std::vector<net::Member> members = client.session.members().members;
    for (const net::Member& member : members) {
      if (member.address.host != host || members.size() == plan.nodes) continue;
      net::SetMembershipStateRequest request;
      request.ids.assign(1, member.id);
      request.state = net::MembershipState::draining;
      auto decided = co_await client.session.ask<net::SetMembershipState>(request, kMembershipTimeout);
      *drained = decided.ok();
    }
    status = co_await sleep_for(env, seconds(1));
  }
  co_await client.session.stop();
}

}  // namespace

JoinAndDrain::JoinAndDrain(Run& run, ClusterPlan plan, node::AccessKeyText key)
    : run_(run), plan_(std::move(plan)), key_(std::move(key)) {
  World& world = run.world();
  if (world.dice("join").one_in(2)) return;
  auto token = world.run(world.add_machine("inviter"), create_join_token, plan_, key_);
  if (token.ok()) token_ = std::move(*token);
}

void JoinAndDrain::begin() {
  if (token_.empty()) return;
  World& world = run_.world();
  add_node(world, plan_, token_);
  const std::string host = "m" + std::to_string(1 + world.dice("drain").below(plan_.nodes));
  world.add_machine("drainer").start(program(drain_after_join, plan_, key_, host, drained_));
}

void JoinAndDrain::measure() const { run_.measure("joined and drained", *drained_ ? 1 : 0); }

}  // namespace vnetfs::sim
