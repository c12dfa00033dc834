// Records with all layers below them: partitions as Raft groups on nodes with real logs and heartbeats, concurrent
// clients and all kinds of faults. The history must be linearizable and the bank's total must stay the same.
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/records_node.h"
#include "tests/sim/drive.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

void start_nodes(World& world, RecordsSetup& shared) {
  // All nodes know all addresses.
  for (std::size_t number = 1; number <= shared.nodes; ++number) world.add_machine();
  for (std::size_t number = 1; number <= shared.nodes; ++number) {
    Machine& machine = world.machine(number);
    machine.keep_running(milliseconds(300));
    RecordsSetup* all = &shared;
    machine.start([&machine, all, number](Env& env) -> std::unique_ptr<Program> {
      return std::make_unique<RecordsNode>(env, *all, number, machine.processes() + 1);
    });
  }
}

std::optional<dht::groups::GroupView> view_on(Machine& machine, std::uint32_t partition) {
  if (!machine.running() || !machine.program() || !machine.as<RecordsNode>().host()) return std::nullopt;
  return machine.as<RecordsNode>().host()->view(partition);
}

// Whether the partition has a leader and three voters with intact replicas, so that one disk may be lost.
bool sound(World& world, const RecordsSetup& shared, std::uint32_t partition) {
  std::optional<dht::groups::GroupView> leader;
  for (std::size_t number = 1; number <= shared.nodes; ++number) {
    auto view = view_on(world.machine(number), partition);
    if (!view || view->role != dht::raft::Role::leader || (leader && leader->term > view->term)) continue;
    if (world.machine(number).as<RecordsNode>().host()->may_read_now(partition)) leader = std::move(view);
  }
  if (!leader || leader->configuration.voters.size() != 3 || leader->configuration.joint()) return false;
  // Until a change of the members is committed, the previous ones are still needed.
  if (!(leader->configuration == leader->decided)) return false;
  std::size_t there = 0;
  for (std::size_t number = 1; number <= shared.nodes; ++number) {
    auto view = view_on(world.machine(number), partition);
    there += view && !view->damaged && leader->configuration.is_voter(view->self);
  }
  return there == 3;
}

bool all_sound(World& world, const RecordsSetup& shared) {
  for (std::uint32_t partition = 0; partition < shared.partitions; ++partition)
    if (!sound(world, shared, partition)) return false;
  return true;
}

// Injects faults for this time; sometimes, when no replica is missing, a disk is lost.
std::size_t lose_disks(World& world, const RecordsSetup& shared, Dice& dice, Duration time) {
  std::size_t lost = 0;
  for (const Duration end = world.now() + time; world.now() < end; world.run_for(milliseconds(200))) {
    if (!dice.one_in(10) || !all_sound(world, shared)) continue;
    Machine& machine = world.machine(dice.between(1, shared.nodes));
    machine.lose_disk();
    if (!machine.running()) machine.start();
    ++lost;
  }
  return lost;
}

// A line for each replica, to explain why a partition does not answer.
std::string describe_replicas(World& world, const RecordsSetup& shared) {
  auto name = [](const dht::raft::Replica& replica) {
    return " " + replica.node.short_hex() + "/" + std::to_string(replica.generation % 1000);
  };
  std::string text;
  for (std::uint32_t partition = 0; partition < shared.partitions; ++partition) {
    for (std::size_t number = 1; number <= shared.nodes; ++number) {
      const auto view = view_on(world.machine(number), partition);
      if (!view) continue;
      text += "\n  partition " + std::to_string(partition) + " on m" + std::to_string(number) + name(view->self) +
              ": term " + std::to_string(view->term) + ", commit " + std::to_string(view->commit) +
              (view->leader ? ", led" : "") + (view->damaged ? ", damaged" : "") +
              (view->configuration.joint() ? ", joint" : "") + ", voters";
      for (const dht::raft::Replica& member : view->configuration.members())
        if (view->configuration.is_voter(member)) text += name(member);
    }
  }
  return text;
}

