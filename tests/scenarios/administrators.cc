// Administrators drain, undrain and evict nodes, add new ones, change the number of copies of files, and restore disks
// to earlier states: at random, concurrently and through any node. Meanwhile clients store and fetch files, and nodes
// crash, pause and are disconnected. Every acknowledged file must stay readable, every refusal must state its reason,
// and the cluster must recover completely.
#include <algorithm>
#include <deque>
#include <map>
#include <set>

#include "net/messages/repair.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/whole_archive.h"
#include "tests/sim/process.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kAdministrators = 3, kMembersMost = 9, kNodesEver = 14;
constexpr int kSeconds = 60;  // duration of the faults
// A disk is restored about this often, after the cluster was complete for kIntactFor.
constexpr int kRestoreEvery = 15, kIntactFor = 2;
constexpr std::size_t kBackupsPerNode = 3;
constexpr Duration kAdminTimeout = seconds(10), kEvictTimeout = seconds(40), kRecoveryTimeout = seconds(240);

// What the administrators have done, and which machines the scenario must still add or switch off. Lives outside the
// world.
struct AdminState {
  ClusterPlan plan;  // with the current nodes
  node::AccessKeyText key;
  std::vector<std::string> directories;
  std::set<std::string> evicted;  // hosts whose machines can be switched off
  std::vector<std::string> tokens;
  // Restored disks: of nodes that also store the only copies of chunks, only the metadata may be restored.
  bool restores_chunks = false;
  bool chunks_restored = false;  // only once: a second disk might have the only other copies of what the first lost
  std::map<std::size_t, std::deque<Backup>> backups;     // by machine, the oldest first
  bool waits = false;                                    // for a complete cluster, to restore a disk
  int intact_for = 0, next_restore = kRestoreEvery / 2;  // seconds
  std::uint64_t drained = 0, undrained = 0, evictions = 0, refused = 0, policies = 0, restored = 0;
  std::string unexplained;  // the first refusal without a reason
  // Result of the latest check.
  std::string problem = "no check was made";
  bool checked = false;
};

void note_refusal(AdminState& admin, const Error& error) {
  if (error.is(Code::cancelled)) return;
  ++admin.refused;
  // An overloaded node may reject any request like this, with a time after which to retry.
  const bool overloaded = error.is(Code::busy) && error.retry_after_ms() > 0;
  const bool decided = !overloaded && (error.is(Code::precondition_failed) || error.is(Code::busy));
  if (decided && error.message() == Error(error.code()).message()) admin.unexplained = error.to_string();
}

Task<Status> decide_about(FullClient& at, const net::Member& node, net::MembershipState state, AdminState& admin) {
  net::SetMembershipStateRequest request;
  request.ids.assign(1, node.id);
  request.state = state;
  auto decided = co_await at.session.ask<net::SetMembershipState>(request, kAdminTimeout);
  if (decided.ok()) co_return Status();
  note_refusal(admin, decided.error());
  co_return decided.error();
}

// Like `vortex evict`: drains the node, then tries to evict it until nothing depends on it any more.
Task<Status> evict_node(FullClient& at, net::Member node, AdminState& admin) {
  if (node.health != net::Health::dead && node.state == net::MembershipState::active)
    CO_RETURN_IF_ERROR(co_await decide_about(at, node, net::MembershipState::draining, admin));
  const Instant until = at.env.now() + kEvictTimeout;
  Status evicted;
  do {
    evicted = co_await decide_about(at, node, net::MembershipState::evicted, admin);
    if (evicted.ok()) {
      ++admin.evictions;
      admin.evicted.insert(node.address.host);
      co_return Status();
    }
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, milliseconds(500)));
  } while (code_info(evicted.error().code()).retry_may_help && at.env.now() < until && !admin.waits);
  co_return evicted;
}

Task<Status> change_copies(FullClient& at, AdminState& admin) {
  node::AttributeChange change;
  node::FilePolicy& policy = change.policy.emplace();
  policy.replicas = static_cast<std::uint8_t>((admin.restores_chunks ? 2 : 1) + at.env.random().below(3));
  policy.replicas_min = std::min<std::uint8_t>(policy.replicas, 2);
  policy.inline_max = 1 * kKiB;
  policy.chunks.cut = chunker::CutPolicy::fixed(64 * kKiB);
  const std::string directory = admin.directories[at.env.random().below(admin.directories.size())];
  auto changed = co_await at.names.set(directory, true, std::move(change), kAdminTimeout);
  if (!changed.ok()) co_return changed.error();
  ++admin.policies;
  co_return Status();
}

