// A cluster grows from three nodes, and many clients store and read small files in one directory. The work must spread
// over the nodes.
#include <algorithm>
#include <numeric>

#include "base/metrics.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kBucketTimeout = seconds(30);

struct BucketLoad {
  std::size_t clients = 0;
  Duration period{0};  // between two files of a client
  bool running = true;
  std::uint64_t stored = 0;
  std::size_t clients_done = 0;
};

Task<void> store_and_stat(FullClient& client, World* world, BucketLoad* load) {
  const std::string path = "/bucket/" + client.env.random().id().short_hex();
  const ByteVector content(1, 'x');
  const node::Attributes attributes;
  const auto stored = co_await client.files.store_small(path, content, attributes, client.names.change(kBucketTimeout));
  Result<node::Inode> found = Code::cancelled;
  if (stored.ok()) found = co_await client.names.stat(path, true, kBucketTimeout);
  if (!found.ok()) {
    const Error& error = stored.ok() ? found.error() : stored.error();
    if (!error.is(Code::cancelled)) world->violation(FailureKind::safety, path + ": " + error.to_string());
  }
  ++load->stored;
}

Task<void> bucket_client(Env& env, World* world, ClusterPlan plan, node::AccessKeyText key, BucketLoad* load) {
  FullClient client(env, plan, key);
  const node::Attributes attributes;
  Status status = co_await client.session.connect(kBucketTimeout);
  if (status.ok()) {
    const auto made = co_await client.names.make_directory("/bucket", true, attributes, kBucketTimeout);
    if (!made.ok()) status = made.error();
  }
  TaskGroup requests(env.loop());
  while (status.ok() && load->running) {
    if (requests.size() < 32) requests.spawn(store_and_stat(client, world, load));
    status = co_await sleep_for(env, load->period);
  }
  co_await requests.join();
  co_await client.session.stop();
  load->clients_done += status.ok();
}

std::vector<std::uint64_t> counters_of(World& world, std::size_t nodes, const std::vector<const char*>& names) {
  std::vector<std::uint64_t> counts(nodes);
  for (std::size_t i = 0; i < nodes; ++i)
    for (const char* name : names) counts[i] += world.machine(i + 1).env().metrics().counter(name, "").value();
  return counts;
}

Task<Result<std::string>> token_of(Env&, World& world) {
  return world.machine(1).as<FullNode>().node()->create_join_token();
}

bool grow_cluster(Run& run, ClusterPlan& plan, std::size_t nodes) {
  World& world = run.world();
  for (; plan.nodes < nodes; ++plan.nodes) {
    const auto token = world.run(world.machine(1), token_of, world);
    if (token.ok()) add_node(world, plan, *token);
    const bool joined = token.ok() && world.run_until([&] { return is_ready(world, plan.nodes + 1); }, seconds(60));
    if (!run.expect(joined, FailureKind::liveness, "node " + std::to_string(plan.nodes + 1) + " did not join"))
      return false;
  }
  // Replicas and leaderships spread.
  world.run_for(seconds(20));
  return true;
}

void busy_bucket_on(Run& run, std::size_t nodes, std::uint32_t partitions, std::size_t rate, std::size_t leaders) {
  World& world = run.make_world(WorldOptions());
  ClusterPlan plan{.partitions = partitions};
  if (nodes > 64) plan.topology = dht::Topology::ring;
  BucketLoad load{.clients = nodes, .period = Duration(seconds(1)) * nodes / rate};
  KilledAtEnd killed(world);
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none || !grow_cluster(run, plan, nodes)) return;
  for (std::size_t number = 1; number <= nodes; ++number) {
    plan.contacts = {number};
    world.add_machine().start(program(bucket_client, &world, plan, key, &load));
  }
  const std::vector<const char*> commands = {"vortex_records_commands_total"};
  const std::vector<const char*> requests = {"vortex_net_requests_total"};
  std::size_t leading = 0;
  std::vector<std::uint64_t> served;
  for (int second = 0; second < 40 && leading < leaders && world.failure() == FailureKind::none; ++second) {
    const auto commands_before = counters_of(world, nodes, commands), before = counters_of(world, nodes, requests);
    const std::uint64_t stored_before = load.stored;
    world.run_for(seconds(1));
    const auto commands_now = counters_of(world, nodes, commands);
    served = counters_of(world, nodes, requests);
    leading = 0;
    for (std::size_t i = 0; i < nodes; ++i) {
      served[i] -= before[i];
      leading += (commands_now[i] - commands_before[i]) * 50 > load.stored - stored_before;
    }
  }
  load.running = false;
  world.run_until([&load] { return load.clients_done == load.clients; }, 2 * kBucketTimeout);
  run.expect(load.clients_done == load.clients, FailureKind::liveness, "a client has failed");
  run.expect(leading >= leaders, FailureKind::liveness, "the bucket has only " + std::to_string(leading) + " leaders");
  const std::uint64_t all = std::accumulate(served.begin(), served.end(), std::uint64_t(1));
  run.measure("leaders", leading);
  run.measure("files", load.stored);
  run.measure("busiest node (% of the mean)", served.empty() ? 0 : std::ranges::max(served) * 100 * nodes / all);
}

void busy_bucket(Run& run) { busy_bucket_on(run, 6, 64, 2500, 2); }
void busy_bucket_300(Run& run) { busy_bucket_on(run, 300, 1024, 12'000, 12); }

const Registration busy_bucket_registration("busy-bucket", "a directory with many changes gets several leaders",
                                            busy_bucket);
const Registration busy_bucket_300_registration("busy-bucket-300", "the same after growing to 300 nodes",
                                                busy_bucket_300, ScenarioKind::benchmark);

}  // namespace

}  // namespace vnetfs::sim