// The objects outlive the auditor, which may not finish.
void read_and_audit(Run& run, World& world, RecordsSetup& shared, RecordsWorkload& workload,
                    std::optional<Status>& audited) {
  auto audit = [](Env& env, RecordsSetup* all, RecordsWorkload* what, std::optional<Status>* into) -> Task<void> {
    RecordsUser user(env, *all, 99, *what);
    Status status = co_await what->read_all(env, user.records(), seconds(60));
    if (status.ok()) status = co_await what->audit(env, user.records(), seconds(60));
    co_await user.finish();
    into->emplace(std::move(status));
  };
  Machine& last = world.add_machine("auditor");
  last.start(program(audit, &shared, &workload, &audited));
  world.run_until([&audited] { return audited.has_value(); }, seconds(120));
  std::string why = "records cannot be read after the faults have ended";
  if (audited && !audited->ok()) why += ": " + audited->error().to_string() + describe_replicas(world, shared);
  run.expect(audited && audited->ok(), FailureKind::liveness, why);
}

// Leases are refused only briefly after a recall, and the time between changes varies, so that the run has many
// recalls, renewals and expired leases.
void use_leases(RecordsSetup& shared, RecordsWorkload& workload, Dice& dice) {
  shared.nodes = 5;
  shared.cached = &workload;
  shared.transfers = dice.one_in(2);
  shared.leases.pauses.min = milliseconds(dice.between(1, 200));
  shared.leases.pauses.max = 2 * shared.leases.pauses.min;
  shared.leases.marker_idle = milliseconds(dice.between(100, 5000));
}

// A replica may have missed the notice of its removal. On a complete node, the GroupManager asks this.
void ask_for_dismissals(World& world, const RecordsSetup& shared) {
  for (std::uint32_t partition = 0; partition < shared.partitions; ++partition) {
    for (std::size_t number = 1; number <= shared.nodes; ++number) {
      const auto view = view_on(world.machine(number), partition);
      if (!view || view->leader) continue;
      for (std::size_t other = 1; other <= shared.nodes; ++other)
        if (other != number)
          world.machine(number).as<RecordsNode>().host()->ask_for_dismissal(partition, shared.id(other));
    }
  }
}

// When no record names an epoch any more, all replicas remove what they kept for it.
void forget_epochs(Run& run, World& world, RecordsSetup& shared, RecordsWorkload& workload) {
  run.expect(workload.epochs > 3, FailureKind::liveness, "too few epochs were kept");
  run.measure("epochs", workload.epochs);
  run.measure("epochs failed", workload.epochs_failed);
  run.measure("longest write (ms)", static_cast<std::uint64_t>(to_ms(workload.longest_pair)));
  std::optional<Status> released;
  auto release = [](Env& env, RecordsSetup* all, RecordsWorkload* what, std::optional<Status>* into) -> Task<void> {
    RecordsUser user(env, *all, 98, *what);
    dht::Batch batch;
    auto needed = co_await user.epochs().needed(seconds(20));
    Status status = needed.ok() ? Status() : Status(needed.error());
    if (needed.ok())
      for (dht::SnapshotEpoch epoch : *needed) dht::EpochCoordinator::release(batch, epoch, dht::Key());
    auto committed = co_await user.records().commit(std::move(batch), seconds(20));
    if (!committed.ok()) status = committed.error();
    co_await user.finish();
    into->emplace(std::move(status));
  };
  Machine& last = world.add_machine("releaser");
  last.start(program(release, &shared, &workload, &released));
  world.run_until([&released] { return released.has_value(); }, seconds(60));
  run.expect(released && released->ok(), FailureKind::liveness, "the epochs cannot be released");
  auto forgotten = [&world, &shared] {
    std::size_t kept = 0;
    for (std::size_t number = 1; number <= shared.nodes; ++number)
      kept += world.machine(number).as<RecordsNode>().epochs_kept();
    return kept == 0;
  };
  for (int round = 0; round < 9 && !world.run_until(forgotten, seconds(10)); ++round) ask_for_dismissals(world, shared);
  if (!forgotten())
    run.expect(false, FailureKind::liveness, "released epochs are still kept" + describe_replicas(world, shared));
}