Task<Status> ask_for_node(FullClient& at, AdminState& admin) {
  net::CreateTokenRequest request;
  request.life_s = 3600;
  auto made = co_await at.session.ask<net::CreateToken>(request, kAdminTimeout);
  if (!made.ok()) co_return made.error();
  admin.tokens.push_back(made->token);
  co_return Status();
}

Task<Status> administer_at_random(FullClient& at, AdminState& admin) {
  const std::vector<net::Member> nodes = at.session.members().members;
  const net::Member node = nodes[at.env.random().below(nodes.size())];
  switch (at.env.random().below(10)) {
    case 0:
    case 1: {
      Status drained = co_await decide_about(at, node, net::MembershipState::draining, admin);
      admin.drained += drained.ok() ? 1 : 0;
      co_return drained;
    }
    case 2:
    case 3: {
      if (node.state != net::MembershipState::draining) co_return Status();
      Status undrained = co_await decide_about(at, node, net::MembershipState::active, admin);
      admin.undrained += undrained.ok() ? 1 : 0;
      co_return undrained;
    }
    case 4:
    case 5:
    case 6:
      co_return co_await evict_node(at, node, admin);
    case 7:
    case 8:
      if (nodes.size() >= kMembersMost) co_return Status();
      co_return co_await ask_for_node(at, admin);
    default:
      co_return co_await change_copies(at, admin);
  }
}

// Each action uses a new session, which may lead to another node.
Task<void> random_administrator(Env& env, AdminState* admin) {
  Status done;
  while (!done.is(Code::cancelled)) {
    FullClient end(env, admin->plan, admin->key);
    if (!admin->waits) done = co_await end.session.connect(kAdminTimeout);
    if (done.ok() && !admin->waits) done = co_await administer_at_random(end, *admin);
    co_await end.session.stop();
    if (!done.is(Code::cancelled)) done = co_await sleep_for(env, milliseconds(env.random().below(2000)));
  }
}

Task<Status> make_archives(FullClient& at, AdminState& admin) {
  CO_RETURN_IF_ERROR(co_await at.session.connect(kAdminTimeout));
  for (const std::string& directory : admin.directories) {
    node::Attributes attributes;
    attributes.mode = 0755;
    auto made = co_await at.names.make_directory(directory, false, attributes, kAdminTimeout);
    if (!made.ok()) co_return made.error();
  }
  for (std::size_t i = 0; i < 2 * admin.directories.size(); ++i) CO_RETURN_IF_ERROR(co_await change_copies(at, admin));
  co_return Status();
}

// The first deviation from a completely repaired cluster; empty if there is none.
Task<Result<std::string>> first_deviation(FullClient& at) {
  CO_RETURN_IF_ERROR(co_await at.session.connect(kAdminTimeout));
  std::size_t dead = 0, takes_data = 0;
  for (const net::Member& member : at.session.members().members) {
    dead += member.health == net::Health::dead ? 1 : 0;
    takes_data += member.state == net::MembershipState::active ? 1 : 0;
  }
  CO_ASSIGN_OR_RETURN(net::StatusReport groups, co_await at.session.report(net::status::kPartitions, kAdminTimeout));
  CO_ASSIGN_OR_RETURN(net::StatusReport reports, co_await at.session.report(net::status::kMaintenance, kAdminTimeout));
  const std::size_t all = groups.partitions_total;
  // Two nodes cannot have three voters.
  const std::ptrdiff_t votes = takes_data < 3 ? 1 : 3;
  std::size_t complete = 0, seen = 0, under = 0, misplaced = 0, lost = 0;
  for (const net::PartitionReport& group : groups.partitions)
    complete += std::ranges::count_if(group.members, &net::PartitionReplica::voter) >= votes ? 1 : 0;
  for (const net::MaintenanceReport& report : reports.maintenance) {
    seen += report.partitions_seen;
    under += report.counts.under;
    misplaced += report.counts.misplaced;
    lost += report.counts.lost;
  }
  if (groups.partitions.size() < all)
    co_return std::to_string(all - groups.partitions.size()) + " partitions have no leader";
  if (lost > 0) co_return std::to_string(lost) + " chunks are lost";
  if (dead > 0) co_return std::to_string(dead) + " members are dead";
  if (complete < all) co_return std::to_string(all - complete) + " partitions lack voters";
  if (seen < all) co_return "not all partitions are counted";
  if (under + misplaced > 0)
    co_return std::to_string(under) + " chunks lack copies, " + std::to_string(misplaced) + " are misplaced";
  co_return std::string();
}

