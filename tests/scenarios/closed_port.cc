// A firewall drops all connections to one node, and lets that node's own connections pass. Clients of the other nodes
// must not fail, and must soon be served as before. The node stays dead meanwhile, and returns by itself.
#include "node/client/health/cluster_summary.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/fabric.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kClosedPortTimeout = seconds(30);

struct ClosedPortLoad {
  std::uint64_t files = 0;
  bool ending = false;
};

Task<Status> store_and_read_back(FullClient& client, std::string directory) {
  const node::Attributes usual;
  CO_RETURN_IF_ERROR(co_await client.names.make_directory(directory, false, usual, kClosedPortTimeout));
  ByteVector content(client.env.random().chance(0.5) ? 100 : 70'000);
  client.env.random().fill(content);
  node::MemorySource source(content);
  node::StoreOptions storing;
  storing.change = client.names.change(kClosedPortTimeout);
  CO_RETURN_IF_ERROR(co_await client.storer.store(directory + "/file", source, storing));
  node::MemorySink sink;
  const node::FetchOptions fetching;
  CO_RETURN_IF_ERROR(co_await client.fetcher.fetch(directory + "/file", sink, fetching));
  co_return sink.take() == content ? Status() : Status(Code::damaged);
}

Task<void> keep_storing_files(Env& env, Run* run, ClusterPlan plan, node::AccessKeyText key, ClosedPortLoad* load) {
  FullClient client(env, plan, key);
  Status status = co_await client.session.connect(kClosedPortTimeout);
  for (; status.ok() && !load->ending; ++load->files) {
    status = co_await store_and_read_back(client, "/" + std::to_string(load->files));
    if (status.ok()) status = co_await sleep_for(env, milliseconds(200));
  }
  if (!load->ending) run->expect(false, FailureKind::liveness, "a client failed: " + status.error().to_string());
  co_await client.session.stop();
}

Task<Result<node::ClusterSummary>> summarize_cluster(Env& env, ClusterPlan plan, node::AccessKeyText key) {
  FullClient admin(env, plan, key);
  Result<node::ClusterSummary> summary = Code::unreachable;
  const Status connected = co_await admin.session.connect(kClosedPortTimeout);
  if (connected.ok()) summary = co_await node::read_cluster_summary(admin.session, kClosedPortTimeout);
  co_await admin.session.stop();
  co_return summary;
}

void closed_port(Run& run) {
  World& world = run.make_world(WorldOptions());
  ClusterPlan plan{.nodes = run.seed() % 3 == 0 ? 5u : 3u};
  ClosedPortLoad load;
  const KilledAtEnd killed(world);
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  Machine &victim = world.machine(world.dice("victim").between(1, plan.nodes)), &admin = world.add_machine();
  for (std::size_t number = 1; number <= plan.nodes; ++number)
    if (number != victim.number()) plan.contacts.insert(number);
  auto becomes_healthy = [&] {
    for (int tries = 0; tries < 60 && world.failure() == FailureKind::none; ++tries, world.run_for(seconds(3))) {
      const auto summary = world.run(admin, summarize_cluster, plan, key);
      if (summary.ok() && summary->healthy()) return true;
    }
    return run.expect(false, FailureKind::liveness, "the cluster does not become healthy");
  };
  auto files_within = [&](Duration time) {
    const std::uint64_t before = load.files;
    world.run_for(time);
    return load.files - before;
  };
  if (!becomes_healthy()) return;
  world.add_machine().start(program(keep_storing_files, &run, plan, key, &load));
  const std::uint64_t usual = files_within(seconds(5));
  world.network().close_ports(victim);
  // Of five nodes, one may share no partition with it, and then notices the fault only after the others.
  world.run_for(seconds(plan.nodes == 3 ? 10 : 20));
  for (int round = 0; round < 5; ++round) {
    const std::uint64_t files = files_within(seconds(5));
    run.expect(
        2 * files >= usual, FailureKind::liveness,
        std::to_string(files) + " files instead of " + std::to_string(usual) + " in round " + std::to_string(round));
    if (world.failure() != FailureKind::none) return;
    const auto summary = world.run(admin, summarize_cluster, plan, key);
    run.expect(summary.ok() && summary->nodes_alive == plan.nodes - 1, FailureKind::liveness,
               "the node counts as alive");
  }
  world.network().open_ports(victim);
  world.run_for(seconds(10));
  load.ending = true;
  becomes_healthy();
}

const Registration closed_port_registration("closed-port", "a node that accepts no connections stops no other",
                                            closed_port);

}  // namespace

}  // namespace vnetfs::sim