// Adds them to the machines that fail.
void start_users(World& world, RecordsSetup& shared, RecordsWorkload& workload, FaultInjectorOptions& faults) {
  for (std::size_t number = 1; number <= 3; ++number) {
    Machine& machine = world.add_machine("user" + std::to_string(number));
    machine.keep_running(milliseconds(500));
    RecordsSetup* all = &shared;
    RecordsWorkload* work = &workload;
    machine.start([all, number, work](Env& env) -> std::unique_ptr<Program> {
      return std::make_unique<RecordsUser>(env, *all, number, *work);
    });
    faults.machines.push_back(machine.name());
  }
}

// Flips a bit in half of the tables and value files of the machine.
Task<void> damage_tables(Machine* machine, Dice* dice, std::size_t* flipped) {
  Disk& disk = machine->env().disk();
  const auto replicas = co_await disk.list("meta/ck");
  for (std::size_t i = 0; replicas.ok() && i < replicas->size(); ++i) {
    const std::string directory = "meta/ck/" + (*replicas)[i].name;
    const auto files = co_await disk.list(directory);
    if (!files.ok()) continue;
    for (const DirectoryEntry& file : *files)
      if (dht::parse_file_name(file.name) && file.size > 0 && dice->one_in(2))
        *flipped += machine->drive().flip_bit(directory + "/" + file.name, dice->below(file.size), 0).ok();
  }
}

// Always on the same machine, so that each record has intact copies.
void damage_machine(Run& run, World& world, Dice& dice, std::size_t& flipped, Duration duration) {
  Machine& victim = world.machine(dice.between(1, 3));
  for (const Duration end = world.now() + duration; world.now() < end; world.run_for(milliseconds(700)))
    if (victim.running()) victim.spawn(damage_tables(&victim, &dice, &flipped));
  run.measure("files damaged", flipped);
}

bool has_intact_tables(Machine& machine) {
  dht::groups::Host& host = *machine.as<RecordsNode>().host();
  return std::ranges::none_of(host.groups(), [&host](dht::groups::GroupId group) {
    const auto* state = static_cast<const dht::PartitionMachine*>(host.machine(group));
    return !state || state->damage() || state->scrubbing();
  });
}

// Scrubs must find all damage, and a leader must replace one follower after the other.
void damage_in_turns(Run& run, World& world, const RecordsSetup& shared, Dice& dice, std::size_t& flipped) {
  auto is_repaired = [&] {
    return all_sound(world, shared) && has_intact_tables(world.machine(1)) && has_intact_tables(world.machine(2)) &&
           has_intact_tables(world.machine(3));
  };
  for (std::size_t victim = 1;; ++victim) {
    for (std::size_t number = 1; number <= 3; ++number) world.machine(number).as<RecordsNode>().machines().scrub();
    const bool repaired = world.run_until(is_repaired, seconds(60));
    run.expect(repaired, FailureKind::liveness, "a damaged replica stays" + describe_replicas(world, shared));
    if (!repaired || victim > 3) return;
    world.machine(victim).spawn(damage_tables(&world.machine(victim), &dice, &flipped));
    world.run_for(seconds(1));
  }
}

