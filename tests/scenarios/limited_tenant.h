// What the scenarios on the space of a tenant share.
#pragma once

#include "net/messages/access.h"
#include "node/client/remote/remote_quotas.h"
#include "tests/scenarios/full_node.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

// Creates the tenant acme, and returns a key of its administrator.
inline Task<Result<node::AccessKeyText>> create_limited_tenant(FullClient& admin, std::uint64_t quota) {
  constexpr Duration timeout = seconds(90);
  CO_RETURN_IF_ERROR(co_await admin.session.connect(timeout));
  const net::ChangeAccountRequest tenant{net::AccountKind::tenant, net::AccountAction::create, "acme"};
  CO_RETURN_IF_ERROR(co_await admin.session.ask<net::ChangeAccount>(tenant, timeout));
  net::ChangeAccountRequest user{net::AccountKind::user, net::AccountAction::create, "acme/boss"};
  user.change.groups.emplace(1, "acme/admins");
  CO_RETURN_IF_ERROR(co_await admin.session.ask<net::ChangeAccount>(user, timeout));
  const node::Attributes usual;
  CO_RETURN_IF_ERROR(co_await admin.names.make_directory("/tenants/acme", true, usual, timeout));
  CO_RETURN_IF_ERROR(co_await node::set_quota(admin.names, "/tenants/acme", quota, std::nullopt, timeout));
  const net::CreateKeyRequest request{.user = user.name};
  CO_ASSIGN_OR_RETURN(const auto key, co_await admin.session.ask<net::CreateKey>(request, timeout));
  co_return node::AccessKeyText::parse(key.key);
}

// Between the client and the scenario, which alone can restart machines.
struct SpaceProgress {
  std::optional<std::size_t> power_cut;  // of the node with this number, or of all for 0
  std::optional<Status> done;
};

// Cuts the power when the client asks for it. Its error `failed` is a violation of safety.
inline void run_until_done(Run& run, const ClusterPlan& plan, SpaceProgress& progress) {
  World& world = run.world();
  while (world.run_until([&] { return progress.done || progress.power_cut; }) && !progress.done) {
    const std::size_t number = *progress.power_cut;
    if (number == 0) cut_power_and_restart(world, plan);
    progress.power_cut.reset();
    if (number == 0) continue;
    world.machine(number).power_cut();
    world.run_for(seconds(10));
    if (!world.machine(number).running()) world.machine(number).start();
  }
  const Status done = progress.done.value_or(Code::timed_out);
  const FailureKind kind = done.is(Code::failed) ? FailureKind::safety : FailureKind::liveness;
  run.expect(done.ok(), kind, done.ok() ? "" : done.error().to_string());
}

inline Task<Result<std::uint64_t>> tenant_room(FullClient& client, std::string root) {
  CO_ASSIGN_OR_RETURN(const auto quotas, co_await node::get_quotas(client.files, std::move(root), false, seconds(90)));
  co_return quotas.at(0).tenant_room.value_or(node::kUnlimited);
}

// Thousands of requests have left records, which count until they expire. Then about `wanted` must be free.
inline Task<Status> await_tenant_room(FullClient& client, std::string root, std::uint64_t wanted) {
  for (const Instant until = client.env.now() + 2 * node::kOperationsKept; client.env.now() < until;) {
    CO_ASSIGN_OR_RETURN(const std::uint64_t left, co_await tenant_room(client, root));
    if (left >= wanted || wanted - left <= 64 * kKiB) co_return Status();
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, seconds(60)));
  }
  co_return Error(Code::failed, "their space has not returned");
}

}  // namespace vnetfs::sim
