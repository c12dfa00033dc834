// Tenants attack each other while nodes fail. Then one sends far more than its limits permit, through all nodes, and
// while one of them is down: it must get these rates and no more, and the other one must not wait for it.
#include <list>

#include "base/bounded_tasks.h"
#include "net/messages/tenants.h"
#include "tests/scenarios/features_tenants.h"
#include "tests/scenarios/killed_at_end.h"

namespace vnetfs::sim::features {

namespace {

constexpr std::size_t kFloodClients = 6, kFloodTasks = 60, kFloodFileBytes = 300 * kKiB;
constexpr Duration kFloodTime = seconds(20);

struct TenantStages {
  bool created = false, attacking = true, ended = false;
};

enum class Flood { requests, fetches, unannounced };

Task<Status> flood_once(LibraryActor& actor, std::string path, Flood kind) {
  FullClient& client = actor.client();
  if (kind == Flood::requests) CO_RETURN_IF_ERROR(co_await client.names.stat(path, false, kActorTimeout));
  if (kind == Flood::fetches) CO_RETURN_IF_ERROR(co_await actor.read(path));
  if (kind != Flood::unannounced) co_return Status();
  const ChunkId chunk = client.env.random().id();
  const NodeId holder = client.holders.owners(chunk, 2).front();  // a live one
  const Buffer junk = Buffer::copy_of(ByteVector(kFloodFileBytes));
  const auto put = co_await client.holders.put(holder, chunk, 0, junk, kActorTimeout);
  co_return put.is(Code::invalid_argument) ? Status() : put.error();
}

Task<Status> flood(LibraryActor& actor, std::string path, Flood kind, Instant until, std::uint64_t& done) {
  Env& env = actor.client().env;
  while (env.now() < until) {
    CO_RETURN_IF_ERROR(co_await flood_once(actor, path, kind));
    if (env.now() < until) ++done;
  }
  co_return Status();
}

Task<Status> work_modestly(Tenants::Tenant& tenant, Instant until) {
  Env& env = tenant.actor.client().env;
  while (env.now() < until) {
    const Instant begun = env.now();
    CO_RETURN_IF_ERROR(co_await tenant.actor.read(tenant.root + "/0"));
    if (env.now() - begun > seconds(1)) co_return violation("a tenant waits for the limits of another");
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(200)));
  }
  co_return Status();
}

Task<Status> expect_rate(Env& env, Tenants& tenants, std::list<LibraryActor>& clients, Flood kind, double per_second) {
  const Instant until = env.now() + kFloodTime;
  std::uint64_t done = 0;
  BoundedTasks tasks(env.loop(), kFloodTasks + 1);
  co_await tasks.start(work_modestly(tenants.second(), until));
  for (LibraryActor& client : clients)
    for (std::size_t left = kFloodTasks / kFloodClients; left > 0; --left)
      co_await tasks.start(flood(client, tenants.first().root + "/large", kind, until, done));
  CO_RETURN_IF_ERROR(co_await tasks.join());
  const double share = static_cast<double>(done) / (per_second * to_seconds(kFloodTime));
  if (share > 0.8 && share < 1.25) co_return Status();
  co_return violation("flood " + std::to_string(static_cast<int>(kind)) + " got " + std::to_string(share) +
                      " times its limit");
}

Task<Status> exceed_limits(Env& env, Tenants& tenants, std::list<LibraryActor>& clients) {
  ByteVector content(kFloodFileBytes);
  env.random().fill(content);
  for (LibraryActor& client : clients) CO_RETURN_IF_ERROR(co_await client.client().session.connect(kActorTimeout));
  CO_RETURN_IF_ERROR(co_await clients.front().store(tenants.first().root + "/large", std::string(as_text(content))));
  const double files = static_cast<double>(Tenants::kBytesPerSecond) / kFloodFileBytes;
  CO_RETURN_IF_ERROR(co_await expect_rate(env, tenants, clients, Flood::requests, Tenants::kRequestsPerSecond));
  CO_RETURN_IF_ERROR(co_await expect_rate(env, tenants, clients, Flood::fetches, files));
  CO_RETURN_IF_ERROR(co_await expect_rate(env, tenants, clients, Flood::unannounced, 4 * files));
  const net::ReportTrafficRequest request{{tenants.first().name}};
  CO_ASSIGN_OR_RETURN(const auto report,
                      co_await clients.front().client().session.ask<net::ReportTraffic>(request, kActorTimeout));
  const net::TenantTraffic& traffic = report.traffic.at(0);
  if (traffic.requests < 800 || traffic.bytes_out < 16 * kMiB || traffic.bytes_in < 64 * kMiB || traffic.throttled == 0)
    co_return violation("the report lacks traffic");
  co_return Status();
}

Task<Status> attack_each_other(LibraryActor& admin, Tenants& tenants, TenantStages& stages) {
  CO_RETURN_IF_ERROR(co_await admin.client().session.connect(kActorTimeout));
  CO_RETURN_IF_ERROR(co_await tenants.create());
  for (stages.created = true; stages.attacking;) {
    CO_RETURN_IF_ERROR(co_await tenants.step());
    CO_RETURN_IF_ERROR(co_await sleep_for(admin.client().env, milliseconds(300)));
  }
  co_return co_await tenants.verify_all();
}

Task<void> run_tenants(Env& env, Run* run, ClusterPlan plan, node::AccessKeyText key, TenantStages* stages) {
  LibraryActor admin(env, plan, Key::admin, key);
  Tenants tenants(*run, plan, admin);
  std::list<LibraryActor> clients;
  Status status = co_await attack_each_other(admin, tenants, *stages);
  while (status.ok() && clients.size() < kFloodClients)
    clients.emplace_back(env, plan, Key::tenant, tenants.first().key);
  if (status.ok()) status = co_await exceed_limits(env, tenants, clients);
  if (!status.ok() && !status.is(Code::cancelled))
    run->expect(false, status.is(Code::failed) ? FailureKind::safety : FailureKind::liveness,
                status.error().to_string());
  for (LibraryActor& client : clients) co_await client.client().session.stop();
  co_await tenants.stop();
  co_await admin.client().session.stop();
  stages->ended = true;
}

void tenants_scenario(Run& run) {
  WorldOptions options;
  options.buggify_sites = 0;
  World& world = run.make_world(options);
  ClusterPlan plan;
  plan.nodes = run.seed() % 3 == 0 ? 5 : 3;
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(15));
  TenantStages stages;
  KilledAtEnd killed(world);
  world.add_machine("clients").start(program(run_tenants, &run, plan, key, &stages));
  if (!run.expect(world.run_until([&] { return stages.created; }, seconds(120)), FailureKind::liveness, "no tenants"))
    return;
  FaultInjectorOptions faults;
  for (std::size_t number = 1; number <= plan.nodes; ++number) faults.machines.push_back(world.machine(number).name());
  faults.disk_full = 0;
  run.inject_faults(faults);
  world.run_for(seconds(60));
  run.stop_faults();
  world.run_for(seconds(40));
  if (run.seed() % 2 == 0) world.machine(1 + world.dice("down").below(plan.nodes)).kill();
  world.run_for(seconds(20));
  stages.attacking = false;
  run.expect(world.run_until([&] { return stages.ended; }, seconds(600)), FailureKind::liveness,
             "the tenants do not finish");
}

const Registration tenants_registration("tenants", "tenants cannot reach each other, and get the rates of their limits",
                                        tenants_scenario);

}  // namespace

}  // namespace vnetfs::sim::features
