// A cluster grows from three nodes, and many clients store and read small files: first in many directories, then in
// one. The work must spread over the nodes.
#include <algorithm>
#include <numeric>

#include "base/metrics.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kBucketTimeout = seconds(30);
constexpr std::size_t kBucketsOfClient = 10;

struct BucketLoad {
  std::size_t clients = 0;
  Duration period{0};  // between two files of a client
  bool running = true, in_one_directory = false;
  std::size_t clients_ready = 0;
  std::uint64_t stored = 0;
  std::size_t clients_done = 0;
};

Task<void> store_and_stat(FullClient& client, std::string bucket, World* world, BucketLoad* load) {
  const std::string path = bucket + "/" + client.env.random().id().short_hex();
  const ByteVector content(1, 'x');
  const node::Attributes attributes;
  auto stored = co_await client.files.store_small(path, content, attributes, client.names.change(kBucketTimeout));
  if (stored.is(Code::too_large)) {
    // The member does not know of enough voters of the partition, and demands a chunk.
    node::MemorySource source(content);
    node::Storer storer(client.env, client.files, client.holders);
    const node::StoreOptions options;
    stored = co_await storer.store(path, source, options);
  }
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
  std::vector<std::string> buckets = {"/bucket"};
  while (buckets.size() <= kBucketsOfClient) buckets.push_back("/" + env.random().id().short_hex());
  for (std::size_t i = 0; status.ok() && i < buckets.size(); ++i) {
    const auto made = co_await client.names.make_directory(buckets[i], true, attributes, kBucketTimeout);
    if (!made.ok()) status = made.error();
  }
  ++load->clients_ready;
  TaskGroup requests(env.loop());
  while (status.ok() && load->running) {
    const std::size_t bucket = load->in_one_directory ? 0 : 1 + env.random().below(kBucketsOfClient);
    if (load->clients_ready == load->clients && requests.size() < 32)
      requests.spawn(store_and_stat(client, buckets[bucket], world, load));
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
  return true;
}

// By how much these counters grow on each node in this time.
std::vector<std::uint64_t> growth_of(World& world, std::size_t nodes, const std::vector<const char*>& names,
                                     Duration time) {
  const std::vector<std::uint64_t> before = counters_of(world, nodes, names);
  world.run_for(time);
  std::vector<std::uint64_t> grown = counters_of(world, nodes, names);
  std::ranges::transform(grown, before, grown.begin(), std::minus());
  return grown;
}

void await_balance(Run& run, std::size_t nodes) {
  const std::vector<const char*> moves = {"vortex_raft_membership_changes_total", "vortex_raft_leaderships_won_total"};
  for (int round = 0; round < 60; ++round)
    if (std::ranges::max(growth_of(run.world(), nodes, moves, seconds(3))) == 0) return;
  run.expect(false, FailureKind::liveness, "replicas or leaderships keep moving");
}

void check_spread(Run& run, std::size_t nodes) {
  World& world = run.world();
  // The nodes find the partitions, and open their sessions.
  world.run_for(seconds(2));
  const std::vector<std::uint64_t> served = growth_of(world, nodes, {"vortex_net_requests_total"}, seconds(1));
  const std::uint64_t all = std::accumulate(served.begin(), served.end(), std::uint64_t(1));
  const std::uint64_t busiest = std::ranges::max(served) * 100 * nodes / all;
  run.measure("busiest node (% of the mean)", busiest);
  run.expect(busiest <= 300, FailureKind::liveness, "a node serves more than three times the mean of requests");
}

// A node counts if it commits a fiftieth of the files.
void await_leaders(Run& run, std::size_t nodes, const BucketLoad& load, std::size_t wanted) {
  World& world = run.world();
  std::size_t leaders = 0, second = 0;
  for (; second < 40 && leaders < wanted && world.failure() == FailureKind::none; ++second) {
    const std::uint64_t stored = load.stored;
    const auto commands = growth_of(world, nodes, {"vortex_records_commands_total"}, seconds(1));
    leaders = std::ranges::count_if(commands, [&](std::uint64_t count) { return count * 50 > load.stored - stored; });
  }
  run.measure("leaders", leaders);
  run.measure("seconds until then", second);
  run.expect(leaders >= wanted, FailureKind::liveness, "the bucket has only " + std::to_string(leaders) + " leaders");
}

void busy_bucket_on(Run& run, std::size_t nodes, std::uint32_t partitions, std::size_t rate, std::size_t leaders) {
  WorldOptions options;
  // With hardly any memory, a leader commits too few changes for its partition to count as busy.
  options.ordinary_settings = true;
  World& world = run.make_world(options);
  ClusterPlan plan{.partitions = partitions};
  if (nodes > 64) plan.topology = dht::Topology::ring;
  BucketLoad load{.clients = nodes, .period = milliseconds(25)};
  KilledAtEnd killed(world);
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none || !grow_cluster(run, plan, nodes)) return;
  await_balance(run, nodes);
  for (std::size_t number = 1; number <= nodes; ++number) {
    plan.contacts = {number};
    world.add_machine().start(program(bucket_client, &world, plan, key, &load));
  }
  world.run_until([&load] { return load.clients_ready == load.clients; }, 2 * kBucketTimeout);
  check_spread(run, nodes);
  load.in_one_directory = true;
  load.period = Duration(seconds(1)) * nodes / rate;
  world.run_for(milliseconds(200));
  await_leaders(run, nodes, load, leaders);
  load.running = false;
  world.run_until([&load] { return load.clients_done == load.clients; }, 2 * kBucketTimeout);
  run.expect(load.clients_done == load.clients, FailureKind::liveness, "a client has failed");
  run.measure("files", load.stored);
}

void busy_bucket(Run& run) { busy_bucket_on(run, 6, 64, 2500, 2); }
void busy_bucket_300(Run& run) { busy_bucket_on(run, 300, dht::kPartitionsDefault, 12'000, 12); }

const Registration busy_bucket_registration("busy-bucket", "a directory with many changes gets several leaders",
                                            busy_bucket);
const Registration busy_bucket_300_registration("busy-bucket-300", "the same after growing to 300 nodes",
                                                busy_bucket_300, ScenarioKind::benchmark);

}  // namespace

}  // namespace vnetfs::sim
