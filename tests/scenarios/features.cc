// All features at once. Mounts, S3, WebDAV and the library use one small tree with a trash, snapshots, versions, a
// quota, symbolic and hard links, open files, uploads in parts, users, limited keys, locked files and a public bucket.
// Meanwhile nodes fail and are upgraded and evicted, the metadata replicas change, a machine is in maintenance, a
// machine or a zone loses power, and then all of them; one clock is a year ahead. Every answer must agree with one
// model (features_model.h).
#include "tests/scenarios/features_cluster.h"
#include "tests/scenarios/features_mirror.h"
#include "tests/scenarios/features_workload.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/fabric.h"

namespace vnetfs::sim::features {

namespace {

constexpr Duration kStepPauseMax = milliseconds(200), kPhaseEndsWithin = seconds(600);

enum class Phase {
  idle,
  steps,
  answered_steps,  // every request must get an answer
  closing_files,
  reading_everything,
};

// Lives outside the world.
struct Phases {
  Phase wanted = Phase::idle;
  std::optional<Phase> reached;  // at least one round of its work is done
  std::uint64_t steps = 0;
};

Task<Status> follow_phases(Env& env, Workload& workload, Phases& phases) {
  while (true) {
    const Phase phase = phases.wanted;
    workload.checker().require_answers(phase == Phase::answered_steps || phase == Phase::reading_everything);
    if (phase == Phase::steps || phase == Phase::answered_steps) {
      CO_RETURN_IF_ERROR(co_await workload.step());
      ++phases.steps;
    } else if (phase == Phase::closing_files) {
      CO_RETURN_IF_ERROR(co_await workload.close_files());
    } else if (phase == Phase::reading_everything && phases.reached != phase) {
      CO_RETURN_IF_ERROR(co_await workload.read_everything());
    }
    phases.reached = phase;
    // Mostly short, so that steps meet what mounts have buffered and cached.
    const Duration pause = env.random().chance(0.1) ? kStepPauseMax : kStepPauseMax / 20;
    CO_RETURN_IF_ERROR(co_await sleep_for(env, pause));
  }
}

Task<void> run_clients(Env& env, Run* run, const ZonedCluster* cluster, Phases* phases) {
  Workload workload(env, *run, cluster->plan(), cluster->keys(), cluster->key_records());
  Status status = co_await workload.start("clients");
  if (status.ok()) status = co_await follow_phases(env, workload, *phases);
  const FailureKind kind = status.is(Code::failed) ? FailureKind::safety : FailureKind::liveness;
  run->expect(status.is(Code::cancelled), kind, std::string(status.error().message()));
  co_await workload.stop();
}

// Returns when the clients have left the previous phase, and have made this many steps in the new one.
bool enter_phase(Run& run, Phases& phases, Phase phase, std::uint64_t steps) {
  phases.wanted = phase;
  const std::uint64_t end = phases.steps + steps;
  auto done = [&] { return phases.reached == phase && phases.steps >= end; };
  return run.expect(run.world().run_until(done, kPhaseEndsWithin), FailureKind::liveness, "the clients are stuck");
}

bool work_under_faults(Run& run, ZonedCluster& cluster, Phases& phases, std::vector<std::string> wrong_clocks) {
  const bool upgrades = run.seed() % 5 == 1;
  if (upgrades && !cluster.upgrade_nodes(cluster.plan().nodes / 2)) return false;
  FaultInjectorOptions faults;
  for (std::size_t number : cluster.plan().contacts) faults.machines.push_back(run.world().machine(number).name());
  faults.disk_full = 0;  // it would empty the trash
  faults.half_failure = 4;
  faults.wrong_clocks = std::move(wrong_clocks);
  run.inject_faults(faults);
  Machine& firewalled = run.world().machine(1 + run.seed() % cluster.plan().nodes);
  if (run.seed() % 7 == 3) run.world().network().close_ports(firewalled);
  if (!enter_phase(run, phases, Phase::steps, 100)) return false;
  run.world().network().open_ports(firewalled);
  for (std::uint64_t left = run.world().dice("evictions").below(3); left > 0; --left)
    if (!cluster.evict_node()) return false;
  if (!cluster.set_metadata_replicas(5) || !enter_phase(run, phases, Phase::steps, 50)) return false;
  run.stop_faults();
  return cluster.restore_power() && (!upgrades || cluster.finish_upgrade()) && cluster.set_metadata_replicas(3);
}

bool work_when_spread(Run& run, ZonedCluster& cluster, Phases& phases) {
  if (!enter_phase(run, phases, Phase::idle, 0) || !cluster.restore_power() || !cluster.wait_until_spread())
    return false;
  return enter_phase(run, phases, Phase::answered_steps, 20) && cluster.release_lost_files();
}

bool work_during_maintenance(Run& run, ZonedCluster& cluster, Phases& phases) {
  const std::string machine = cluster.any_machine();
  if (!work_when_spread(run, cluster, phases) || !cluster.set_maintenance(machine, true)) return false;
  if (!enter_phase(run, phases, Phase::answered_steps, 20)) return false;
  cluster.cut_power_of_machine(machine);
  return enter_phase(run, phases, Phase::answered_steps, 30) && cluster.restore_power() &&
         cluster.set_maintenance(machine, false);
}

bool work_without_domain(Run& run, ZonedCluster& cluster, Phases& phases) {
  if (!work_when_spread(run, cluster, phases)) return false;
  cluster.cut_power_of_domain();
  return enter_phase(run, phases, Phase::answered_steps, 100) && cluster.restore_power();
}

void all_features(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.2;
  World& world = run.make_world(options);
  ZonedCluster cluster(run);
  Phases phases;
  KilledAtEnd killed(world);
  SecondSite second(run, cluster);
  if (!cluster.start() || !second.start()) return;
  world.add_machine("clients").start(program(run_clients, &run, &cluster, &phases));
  // Making a bucket public has created another key.
  if (!enter_phase(run, phases, Phase::idle, 0) || !cluster.read_keys()) return;
  if (!enter_phase(run, phases, Phase::answered_steps, 100)) return;
  // The majority of the clocks defines the time, so only one machine's is far off.
  const auto wrong_clocks = cluster.shift_one_clock(std::chrono::hours(run.seed() % 4 == 0 ? -24 : 24 * 365));
  if (!enter_phase(run, phases, Phase::answered_steps, 100)) return;
  if (!enter_phase(run, phases, Phase::steps, 0) || !work_under_faults(run, cluster, phases, wrong_clocks)) return;
  if (run.seed() % 2 == 1 && !work_during_maintenance(run, cluster, phases)) return;
  if (!work_without_domain(run, cluster, phases) || !enter_phase(run, phases, Phase::closing_files, 0)) return;
  cluster.cut_power_of_all();
  if (run.seed() % 3 == 1 && !cluster.start_with_read_errors()) return;
  if (!cluster.restore_power() || !enter_phase(run, phases, Phase::reading_everything, 0)) return;
  run.measure("steps", phases.steps);
  if (second.verify()) cluster.check_deeply();
}

const Registration all_features_registration("all-features", "all interfaces and features agree with one model",
                                             all_features);

}  // namespace

}  // namespace vnetfs::sim::features