void records_on(Run& run, bool moving, bool leases = false, bool epochs = false, bool damage = false) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.25;
  World& world = run.make_world(options);
  Dice dice = world.dice("records");
  RecordsSetup shared;
  shared.use(world);
  shared.partitions = std::uint32_t(1) << dice.between(0, 3);
  shared.managed = moving;
  if (moving && !damage) shared.nodes = 5;
  if (damage) shared.memory = 8 * kKiB;
  std::size_t flipped = 0;
  // Either the log is full repeatedly, or only when the disk is.
  if (dice.one_in(3)) shared.short_log = dice.one_in(2) ? 3 : 64;
  RecordsPlan plan;
  plan.timeout = seconds(8);
  if (leases) plan.pause_max = milliseconds(dice.between(60, 1000));
  RecordsWorkload workload(world, plan);
  if (leases) use_leases(shared, workload, dice);
  shared.epochs = epochs;
  std::optional<Status> audited;
  KilledAtEnd killed(world);
  start_nodes(world, shared);
  auto grown = [&] { return moving ? all_sound(world, shared) : shared.grown.size() == shared.partitions; };
  run.expect(world.run_until(grown, seconds(60)), FailureKind::liveness, "the groups did not grow");

  FaultInjectorOptions fault_options;
  fault_options.clock_rate = 1;
  if (shared.short_log != 0) fault_options.disk_full = 4;
  for (std::size_t number = 1; number <= shared.nodes; ++number)
    fault_options.machines.push_back(world.machine(number).name());
  start_users(world, shared, workload, fault_options);
  world.run_for(seconds(2));
  run.inject_faults(fault_options);
  std::size_t disks = 0;
  if (damage) damage_machine(run, world, dice, flipped, seconds(20));
  if (moving && !damage) disks = lose_disks(world, shared, dice, seconds(20));
  if (!moving) world.run_for(seconds(20));
  run.stop_faults();
  world.run_for(seconds(10));
  const std::uint64_t before = workload.done;
  workload.calm = true;
  world.run_for(seconds(10));
  workload.calm = false;
  // With leases, writes wait after each change of leader.
  run.expect(workload.done > before + std::uint64_t(leases ? 3 : 10), FailureKind::liveness,
             "no progress after the faults have ended" + describe_replicas(world, shared));

  // A client that has died while it kept an epoch delays the next one by 20 s.
  if (epochs) world.run_until([&workload] { return workload.epochs > 3; }, seconds(60));

  // The remaining client resolves the transactions that dead clients left.
  for (std::size_t number = 1; number <= 3; ++number) world.find_machine("user" + std::to_string(number))->kill();
  read_and_audit(run, world, shared, workload, audited);
  workload.check();
  if (damage) damage_in_turns(run, world, shared, dice, flipped);
  run.expect(workload.done > (leases ? 20 : 50) && workload.transfers > 5, FailureKind::liveness,
             "too few operations were done");
  run.measure("commits", workload.done);
  run.measure("unknown", workload.unknown);
  run.measure("transfers", workload.transfers);
  run.measure("reads", workload.reads);
  if (moving && !damage) run.measure("disks lost", disks);
  if (epochs) forget_epochs(run, world, shared, workload);
  if (!leases) return;
  run.expect(workload.cached_reads > 100, FailureKind::liveness, "too few reads were answered from caches");
  run.measure("cached reads", workload.cached_reads);
}

void records(Run& run) { records_on(run, false); }
void records_moving(Run& run) { records_on(run, true); }
void damaged_tables(Run& run) { records_on(run, true, false, run.seed() % 2 == 0, true); }
void epochs(Run& run) { records_on(run, false, false, true); }
void epochs_moving(Run& run) { records_on(run, true, false, true); }
void leases(Run& run) { records_on(run, false, true); }
void leases_moving(Run& run) { records_on(run, true, true); }

const Registration records_registration("records",
                                        "records are linearizable under faults of nodes, network, disks and clocks",
                                        records);
const Registration moving_registration("records-moving",
                                       "records are linearizable while partitions move and disks are lost",
                                       records_moving);
const Registration damage_registration("damaged-tables", "records are linearizable while the tables of a node decay",
                                       damaged_tables);
const Registration epochs_registration("snapshot-epochs", "each epoch that is kept shows one state of all partitions",
                                       epochs);
const Registration moving_epochs_registration("snapshot-epochs-moving",
                                              "the same while partitions move and disks are lost", epochs_moving);
const Registration leases_registration("leases", "no client with a read lease sees outdated records", leases);
const Registration moving_leases_registration("leases-moving", "the same while partitions move and disks are lost",
                                              leases_moving);

}  // namespace

}  // namespace vnetfs::sim
