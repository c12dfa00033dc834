// A machine works only in part. Clients of the others must not fail, and must soon be served as before. The machine is
// named with the cause, leads nothing, is not ready, and returns by itself. If the cluster has no better machines, none
// is avoided. In the end, all acknowledged files are readable. The same if the fault begins while the cluster rests.
#include "node/client/health/cluster_summary.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/fabric.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kHalfFailureTimeout = seconds(30);
constexpr Duration kFailoverMax = milliseconds(2500), kMeanFailoverMax = milliseconds(1450);
// In a second of rest. Heartbeats in both directions take five.
constexpr std::uint64_t kSegmentsForPartner = 6;

struct HalfFailure {
  Fault fault;
  std::optional<net::Impairment> cause;  // none: the node must not be avoided, unless it has ended
};

const std::vector<HalfFailure> kHalfFailures = {
    {{.action = "disk-seeks"}, std::nullopt},
    {{.action = "writes-hang"}, net::Impairment::slow_disk},
    {{.action = "close-ports"}, net::Impairment::unreachable},
    {{.action = "lose-large-packets"}, net::Impairment::network},
    {{.action = "disk-slow", .numbers = {{"factor", 100}}}, net::Impairment::slow_disk},
    {{.action = "lose-packets"}, net::Impairment::network},
    {{.action = "starve"}, net::Impairment::processor},
    {{.action = "flap"}, net::Impairment::network},
    {{.action = "pause-repeatedly"}, net::Impairment::processor},
    {{.action = "reads-hang"}, net::Impairment::slow_disk},
    {{.action = "no-descriptors"}, net::Impairment::descriptors},
    {{.action = "disk-read-only"}, std::nullopt},
    {{.action = "restart"}, std::nullopt},  // at another address
    {{.action = "cut"}, std::nullopt},      // from one other machine
    {{.action = "disk-errors", .numbers = {{"read", 1}}}, net::Impairment::disk_errors},
};

struct SteadyLoad {
  std::map<std::string, ByteVector> files;  // acknowledged ones
  bool may_fail = false, paused = false, ending = false, verified = false;
};

Task<Status> fetch_and_compare(FullClient& client, std::string path, const ByteVector& content) {
  node::MemorySink sink;
  const node::FetchOptions fetching;
  CO_RETURN_IF_ERROR(co_await client.fetcher.fetch(path, sink, fetching));
  co_return sink.take() == content ? Status() : Status(Code::damaged);
}