Task<void> inspector(Env& env, AdminState* admin) {
  FullClient end(env, admin->plan, admin->key);
  auto missing = co_await first_deviation(end);
  admin->problem = missing.ok() ? *missing : missing.error().to_string();
  co_await end.session.stop();
  admin->checked = true;
}

Task<void> create_directories(Env& env, AdminState* admin) {
  FullClient end(env, admin->plan, admin->key);
  Status made = co_await make_archives(end, *admin);
  admin->problem = made.ok() ? std::string() : made.error().to_string();
  co_await end.session.stop();
  admin->checked = true;
}

// Runs the task on a separate machine until it ends. Returns false if it reports a problem.
template <class Function>
bool run_task(World& world, Function function, AdminState& admin) {
  Machine* machine = world.find_machine("inspector");
  if (!machine) machine = &world.add_machine("inspector");
  // The end of the faults starts all stopped machines, including this one.
  machine->kill();
  admin.checked = false;
  machine->start(program(function, &admin));
  world.run_until([&admin] { return admin.checked; }, seconds(120));
  machine->kill();
  return admin.checked && admin.problem.empty();
}

// Switches off evicted nodes, and starts the nodes that administrators have requested.
void apply_requests(World& world, AdminState& admin) {
  for (const std::string& host : admin.evicted) {
    Machine* machine = world.find_machine(host);
    machine->keep_running(std::chrono::hours(10));
    machine->kill();
    admin.plan.contacts.erase(machine->number());
  }
  admin.evicted.clear();
  for (std::string& token : admin.tokens) {
    if (admin.plan.nodes == kNodesEver) break;
    add_node(world, admin.plan, std::move(token));
    admin.plan.contacts.insert(world.machines());
    ++admin.plan.nodes;
  }
  admin.tokens.clear();
}

// Do all nodes run, and are all replicas intact and where they should be?
bool is_intact(World& world, const AdminState& admin) {
  return std::ranges::all_of(admin.plan.contacts, [&world](std::size_t number) {
    if (!takes_part(world, number)) return false;
    Metrics& metrics = world.machine(number).process()->metrics();
    const double open = metrics.gauge("vortex_raft_groups_damaged", "").value() +
                        metrics.gauge("vortex_raft_groups_misplaced", "").value() +
                        metrics.gauge("vortex_raft_groups_leaderless", "").value();
    return open == 0;
  });
}

// In an intact cluster that was reduced to two nodes, a single replica is the majority.
bool has_three_replicas(World& world, const AdminState& admin) {
  double replicas = 0, groups = 0;
  for (const std::size_t number : admin.plan.contacts) {
    Metrics& metrics = world.machine(number).process()->metrics();
    replicas += metrics.gauge("vortex_raft_groups", "").value();
    groups += metrics.gauge("vortex_raft_groups_leading", "").value();
  }
  return replicas >= 3 * groups;
}

// The metadata may be on a different disk than the chunks, so each may be restored alone.
void restore_disk(World& world, AdminState& admin, Dice& dice) {
  auto chosen = admin.backups.begin();
  std::advance(chosen, static_cast<std::ptrdiff_t>(dice.below(admin.backups.size())));
  Machine& machine = world.machine(chosen->first);
  const Backup& old = chosen->second[dice.below(chosen->second.size())];
  const bool all = admin.restores_chunks && dice.one_in(2) && !admin.chunks_restored;
  admin.chunks_restored = admin.chunks_restored || all;
  auto is_restored = [all](const std::string& path) { return all || path.starts_with("data/meta/"); };
  machine.power_cut();
  Backup drive = machine.drive().back_up();
  std::erase_if(drive.files, [&](const auto& file) { return is_restored(file.first); });
  for (const auto& [path, file] : old.files)
    if (is_restored(path)) drive.files[path] = file;
  machine.drive().restore(drive);
  machine.start();
  ++admin.restored;
}

