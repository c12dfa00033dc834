// Benchmarks of membership, from 24 to 10,000 nodes: the table in docs/benchmarks/membership.md.
#include <sys/resource.h>

#include <algorithm>
#include <ctime>

#include "base/hash.h"
#include "tests/scenarios/members_node.h"
#include "tests/scenarios/processor_time.h"
#include "tests/sim/fabric.h"

namespace vnetfs::sim {

namespace {

struct Size {
  std::size_t nodes;
  dht::Topology topology;
  Duration bootstrap_within;
};
constexpr Size kSmallCluster{24, dht::Topology::all_to_all, seconds(10)};
constexpr Size kSmallRing{48, dht::Topology::ring, seconds(20)};
constexpr Size kAll100{100, dht::Topology::all_to_all, seconds(10)};
constexpr Size kRing1000{1000, dht::Topology::ring, seconds(30)};
constexpr Size kRing10000{10'000, dht::Topology::ring, seconds(60)};

constexpr Duration kQuiet = seconds(20);
constexpr Duration kSamplePeriod = milliseconds(20);
constexpr Duration kTwoMinutes = std::chrono::minutes(2);
constexpr std::uint64_t kLookups = 500;

std::uint64_t peak_memory_mib() {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  return static_cast<std::uint64_t>(usage.ru_maxrss) / 1024;
}

World& make_world(Run& run) {
  WorldOptions options;
  options.log_level = LogLevel::error;
  options.network.writes_now = true;
  return run.make_world(options);
}

// Starts 500 nodes per second; all join through one address.
bool bootstrap(Run& run, MembersCluster& cluster, const Size& size) {
  World& world = run.world();
  cluster.plan.topology = size.topology;
  Duration began = world.now();
  double processor = processor_seconds();
  cluster.start(size.nodes, seconds(std::max<std::size_t>(1, size.nodes / 500)));
  bool converged = cluster.await_convergence(size.bootstrap_within);
  run.measure("bootstrap_ms", static_cast<std::uint64_t>(to_ms(world.now() - began)));
  run.measure("connections_made_each", cluster.counted("vortex_net_connections_made_total") / size.nodes);
  run.measure("bootstrap_cpu_ms", static_cast<std::uint64_t>(1000 * (processor_seconds() - processor)));
  return run.expect(converged, FailureKind::liveness, "the cluster did not form in time");
}

void measure_traffic(Run& run, const Size& size) {
  World& world = run.world();
  std::uint64_t bytes = world.network().bytes(), segments = world.network().segments();
  world.run_for(kQuiet);
  auto each = [&](std::uint64_t count) { return count / size.nodes / static_cast<std::uint64_t>(kQuiet / seconds(1)); };
  run.measure("idle_bytes_sent_per_second", each(world.network().bytes() - bytes));
  run.measure("idle_segments_per_second", each(world.network().segments() - segments));
}

void measure_memory(Run& run, MembersCluster& cluster) {
  std::size_t most = 0, links = 0;
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    dht::Membership* member = cluster.member(i);
    if (!member) continue;
    most = std::max(most, member->memory());
    links = std::max(links, member->failure_detector().links());
  }
  run.measure("memory_per_node", most);
  run.measure("links_most", links);
  run.measure("process_mib", peak_memory_mib());
}

// Lookups of nodes by id from random nodes, as for partitions.
struct Lookups {
  std::uint64_t ended = 0, right = 0, hops = 0, hops_most = 0, requests = 0;
};

Task<void> look_up(dht::Membership* from, Id target, NodeId nearest, std::shared_ptr<Lookups> sum) {
  dht::FindOptions options;
  auto found = co_await from->kademlia().find(target, options);
  ++sum->ended;
  if (!found.ok()) co_return;
  if (!found->nearest.empty() && found->nearest.front().id == nearest) ++sum->right;
  sum->hops += found->hops;
  sum->hops_most = std::max<std::uint64_t>(sum->hops_most, found->hops);
  sum->requests += found->requests;
}

void measure_lookups(Run& run, MembersCluster& cluster) {
  Dice dice = run.world().dice("lookups");
  auto sum = std::make_shared<Lookups>();
  std::uint64_t begun = 0;
  while (begun < kLookups) {
    std::size_t from = dice.below(cluster.size());
    if (!cluster.member(from)) continue;
    Id target = sha256(as_bytes("target " + std::to_string(dice.below(~std::uint64_t(0)))));
    NodeId nearest = cluster.id(0);
    for (std::size_t i = 1; i < cluster.size(); ++i)
      if (cluster.machine(i).running() && target.distance(cluster.id(i)) < target.distance(nearest))
        nearest = cluster.id(i);
    cluster.machine(from).spawn(look_up(cluster.member(from), target, nearest, sum));
    ++begun;
  }
  run.world().run_until([&] { return sum->ended == begun; }, seconds(30));
  run.measure("lookups", sum->ended);
  run.measure("lookups_right", sum->right);
  run.measure("lookup_hops_mean_hundredths", 100 * sum->hops / begun);
  run.measure("lookup_hops_most", sum->hops_most);
  run.measure("lookup_requests_mean_hundredths", 100 * sum->requests / begun);
  run.expect(sum->right == begun, FailureKind::liveness, "a lookup did not find the nearest node without changes");
}

void measure_quiet(Run& run, MembersCluster& cluster, const Size& size) {
  run.world().run_for(seconds(15));
  measure_traffic(run, size);
  measure_memory(run, cluster);
}

void members_bootstrap(Run& run, const Size& size) {
  World& world = make_world(run);
  MembersCluster cluster(run, world);
  if (!bootstrap(run, cluster, size)) return;
  measure_quiet(run, cluster, size);
  run.expect(cluster.agreed(), FailureKind::liveness, "directories differ without changes");
  run.expect(cluster.counted("vortex_members_declared_dead_total") == 0, FailureKind::safety,
             "a live member was declared dead");
  run.measure("cpu_ms", static_cast<std::uint64_t>(1000 * processor_seconds()));
}

std::uint64_t percentile(std::vector<std::uint64_t>& sorted, double share) {
  return sorted[static_cast<std::size_t>(share * static_cast<double>(sorted.size() - 1))];
}

// Cuts the power of one node after another and measures when each other node considers it dead.
void measure_detection(Run& run, MembersCluster& cluster, const Size& size, std::size_t victims) {
  World& world = run.world();
  Dice dice = world.dice("victims");
  std::vector<std::uint64_t> times;
  for (std::size_t round = 0; round < victims; ++round) {
    std::size_t victim = 1 + dice.below(size.nodes - 1);
    if (!cluster.machine(victim).running()) continue;
    world.run_for(dice.between(Duration(0), seconds(1)));
    cluster.machine(victim).power_cut();
    Duration began = world.now();
    std::size_t others = cluster.running(), told = 0;
    while (told < others && world.now() < began + seconds(30)) {
      world.run_for(kSamplePeriod);
      std::size_t now = cluster.count_seeing(cluster.id(victim), dht::Health::dead);
      for (; told < now; ++told) times.push_back(static_cast<std::uint64_t>(to_ms(world.now() - began)));
    }
    run.expect(told == others, FailureKind::liveness, "a crash was not known everywhere after 30 s");
    world.run_for(seconds(3));
  }
  if (times.empty()) return;
  std::sort(times.begin(), times.end());
  run.measure("detected_p50_ms", percentile(times, 0.5));
  run.measure("detected_p99_ms", percentile(times, 0.99));
  run.measure("detected_max_ms", times.back());
  run.expect(cluster.counted("vortex_members_declared_dead_total") >= victims / 2, FailureKind::liveness,
             "no member was declared dead");
}

void members_detect(Run& run, const Size& size, std::size_t victims) {
  World& world = make_world(run);
  MembersCluster cluster(run, world);
  if (!bootstrap(run, cluster, size)) return;
  world.run_for(seconds(15));
  measure_detection(run, cluster, size, victims);
}

// No node dies, but the network is bad: latencies of 1 to 200 ms, resets, and one node in twenty is paused for a second
// now and then.
void measure_false_deaths(Run& run, MembersCluster& cluster, const Size& size, Duration lasts) {
  World& world = run.world();
  std::uint64_t before = cluster.counted("vortex_members_declared_dead_total");
  NetworkOptions& network = world.network().options();
  network.latency = Delay{milliseconds(1), milliseconds(200), 0, Duration(0)};
  network.resets = 0.0001;
  Dice dice = world.dice("pauses");
  std::size_t pausing = std::max<std::size_t>(1, size.nodes / 20);
  Duration began = world.now();
  while (world.now() < began + lasts && world.violations().empty()) {
    for (std::size_t i = 0; i < pausing; ++i) {
      Machine* machine = &cluster.machine(dice.below(size.nodes));
      Duration when = dice.between(Duration(0), seconds(18));
      world.after(when, [machine] { machine->pause(); });
      world.after(when + seconds(1), [machine] { machine->resume(); });
    }
    world.run_for(seconds(20));
  }
  run.measure("node_seconds", static_cast<std::uint64_t>(to_seconds(world.now() - began)) * size.nodes);
  run.measure("suspicions", cluster.counted("vortex_members_suspected_total"));
  run.measure("refutations", cluster.counted("vortex_members_refutations_total"));
  std::uint64_t deaths = cluster.counted("vortex_members_declared_dead_total") - before;
  run.measure("false_deaths", deaths);
  run.measure("cpu_ms", static_cast<std::uint64_t>(1000 * processor_seconds()));
  run.expect(deaths == 0, FailureKind::safety, std::to_string(deaths) + " live members were declared dead");
}

void members_false_deaths(Run& run, const Size& size, Duration lasts) {
  World& world = make_world(run);
  MembersCluster cluster(run, world);
  if (!bootstrap(run, cluster, size)) return;
  measure_false_deaths(run, cluster, size, lasts);
}

// All measurements on one cluster, since forming it takes most of the time.
void members_all(Run& run, const Size& size, std::size_t victims, Duration lasts) {
  World& world = make_world(run);
  MembersCluster cluster(run, world);
  if (!bootstrap(run, cluster, size)) return;
  measure_quiet(run, cluster, size);
  run.expect(cluster.agreed(), FailureKind::liveness, "directories differ without changes");
  run.expect(cluster.counted("vortex_members_declared_dead_total") == 0, FailureKind::safety,
             "a live member was declared dead");
  measure_lookups(run, cluster);
  if (world.now() < kTwoMinutes) world.run_for(kTwoMinutes - world.now());
  run.measure("two_minutes_cpu_ms", static_cast<std::uint64_t>(1000 * processor_seconds()));
  run.measure("two_minutes_mib", peak_memory_mib());
  measure_detection(run, cluster, size, victims);
  // Dead nodes do not take part in the rest.
  measure_false_deaths(run, cluster, size, lasts);
}

constexpr ScenarioKind kMembersBenchmark = ScenarioKind::benchmark;
using std::chrono::minutes;

const Registration bootstrap_small("members-bootstrap", "time, traffic and memory of forming a cluster: 24 nodes",
                                   [](Run& run) { members_bootstrap(run, kSmallCluster); });
const Registration bootstrap_small_ring("members-bootstrap-ring",
                                        "time, traffic and memory of forming a cluster: 48 nodes, ring",
                                        [](Run& run) { members_bootstrap(run, kSmallRing); });
const Registration bootstrap_100(
    "members-bootstrap-100", "time, traffic and memory of forming a cluster: 100 nodes",
    [](Run& run) { members_bootstrap(run, kAll100); }, kMembersBenchmark);
const Registration bootstrap_1000(
    "members-bootstrap-1000", "time, traffic and memory of forming a cluster: 1,000 nodes, ring",
    [](Run& run) { members_bootstrap(run, kRing1000); }, kMembersBenchmark);
const Registration bootstrap_10000(
    "members-bootstrap-10000", "time, traffic and memory of forming a cluster: 10,000 nodes, ring",
    [](Run& run) { members_bootstrap(run, kRing10000); }, kMembersBenchmark);

const Registration detect_small("members-detect", "time until all nodes know of a crash: 24 nodes",
                                [](Run& run) { members_detect(run, kSmallCluster, 3); });
const Registration detect_small_ring("members-detect-ring", "time until all nodes know of a crash: 48 nodes, ring",
                                     [](Run& run) { members_detect(run, kSmallRing, 3); });
const Registration detect_100(
    "members-detect-100", "time until all nodes know of a crash: 100 nodes",
    [](Run& run) { members_detect(run, kAll100, 20); }, kMembersBenchmark);
const Registration detect_1000(
    "members-detect-1000", "time until all nodes know of a crash: 1,000 nodes, ring",
    [](Run& run) { members_detect(run, kRing1000, 10); }, kMembersBenchmark);
const Registration detect_10000(
    "members-detect-10000", "time until all nodes know of a crash: 10,000 nodes, ring",
    [](Run& run) { members_detect(run, kRing10000, 5); }, kMembersBenchmark);

const Registration deaths_small("members-false-deaths", "a bad network and pauses cause no false deaths: 24 nodes",
                                [](Run& run) { members_false_deaths(run, kSmallCluster, minutes(2)); });
const Registration deaths_small_ring("members-false-deaths-ring",
                                     "a bad network and pauses cause no false deaths: 48 nodes, ring",
                                     [](Run& run) { members_false_deaths(run, kSmallRing, minutes(2)); });
const Registration deaths_100(
    "members-false-deaths-100", "a bad network and pauses cause no false deaths: 100 nodes, 30 minutes",
    [](Run& run) { members_false_deaths(run, kAll100, minutes(30)); }, kMembersBenchmark);
const Registration deaths_1000(
    "members-false-deaths-1000", "a bad network and pauses cause no false deaths: 1,000 nodes, ring, 1 hour",
    [](Run& run) { members_false_deaths(run, kRing1000, minutes(60)); }, kMembersBenchmark);
const Registration deaths_10000(
    "members-false-deaths-10000", "a bad network and pauses cause no false deaths: 10,000 nodes, ring, 2 minutes",
    [](Run& run) { members_false_deaths(run, kRing10000, minutes(2)); }, kMembersBenchmark);

const Registration all_small("members-all-benchmarks", "all membership benchmarks on one cluster: 48 nodes, ring",
                             [](Run& run) { members_all(run, kSmallRing, 2, minutes(1)); });
const Registration all_1000(
    "members-all-benchmarks-1000", "all membership benchmarks on one cluster: 1,000 nodes, ring",
    [](Run& run) { members_all(run, kRing1000, 5, minutes(2)); }, kMembersBenchmark);
const Registration all_10000(
    "members-all-benchmarks-10000", "all membership benchmarks on one cluster: 10,000 nodes, ring",
    [](Run& run) { members_all(run, kRing10000, 5, minutes(2)); }, kMembersBenchmark);

}  // namespace

}  // namespace vnetfs::sim