Task<Status> store_and_read_back(FullClient& client, std::size_t number, SteadyLoad& load) {
  const std::string directory = "/" + std::to_string(number), path = directory + "/file";
  const node::Attributes usual;
  CO_RETURN_IF_ERROR(co_await client.names.make_directory(directory, false, usual, kHalfFailureTimeout));
  ByteVector content(number % 2 == 0 ? 3000 : 70'000);
  client.env.random().fill(content);
  node::MemorySource source(content);
  node::StoreOptions storing;
  storing.change = client.names.change(kHalfFailureTimeout);
  CO_RETURN_IF_ERROR(co_await client.storer.store(path, source, storing));
  load.files[path] = content;
  co_return co_await fetch_and_compare(client, path, content);
}

Task<void> keep_storing_files(Env& env, Run* run, ClusterPlan plan, node::AccessKeyText key, SteadyLoad* load) {
  FullClient client(env, plan, key);
  Status status = co_await client.session.connect(kHalfFailureTimeout);
  for (std::size_t number = 0; status.ok() && !load->ending; ++number) {
    status = co_await store_and_read_back(client, number, *load);
    if (status.ok() || load->may_fail) status = co_await sleep_for(env, milliseconds(300));
    while (status.ok() && load->paused) status = co_await sleep_for(env, milliseconds(100));
  }
  for (const auto& [path, content] : load->files)
    if (status.ok()) status = co_await fetch_and_compare(client, path, content);
  load->verified = status.ok();
  if (!status.ok()) run->expect(false, FailureKind::liveness, "a client failed: " + status.error().to_string());
  co_await client.session.stop();
}

Task<Result<node::ClusterSummary>> summarize_cluster(Env& env, ClusterPlan plan, node::AccessKeyText key) {
  FullClient admin(env, plan, key);
  Result<node::ClusterSummary> summary = Code::unreachable;
  const Status connected = co_await admin.session.connect(kHalfFailureTimeout);
  if (connected.ok()) summary = co_await node::read_cluster_summary(admin.session, kHalfFailureTimeout);
  co_await admin.session.stop();
  co_return summary;
}

class HalfFailureRun {
 public:
  HalfFailureRun(Run& run, std::size_t nodes, const HalfFailure& failure)
      : run_(run), world_(run.make_world(world_options())), failure_(failure), plan_{.nodes = nodes} {}

  enum class Begins : std::uint8_t { under_load, at_rest };
  void on_one_of_many(Begins begins) {
    if (!start()) return;
    const std::size_t usual = files_within(seconds(5));
    const NodeId id = node_on(victim_).id();
    if (begins == Begins::at_rest && !comes_to_rest()) return;
    inject(victim_);
    if (begins == Begins::at_rest) world_.run_for(milliseconds(world_.dice("rest").between(0, 40'000)));
    load_.paused = false;
    world_.run_for(seconds(10));
    for (int round = 0; round < 3 && passing(); ++round) {
      const std::size_t files = files_within(seconds(5));
      expect(2 * files >= usual, std::to_string(files) + " files instead of " + std::to_string(usual));
      for (std::size_t number : plan_.contacts) {
        expect(node_on(number).impairment().empty(), "a sound node is impaired");
        if (failure_.cause && is_ready(world_, victim_))
          expect(gauge(number, "vortex_members_impaired") == 1, "the node is not avoided");
      }
    }
    if (passing()) check_report(id);
    finish();
  }

  void power_cuts_at_rest() {
    constexpr int kCuts = 5;
    if (!start()) return;
    world_.run_for(seconds(3));
    Duration failovers{0};
    for (int cut = 0; cut < kCuts && comes_to_rest() && plan_.nodes > 1; ++cut) failovers += time_of_failover(cut);
    run_.measure("ms until leaders are replaced", static_cast<std::uint64_t>(failovers / kCuts / milliseconds(1)));
    if (!passing() || !expect(failovers <= kCuts * kMeanFailoverMax, "leaders are replaced late on average")) return;
    load_.paused = false;
    expect(files_within(seconds(10)) > 0, "the client is stuck");
    finish();
  }

  void without_better_machines() {
    load_.may_fail = true;
    if (!start()) return;
    world_.run_for(seconds(3));
    for (std::size_t number = 1; number <= plan_.nodes; ++number)
      if (number == victim_ || plan_.nodes > 2) inject(number);
    for (int second = 0; second < 15; ++second, world_.run_for(seconds(1)))
      for (std::size_t number = 1; number <= plan_.nodes; ++number)
        if (is_ready(world_, number)) expect(node_on(number).impairment().empty(), "a node that is needed is impaired");
    if (passing() && failure_.fault.action == "writes-hang") {
      const auto summary = summarize();
      expect(summary.ok() && !summary->problems.empty() && !summary->healthy(), "the disk is not reported");
    }
    finish();
  }

 private:
  static WorldOptions world_options() {
    WorldOptions options;
    // As on a real network, a process that ends can still send why.
    options.network.writes_now = true;
    options.network.read_splits = 0;
    return options;
  }
  bool passing() const { return world_.failure() == FailureKind::none; }
  bool expect(bool holds, const std::string& otherwise) {
    return run_.expect(holds, FailureKind::liveness,
                       failure_.fault.action + " with " + std::to_string(plan_.nodes) + " machines: " + otherwise);
  }
  node::Node& node_on(std::size_t number) { return *world_.machine(number).as<FullNode>().node(); }
  double gauge(std::size_t number, const char* name) {
    return world_.machine(number).env().metrics().gauge(name, "").value();
  }
  Result<node::ClusterSummary> summarize() { return world_.run(*admin_, summarize_cluster, plan_, key_); }
  std::size_t files_within(Duration time) {
    const std::size_t before = load_.files.size();
    world_.run_for(time);
    return load_.files.size() - before;
  }

  bool becomes_healthy() {
    for (int tries = 0; tries < 60 && passing(); ++tries, world_.run_for(seconds(3)))
      if (const auto summary = summarize(); summary.ok() && summary->healthy()) return true;
    return expect(false, "the cluster does not become healthy");
  }

  std::uint64_t leaderships_won() {
    std::uint64_t won = 0;
    for (std::size_t number : plan_.contacts)
      won += world_.machine(number).env().metrics().total("vortex_raft_leaderships_won_total");
    return won;
  }

  // Nothing but the missing heartbeats wakes the others.
  Duration time_of_failover(int number) {
    world_.run_for(milliseconds(world_.dice("rest", number).between(0, 6000)));
    const double orphaned = gauge(victim_, "vortex_raft_groups_leading");
    const std::uint64_t before = leaderships_won();
    const auto cut = world_.now();
    world_.machine(victim_).power_cut();
    auto replaced = [&] { return static_cast<double>(leaderships_won() - before) >= orphaned; };
    expect(world_.run_until(replaced, kFailoverMax), "leaders are not replaced in time");
    const Duration time = world_.now() - cut;
    world_.machine(victim_).start();
    return time;
  }

  std::uint64_t disk_accesses() {
    std::uint64_t all = 0;
    for (std::size_t number = 1; number <= plan_.nodes; ++number) all += world_.machine(number).drive().accesses();
    return all;
  }

  // Waits for two minutes in which no disk is touched, and little is sent besides heartbeats. Work has
  // consequences on the disks for a quarter of an hour.
  bool comes_to_rest() {
    constexpr int kSeconds = 120;
    load_.paused = true;
    for (int tries = 0; tries < 8; ++tries) {
      const std::uint64_t accesses = disk_accesses(), segments = world_.network().segments();
      world_.run_for(seconds(kSeconds));
      if (disk_accesses() > accesses) continue;
      const std::uint64_t sent = (world_.network().segments() - segments) / (kSeconds * plan_.nodes);
      run_.measure("segments that a node sends in a second", sent);
      return expect(sent <= kSegmentsForPartner * (plan_.nodes - 1), std::to_string(sent) + " segments a second");
    }
    return expect(false, "the disks never rest");
  }

  bool start() {
    if (run_.seed() % 7 == 3) plan_.raw_devices.insert(victim_);
    key_ = start_cluster(world_, plan_);
    for (std::size_t number = 1; number <= plan_.nodes; ++number)
      if (number != victim_) plan_.contacts.insert(number);
    admin_ = &world_.add_machine();
    if (!becomes_healthy()) return false;
    world_.add_machine().start(program(keep_storing_files, &run_, plan_, key_, &load_));
    return true;
  }

  void inject(std::size_t number) {
    if (failure_.fault.action == "restart" && plan_.nodes > 1) {
      ClusterPlan moved = plan_;
      ++moved.port;
      return restart_node(world_, moved, number);
    }
    Fault fault = failure_.fault;
    fault.machine = world_.machine(number).name();
    if (fault.action == "cut") {
      if (plan_.nodes == 1) return;
      fault.to = world_.machine(number % plan_.nodes + 1).name();
      CHECK(apply(world_, fault).ok());
      std::swap(fault.machine, fault.to);
    }
    CHECK(apply(world_, fault).ok());
  }

  void check_report(const NodeId& id) {
    const auto summary = summarize();
    if (!expect(summary.ok(), "there is no status")) return;
    const auto cause = summary->members.impairment(id);
    if (!is_ready(world_, victim_)) {
      auto names_it = [](const net::DiskReport& disk) { return !disk.failures.empty(); };
      // Until its end is noticed, it is still reported as impaired.
      expect((cause && cause == failure_.cause) || std::ranges::any_of(summary->disks, names_it),
             "the node has ended without a reason");
      return;
    }
    expect(cause == failure_.cause, "the cause is: " + std::string(cause ? describe(*cause).cause : "none"));
    if (failure_.fault.action == "cut") expect(!summary->healthy(), "the link is not reported");
    if (!cause) return;
    expect(!summary->healthy() && summary->tolerates().machines == 0, "the status counts on the node");
    expect(summary->metadata_tolerates.machines == 0, "the leaders, and so the metrics, count on its votes");
    if (cause == net::Impairment::unreachable) expect(summary->nodes_alive < plan_.nodes, "the node counts as alive");
    expect(gauge(victim_, "vortex_raft_groups_leading") == 0, "the node still leads");
    // Without descriptors, it accepts neither its verdict nor the question whether it is ready.
    if (cause != net::Impairment::descriptors) expect(!node_on(victim_).impairment().empty(), "the node is ready");
  }

  void finish() {
    if (!passing()) return;
    recover(world_);
    if (load_.may_fail) world_.run_for(seconds(15));
    load_.ending = true;
    expect(world_.run_until([this] { return load_.verified; }, seconds(120)), "the client is stuck");
    becomes_healthy();
  }

  Run& run_;
  World& world_;
  const HalfFailure& failure_;
  ClusterPlan plan_;
  const std::size_t victim_ = world_.dice("victim").between(1, plan_.nodes);
  node::AccessKeyText key_;
  Machine* admin_ = nullptr;
  SteadyLoad load_;
  const KilledAtEnd killed_{world_};
};

// In both, 30 consecutive seeds have each fault with each size.
void half_failure(Run& run) {
  HalfFailureRun(run, run.seed() % 2 == 0 ? 5 : 3, kHalfFailures[run.seed() % kHalfFailures.size()])
      .on_one_of_many(HalfFailureRun::Begins::under_load);
}

void half_failure_at_rest(Run& run) {
  HalfFailureRun(run, run.seed() % 2 == 0 ? 5 : 3, kHalfFailures[run.seed() % kHalfFailures.size()])
      .on_one_of_many(HalfFailureRun::Begins::at_rest);
}

void idle_cluster(Run& run) {
  const HalfFailure power_cut{{.action = "power-cut"}, std::nullopt};
  HalfFailureRun(run, std::array<std::size_t, 3>{1, 3, 5}[run.seed() % 3], power_cut).power_cuts_at_rest();
}

void half_failure_of_few(Run& run) {
  HalfFailureRun(run, 2 - run.seed() % 2, kHalfFailures[run.seed() % kHalfFailures.size()]).without_better_machines();
}

void half_failure_of_all(Run& run) {
  const char* action = std::array{"writes-hang", "disk-slow", "lose-packets", "starve", "reads-hang"}[run.seed() % 5];
  const auto failure = std::ranges::find(kHalfFailures, action, [](const HalfFailure& it) { return it.fault.action; });
  HalfFailureRun(run, run.seed() % 2 == 0 ? 5 : 3, *failure).without_better_machines();
}

const Registration half_failure_registration("half-failure", "a machine that works only in part stops no other",
                                             half_failure);
const Registration half_failure_at_rest_registration("half-failure-at-rest",
                                                     "the same if the fault begins while the cluster rests",
                                                     half_failure_at_rest);
const Registration idle_cluster_registration("idle-cluster",
                                             "an idle cluster touches no disk, and replaces leaders as fast as ever",
                                             idle_cluster);
const Registration half_failure_of_few_registration("half-failure-of-few", "of one or two machines, none is avoided",
                                                    half_failure_of_few);
const Registration half_failure_of_all_registration("half-failure-of-all",
                                                    "when all machines are slow, none is avoided", half_failure_of_all);

}  // namespace

}  // namespace vnetfs::sim