// Called every second. One disk at a time is restored, and only after all replicas have been intact: a majority must
// never lose what it has acknowledged. For that, administrators pause; they go on while the node returns.
void restore_sometimes(World& world, AdminState& admin, Dice& dice, int passed) {
  std::erase_if(admin.backups, [&admin](const auto& kept) { return !admin.plan.contacts.contains(kept.first); });
  for (const std::size_t number : admin.plan.contacts) {
    if (!dice.one_in(10) || !is_ready(world, number)) continue;
    std::deque<Backup>& kept = admin.backups[number];
    kept.push_back(world.machine(number).drive().back_up());
    if (kept.size() > kBackupsPerNode) kept.pop_front();
  }
  admin.waits = passed >= admin.next_restore && !admin.backups.empty();
  admin.intact_for = is_intact(world, admin) ? admin.intact_for + 1 : 0;
  if (!admin.waits || admin.intact_for <= kIntactFor || !has_three_replicas(world, admin)) return;
  restore_disk(world, admin, dice);
  admin.waits = false;
  admin.intact_for = 0;
  admin.next_restore = passed + static_cast<int>(dice.between(kRestoreEvery / 2, 2 * kRestoreEvery));
}

bool cluster_recovers(Run& run, AdminState& admin) {
  World& world = run.world();
  const Duration began = world.now();
  while (!run_task(world, inspector, admin) && world.now() - began < kRecoveryTimeout &&
         world.failure() == FailureKind::none)
    world.run_for(seconds(2));
  run.measure("seconds until it has recovered", static_cast<std::uint64_t>(to_seconds(world.now() - began)));
  return run.expect(admin.problem.empty(), FailureKind::safety, "the cluster did not recover: " + admin.problem);
}

void read_archive(Run& run, const AdminState& admin, Archive& archive) {
  std::optional<std::string> unreadable;
  Machine& reader = run.world().add_machine();
  reader.start(program(fetch_archive, &run.world(), admin.plan, admin.key, &archive, &unreadable));
  run.world().run_until([&unreadable] { return unreadable.has_value(); }, seconds(600));
  reader.kill();
  run.expect(unreadable && unreadable->empty(), FailureKind::safety,
             unreadable ? *unreadable : "reading everything took too long");
}

void measure_administration(Run& run, const AdminState& admin, const Archive& archive) {
  run.measure("stored", archive.stored);
  run.measure("fetched", archive.fetched);
  run.measure("failed", archive.stores_failed + archive.fetches_failed);
  run.measure("drained", admin.drained);
  run.measure("undrained", admin.undrained);
  run.measure("evicted", admin.evictions);
  run.measure("refused", admin.refused);
  run.measure("policies", admin.policies);
  run.measure("nodes", admin.plan.nodes);
  run.measure("disks restored", admin.restored);
}

void administrators(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.2;
  World& world = run.make_world(options);
  Dice dice = world.dice("administrators");
  AdminState admin;
  admin.plan.nodes = dice.between(5, 8);
  admin.restores_chunks = dice.one_in(2);
  admin.plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  admin.key = start_cluster(world, admin.plan);
  if (world.failure() != FailureKind::none) return;
  FaultInjectorOptions fault_options;
  for (std::size_t number = 1; number <= admin.plan.nodes; ++number) {
    admin.plan.contacts.insert(number);
    fault_options.machines.push_back(world.machine(number).name());
  }
  Archive archive;
  archive.directories = {"/a", "/b", "/c", "/d"};
  admin.directories = archive.directories;
  KilledAtEnd killed(world);
  world.run_for(seconds(5));
  if (!run.expect(run_task(world, create_directories, admin), FailureKind::liveness, admin.problem)) return;
  Machine& client = world.add_machine();
  client.start(program(archive_client, &world, admin.plan, admin.key, &archive));
  std::vector<Machine*> admin_machines;
  for (std::size_t i = 0; i < kAdministrators; ++i) {
    admin_machines.push_back(&world.add_machine());
    admin_machines.back()->start(program(random_administrator, &admin));
  }
  run.inject_faults(fault_options);
  for (int passed = 0; passed < kSeconds && world.failure() == FailureKind::none; ++passed) {
    world.run_for(seconds(1));
    apply_requests(world, admin);
    restore_sometimes(world, admin, dice, passed);
  }
  run.stop_faults();
  client.kill();
  for (Machine* administrator : admin_machines) administrator->kill();
  apply_requests(world, admin);
  measure_administration(run, admin, archive);
  run.expect(admin.unexplained.empty(), FailureKind::safety, "a refusal without a reason: " + admin.unexplained);
  if (cluster_recovers(run, admin)) read_archive(run, admin, archive);
}

const Registration administrators_registration(
    "administrators", "nodes are drained and evicted, join, and get old disks at random: no file is lost",
    administrators);

}  // namespace

}  // namespace vnetfs::sim
