// Clients remove small trees and restore them at about the time when they expire, while another one empties the trash
// and nodes fail. Whatever is restored has its content, also after the garbage collector has had its turn. What a
// policy keeps for long can be restored after all faults. In the end nothing is left.
#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "node/client/remote/remote_trash.h"
#include "tests/scenarios/deep_check.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/dice.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kTrashTimeout = seconds(8), kShortTrash = seconds(3), kShortGrace = seconds(1);
const std::vector<std::string> kTrashedNames = {"/small", "/large", "/in/linked", "/in/second"};

// Lives outside the world.
struct Dump {
  ClusterPlan plan;
  node::AccessKeyText key;
  std::uint64_t trees = 0, restored = 0, missed = 0, read = 0, purged = 0;
  std::vector<std::uint64_t> kept;  // trees that were removed below /long
  std::size_t working = 0;
  bool ending = false;
  std::optional<Status> outcome;  // of the last errand
};

struct TrashClient : FullClient {
  TrashClient(Env& environment, const Dump& dump)
      : FullClient(environment, dump.plan, dump.key), trash(environment, files, names, kTrashTimeout) {}
  node::RemoteTrash trash;
};

ByteVector trashed_content(std::uint64_t tree, const std::string& name) {
  const bool linked = name.starts_with("/in/");
  Dice dice(tree * 2 + (linked ? 1 : 0));
  ByteVector content(name == "/small" || (linked && tree % 2 == 0) ? 300 : 20'000);
  dice.fill(content);
  return content;
}

Task<Status> plant_tree(TrashClient& client, std::string path, std::uint64_t tree) {
  auto made = co_await client.names.make_directory(path + "/in", true, node::Attributes(), kTrashTimeout);
  for (const std::string& name : kTrashedNames) {
    if (!made.ok()) break;
    if (name == "/in/second") {
      made = co_await client.names.link(path + "/in/linked", path + name, kTrashTimeout);
      continue;
    }
    const ByteVector content = trashed_content(tree, name);
    node::MemorySource source(content);
    node::StoreOptions options;
    options.change = client.names.change(kTrashTimeout);
    options.record_timeout = kTrashTimeout;
    made = co_await client.storer.store(path + name, source, options);
  }
  if (!made.ok()) co_return made.error();
  co_return Status();
}

// Returns how many files of the tree exist. Each of them must have its content.
Task<Result<std::size_t>> read_tree(TrashClient& client, World* world, std::string path, std::uint64_t tree) {
  std::size_t found = 0;
  for (const std::string& name : kTrashedNames) {
    auto inode = co_await client.names.stat(path + name, false, kTrashTimeout);
    if (inode.is(Code::not_found)) continue;
    if (!inode.ok()) co_return inode.error();
    node::MemorySink sink;
    node::FetchOptions options;
    options.record_timeout = kTrashTimeout;
    auto fetched = co_await client.fetcher.fetch(path + name, sink, options);
    const bool gone = fetched.is(Code::not_found) || fetched.is(Code::damaged);
    if (!fetched.ok() && !gone) co_return fetched.error();
    if (gone || sink.take() != trashed_content(tree, name))
      world->violation(FailureKind::safety, path + name + " was restored without its content");
    ++found;
  }
  co_return found;
}

Task<void> restore_elsewhere(TrashClient& client, std::string path) {
  const node::TrashFilter all;
  (void)(co_await client.trash.restore(path, all, path + "-other")).ok();
}

Task<Status> remove_and_restore(TrashClient& client, World* world, Dump* dump) {
  Env& env = client.env;
  const std::uint64_t tree = ++dump->trees;
  const bool lasting = env.random().chance(0.2);
  const std::string path = (lasting ? "/long/" : "/short/") + std::to_string(tree);
  CO_RETURN_IF_ERROR(co_await plant_tree(client, path, tree));
  auto removed = co_await client.names.remove_tree(path, kTrashTimeout);
  if (!removed.ok()) co_return removed.error();
  if (lasting) dump->kept.push_back(tree);
  if (lasting) co_return Status();
  CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(env.random().below(7000))));
  TaskGroup rival(env.loop());
  if (env.random().chance(0.3)) rival.spawn(restore_elsewhere(client, path));
  const node::TrashFilter all;
  auto restored = co_await client.trash.restore(path, all, std::string());
  co_await rival.join();
  if (restored.ok()) (restored->restored > 0 ? dump->restored : dump->missed) += 1;
  CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(env.random().below(3000))));
  CO_ASSIGN_OR_RETURN(std::size_t found, co_await read_tree(client, world, path, tree));
  dump->read += found;
  co_return Status();
}

Task<void> use_trash(Env& env, World* world, Dump* dump) {
  TrashClient client(env, *dump);
  Status status = co_await client.session.connect(seconds(30));
  while (!dump->ending && !status.is(Code::cancelled)) {
    status = co_await remove_and_restore(client, world, dump);
    if (!status.is(Code::cancelled)) status = co_await sleep_for(env, milliseconds(100));
  }
  co_await client.session.stop();
  --dump->working;
}

// Empties the trash of the latest trees, whose restoration may be in progress.
Task<void> empty_trash(Env& env, Dump* dump) {
  TrashClient client(env, *dump);
  Status status = co_await client.session.connect(seconds(30));
  while (!dump->ending && !status.is(Code::cancelled)) {
    auto purged = co_await client.trash.empty("/short/" + std::to_string(dump->trees - env.random().below(8)));
    if (purged.ok()) dump->purged += *purged;
    status = co_await sleep_for(env, milliseconds(env.random().below(3000)));
  }
  co_await client.session.stop();
  --dump->working;
}

Task<Status> prepare_dump(TrashClient& client, World*, Dump*) {
  for (const char* place : {"/short", "/long"}) {
    CO_ASSIGN_OR_RETURN(node::Inode made,
                        co_await client.names.make_directory(place, true, node::Attributes(), kTrashTimeout));
    node::AttributeChange change;
    change.settings = node::SettingsChange::of({.inline_max = 1 * kKiB});
    CO_ASSIGN_OR_RETURN(made, co_await client.names.set(place, true, change, kTrashTimeout));
  }
  node::DirectorySettings policy;
  policy.trash_s = 300 * 24 * 3600;  // longer than wall clocks jump
  auto set = co_await client.names.change_settings("/long", node::SettingsChange::of(policy), seconds(30));
  if (!set.ok()) co_return set.error();
  co_return Status();
}

// Restores what was kept for long, reads everything once more, and removes it.
Task<Status> clear_dump(TrashClient& client, World* world, Dump* dump) {
  const node::TrashFilter all;
  auto restored = co_await client.trash.restore("/long", all, std::string());
  if (!restored.ok()) co_return restored.error();
  CO_RETURN_IF_ERROR(co_await sleep_for(client.env, seconds(15)));
  for (std::uint64_t tree : dump->kept) {
    CO_ASSIGN_OR_RETURN(std::size_t found, co_await read_tree(client, world, "/long/" + std::to_string(tree), tree));
    if (found != kTrashedNames.size()) world->violation(FailureKind::safety, "the trash has lost a file early");
  }
  for (std::uint64_t tree = 1; tree <= dump->trees; ++tree) {
    for (const char* suffix : {"", "-other"}) {
      auto found = co_await read_tree(client, world, "/short/" + std::to_string(tree) + suffix, tree);
      if (!found.ok()) co_return found.error();
    }
  }
  CO_ASSIGN_OR_RETURN(node::ConsistencyReport report, co_await deep_check(client.env, dump->plan, dump->key));
  if (!report.sound()) world->violation(FailureKind::safety, "the deep check reports: " + report.findings.front());
  for (const char* place : {"/short", "/long"}) {
    auto removed = co_await client.names.remove_tree(place, seconds(30));
    if (!removed.ok()) co_return removed.error();
  }
  auto purged = co_await client.trash.empty("/long");
  if (!purged.ok()) co_return purged.error();
  co_return Status();
}

using DumpErrand = Task<Status> (*)(TrashClient&, World*, Dump*);
Task<void> at_dump(Env& env, DumpErrand errand, World* world, Dump* dump) {
  TrashClient client(env, *dump);
  Status status = co_await client.session.connect(seconds(30));
  if (status.ok()) status = co_await errand(client, world, dump);
  co_await client.session.stop();
  dump->outcome = std::move(status);
}

bool run_at_dump(Run& run, DumpErrand errand, Dump& dump) {
  World& world = run.world();
  dump.outcome.reset();
  world.add_machine().start(program(at_dump, errand, &world, &dump));
  world.run_until([&dump] { return dump.outcome.has_value(); }, seconds(600));
  if (world.failure() != FailureKind::none) return false;
  const Status done = dump.outcome.value_or(Code::timed_out);
  return run.expect(done.ok(), FailureKind::liveness, done.ok() ? "" : done.error().to_string());
}

bool start_dump(Run& run, Dump& dump) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.2;
  World& world = run.make_world(options);
  dump.plan.nodes = world.dice("trash").between(3, 4);
  dump.plan.partitions = 4;
  dump.plan.reclaim_grace = kShortGrace;
  dump.plan.trash = kShortTrash;
  dump.key = start_cluster(world, dump.plan);
  if (world.failure() == FailureKind::none) world.run_for(seconds(5));
  return world.failure() == FailureKind::none;
}

FaultInjectorOptions dump_faults(World& world, const Dump& dump) {
  FaultInjectorOptions faults;
  for (std::size_t number = 1; number <= dump.plan.nodes; ++number)
    faults.machines.push_back(world.machine(number).name());
  faults.disk_full = 0;  // would empty the trash
  return faults;
}

void trash(Run& run) {
  Dump dump;
  if (!start_dump(run, dump)) return;
  World& world = run.world();
  KilledAtEnd killed(world);
  if (!run_at_dump(run, prepare_dump, dump)) return;
  for (; dump.working < 6; ++dump.working) world.add_machine().start(program(use_trash, &world, &dump));
  ++dump.working;
  world.add_machine().start(program(empty_trash, &dump));
  run.inject_faults(dump_faults(world, dump));
  world.run_for(seconds(30));
  run.stop_faults();
  world.run_until([&dump] { return dump.read > 0; }, seconds(120));
  dump.ending = true;
  const bool ended = world.run_until([&dump] { return dump.working == 0; }, seconds(200));
  run.measure("trees", dump.trees);
  run.measure("restored", dump.restored);
  run.measure("too late", dump.missed);
  run.measure("purged by a client", dump.purged);
  if (!run.expect(ended && dump.read > 0, FailureKind::liveness, "nothing could be restored")) return;
  if (!run_at_dump(run, clear_dump, dump)) return;
  std::string left;
  for (int looks = 0; looks < 20 && world.failure() == FailureKind::none; ++looks) {
    world.run_for(seconds(20));
    auto report = world.run(world.add_machine(), deep_check, dump.plan, dump.key);
    if (!run.expect(report.ok(), FailureKind::liveness, report.ok() ? "" : report.error().to_string())) return;
    if (report->sound() && report->trash + report->files + report->chunks + report->references == 0) return;
    left = std::to_string(report->trash) + " names in the trash and " + std::to_string(report->chunks) +
           " chunks are left; " + (report->sound() ? "no defects" : report->findings.front());
  }
  run.expect(false, FailureKind::liveness, left);
}

const Registration trash_registration("trash", "what is restored from the trash has its content", trash);

// --- wrong clocks that no majority can correct ---

Task<Status> remove_lasting_tree(TrashClient& client, World*, Dump* dump) {
  dump->kept.push_back(++dump->trees);
  const std::string path = "/long/" + std::to_string(dump->trees);
  CO_RETURN_IF_ERROR(co_await plant_tree(client, path, dump->trees));
  CO_RETURN_IF_ERROR(co_await client.names.remove_tree(path, kTrashTimeout));
  co_return Status();
}

// The clock of the client is right.
Task<Status> check_new_date(TrashClient& client, World* world, Dump* dump) {
  const std::string path = "/" + std::to_string(++dump->trees);
  const node::Attributes attributes;
  CO_RETURN_IF_ERROR(co_await client.names.make_directory(path, true, attributes, kTrashTimeout));
  CO_ASSIGN_OR_RETURN(const auto made, co_await client.names.list("/", std::string(), 100, kTrashTimeout));
  for (const auto& entry : made.entries)
    if (std::chrono::abs(WallTime(Duration(entry.inode.attributes.born)) - client.env.clock().wall_now()) >
        std::chrono::hours(24))
      world->violation(FailureKind::safety, "/" + entry.name + " has a wrong date");
  co_return Status();
}

void leaping_clock(Run& run) {
  World& world = run.make_world(WorldOptions());
  Dump dump;
  dump.plan.nodes = 1;
  dump.plan.partitions = 4;
  dump.plan.encrypted = encrypts_nodes(world);
  dump.key = start_cluster(world, dump.plan);
  KilledAtEnd killed(world);
  if (world.failure() != FailureKind::none || !run_at_dump(run, prepare_dump, dump)) return;
  if (run.seed() % 2 == 0) {
    const Duration lost = std::chrono::hours(24 * 1000);
    world.run_for(seconds(5));
    world.machine(1).jump_wall_clock(-lost);
    cut_power_and_restart(world, dump.plan);
    if (!run_at_dump(run, check_new_date, dump)) return;
    world.machine(1).jump_wall_clock(lost);
  }
  Dice dice = world.dice("leaps");
  for (int round = 0; round < 3; ++round) {
    if (!run_at_dump(run, remove_lasting_tree, dump)) return;
    const Duration leap = std::chrono::hours(24) * static_cast<int>(2 + dice.below(1000));
    world.machine(1).jump_wall_clock(leap);
    if (dice.below(2) == 0) world.run_for(seconds(10));
    for (auto starts = 1 + dice.below(2); starts > 0; --starts) {
      cut_power_and_restart(world, dump.plan);
      world.run_for(seconds(90));
    }
    if (dice.below(2) == 0) world.machine(1).jump_wall_clock(-leap);
  }
  (void)run_at_dump(run, clear_dump, dump);
}

const Registration leaping_clock_registration("leaping-clock", "a single server with a wrong date keeps its trash",
                                              leaping_clock);

// A machine starts with an old date while so many are down that every majority includes it. The date is before
// the last one that the node has seen, or that very one after a long outage; the other machine keeps running or not.
void reset_clock(Run& run) {
  World& world = run.make_world(WorldOptions());
  Dump dump;
  dump.plan.nodes = 3;
  dump.plan.partitions = 4;
  dump.plan.encrypted = encrypts_nodes(world);
  dump.key = start_cluster(world, dump.plan);
  KilledAtEnd killed(world);
  world.run_for(seconds(20));
  if (world.failure() != FailureKind::none || !run_at_dump(run, prepare_dump, dump)) return;
  Machine &wrong = world.machine(1 + run.seed() % 3), &absent = world.machine(1 + (run.seed() + 1) % 3);
  Machine& right = world.machine(1 + (run.seed() + 2) % 3);
  const Duration error = std::chrono::hours(24 * 1000);
  wrong.power_cut();
  if (run.seed() % 2 == 0) {
    wrong.jump_wall_clock(-error);
  } else {
    right.jump_wall_clock(error);
    absent.jump_wall_clock(error);
    world.run_for(seconds(20));
  }
  absent.pause();
  const bool both_start = run.seed() % 4 >= 2;
  if (both_start) right.power_cut();
  wrong.start();
  world.run_for(seconds(static_cast<int>(world.dice("start").below(30))));
  if (both_start) right.start();
  world.run_until([&] { return is_ready(world, 1 + run.seed() % 3) && is_ready(world, 1 + (run.seed() + 2) % 3); },
                  seconds(60));
  for (int tree = 0; tree < 6; ++tree)
    if (!run_at_dump(run, remove_lasting_tree, dump)) return;
  absent.resume();
  cut_power_and_restart(world, dump.plan);
  world.run_for(seconds(90));
  (void)run_at_dump(run, clear_dump, dump);
}

const Registration reset_clock_registration("reset-clock", "a node that starts with an old date shortens no retention",
                                            reset_clock);

// --- snapshots on a schedule ---

constexpr std::uint32_t kScheduledEvery = 10, kScheduledKept = 3;
// It begins like the names of the schedule, and is listed after them.
constexpr const char* kManualSnapshot = "auto-10s-manual";

Task<Status> schedule_snapshots(TrashClient& client, World*, Dump*) {
  node::DirectorySettings policy;
  policy.snapshots.emplace_back().every_s = kScheduledEvery;
  policy.snapshots.back().kept = kScheduledKept;
  auto manual = co_await client.names.create_snapshot("/", kManualSnapshot, seconds(30));
  if (!manual.ok()) co_return manual.error();
  auto set = co_await client.names.change_settings("/", node::SettingsChange::of(policy), seconds(30));
  if (!set.ok()) co_return set.error();
  co_return Status();
}

// `dump->trees` counts the snapshots that were seen, and `dump->read` those that exist.
Task<void> watch_schedule(Env& env, World* world, Dump* dump) {
  TrashClient client(env, *dump);
  std::map<std::string, node::FileTime> seen;
  Status status = co_await client.session.connect(seconds(30));
  while (!status.is(Code::cancelled)) {
    auto listing = co_await client.names.list("/.snapshots", std::string(), 100, kTrashTimeout);
    if (listing.ok()) {
      if (listing->entries.empty() || listing->entries.back().name != kManualSnapshot) {
        world->violation(FailureKind::safety, "the schedule has deleted a snapshot that was taken by hand");
        break;
      }
      listing->entries.pop_back();
      for (const auto& entry : listing->entries)
        if (seen.emplace(entry.name, entry.inode.attributes.modified).first->second != entry.inode.attributes.modified)
          world->violation(FailureKind::safety, "snapshot " + entry.name + " was taken twice");
      if (listing->entries.size() < std::min<std::uint64_t>(dump->read, kScheduledKept))
        world->violation(FailureKind::safety, "too many snapshots were deleted");
      dump->trees = seen.size();
      dump->read = listing->entries.size();
    }
    status = co_await sleep_for(env, milliseconds(500));
  }
  co_await client.session.stop();
}

void scheduled_snapshots(Run& run) {
  Dump dump;
  if (!start_dump(run, dump)) return;
  World& world = run.world();
  KilledAtEnd killed(world);
  if (!run_at_dump(run, schedule_snapshots, dump)) return;
  world.add_machine().start(program(watch_schedule, &world, &dump));
  FaultInjectorOptions faults = dump_faults(world, dump);
  faults.wall_jump = 0;  // a clock that goes back repeats intervals whose snapshots are deleted
  run.inject_faults(faults);
  world.run_for(seconds(50));
  run.stop_faults();
  const std::uint64_t before = dump.trees;
  auto goes_on = [&] { return dump.trees >= before + kScheduledKept + 1 && dump.read == kScheduledKept; };
  run.expect(world.run_until(goes_on, seconds(300)), FailureKind::liveness,
             "the schedule does not go on: " + std::to_string(dump.read) + " snapshots exist");
  run.measure("snapshots", dump.trees);
}

const Registration scheduled_snapshots_registration("scheduled-snapshots",
                                                    "a schedule takes each snapshot once, and keeps the latest",
                                                    scheduled_snapshots);

// --- many directories with schedules ---

constexpr std::size_t kSharingDirectories = 40;

// The directories keep different numbers, so some release an epoch that others still need.
std::uint32_t kept_by(std::size_t directory) { return static_cast<std::uint32_t>(1 + directory % 4); }
std::string sharing_path(std::size_t directory) { return "/" + std::to_string(directory); }

Task<Status> schedule_many(TrashClient& client, World*, Dump*) {
  const node::Attributes attributes;
  // From before the directories, so its epoch is not fit for them.
  CO_RETURN_IF_ERROR(co_await client.names.create_snapshot("/", kManualSnapshot, seconds(30)));
  for (std::size_t directory = 0; directory < kSharingDirectories; ++directory) {
    const std::string path = sharing_path(directory);
    CO_RETURN_IF_ERROR(co_await client.names.make_directory(path + "/before", true, attributes, kTrashTimeout));
    node::DirectorySettings policy;
    policy.snapshots.emplace_back().every_s = kScheduledEvery;
    policy.snapshots.back().kept = kept_by(directory);
    CO_RETURN_IF_ERROR(co_await client.names.change_settings(path, node::SettingsChange::of(policy), seconds(30)));
  }
  co_return Status();
}

// Every snapshot that is listed must be readable. Adds the times at which they were taken.
Task<Result<std::size_t>> read_snapshots(TrashClient& client, World* world, std::string list,
                                         std::set<node::FileTime>* times) {
  CO_ASSIGN_OR_RETURN(const auto listing, co_await client.names.list(list, std::string(), 100, kTrashTimeout));
  for (const auto& entry : listing.entries) {
    times->insert(entry.inode.attributes.modified);
    auto read = co_await client.names.stat(list + "/" + entry.name + "/before", false, kTrashTimeout);
    if (!read.is(Code::expired) && !read.is(Code::not_found)) continue;
    CO_ASSIGN_OR_RETURN(const auto again, co_await client.names.list(list, std::string(), 100, kTrashTimeout));
    for (const auto& still : again.entries)
      if (still.name == entry.name)
        world->violation(FailureKind::safety, list + "/" + entry.name + " cannot be read: " + read.error().to_string());
  }
  co_return listing.entries.size();
}

// `dump->read` counts the directories that have all their snapshots, and `dump->trees` the points in time.
Task<void> watch_many(Env& env, World* world, Dump* dump) {
  TrashClient client(env, *dump);
  Status status = co_await client.session.connect(seconds(30));
  while (!status.is(Code::cancelled)) {
    std::set<node::FileTime> times;
    std::uint64_t complete = 0;
    for (std::size_t directory = 0; directory < kSharingDirectories; ++directory) {
      auto found = co_await read_snapshots(client, world, sharing_path(directory) + "/.snapshots", &times);
      complete += found.ok() && *found == kept_by(directory);
    }
    dump->read = complete;
    dump->trees = times.size();
    status = co_await sleep_for(env, seconds(3));
  }
  co_await client.session.stop();
}

void shared_snapshots(Run& run) {
  Dump dump;
  if (!start_dump(run, dump)) return;
  World& world = run.world();
  KilledAtEnd killed(world);
  if (!run_at_dump(run, schedule_many, dump)) return;
  world.add_machine().start(program(watch_many, &world, &dump));
  FaultInjectorOptions faults = dump_faults(world, dump);
  faults.wall_jump = 0;
  run.inject_faults(faults);
  world.run_for(seconds(30));
  run.stop_faults();
  // Clocks that differ make a leader take an epoch of its own, but no directory does.
  auto shared = [&] { return dump.read == kSharingDirectories && dump.trees <= kept_by(3) * dump.plan.nodes; };
  const bool reached = world.run_until(shared, seconds(400));
  run.expect(
      reached, FailureKind::liveness,
      std::to_string(dump.read) + " directories have their snapshots, of " + std::to_string(dump.trees) + " times");
  run.measure("epochs", dump.trees);
}

const Registration shared_snapshots_registration("shared-snapshots",
                                                 "the scheduled snapshots of many directories share their epochs",
                                                 shared_snapshots);

// --- a schedule on full disks ---

constexpr std::size_t kCrowdingFiles = 24, kCrowdingBytes = 900;

Task<Status> store_crowding(TrashClient& client, std::size_t number, std::uint8_t byte) {
  const ByteVector content(kCrowdingBytes, byte);
  const node::Attributes attributes;
  const std::string path = "/" + std::to_string(number);
  while (true) {
    auto stored = co_await client.files.store_small(path, content, attributes, client.names.change(kTrashTimeout));
    if (!stored.is(Code::too_large)) co_return stored.ok() ? Status() : Status(stored.error());
    // The partition does not have enough replicas for small files yet.
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, seconds(1)));
  }
}

// The files are removed, so that only the snapshots have them.
Task<Status> crowd_snapshots(TrashClient& client, World* world, Dump* dump) {
  Env& env = client.env;
  for (std::size_t i = 0; i < kCrowdingFiles; ++i) CO_RETURN_IF_ERROR(co_await store_crowding(client, i, 1));
  node::DirectorySettings policy;
  policy.trash_s = 0;
  policy.snapshots.emplace_back().every_s = kScheduledEvery;
  policy.snapshots.back().kept = kScheduledKept;
  CO_RETURN_IF_ERROR(co_await client.names.change_settings("/", node::SettingsChange::of(policy), seconds(30)));
  for (bool taken = false; !taken;) {
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(200)));
    CO_ASSIGN_OR_RETURN(const auto listing, co_await client.names.list("/.snapshots", std::string(), 1, kTrashTimeout));
    taken = !listing.entries.empty();
  }
  const Instant first = env.now();
  for (std::size_t i = 0; i < kCrowdingFiles; ++i)
    CO_RETURN_IF_ERROR(co_await client.names.remove("/" + std::to_string(i), node::RemoveWhat::file, kTrashTimeout));
  for (std::size_t number = 1; number <= dump->plan.nodes; ++number) {
    Drive& drive = world->machine(number).drive();
    drive.set_capacity(drive.space().used + 4 * kMiB);
  }
  for (bool left = true; left;) {
    if (env.now() > first + seconds(180)) co_return Error(Code::failed, "the snapshots stay on full disks");
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
    CO_ASSIGN_OR_RETURN(const auto listing, co_await client.names.list("/.snapshots", std::string(), 1, kTrashTimeout));
    left = !listing.entries.empty();
  }
  // The first one is due after two to three intervals.
  if (env.now() < first + seconds(kScheduledEvery))
    world->violation(FailureKind::safety, "snapshots were deleted before their time");
  co_return Status();
}

void crowded_snapshots(Run& run) {
  Dump dump;
  if (!start_dump(run, dump)) return;
  KilledAtEnd killed(run.world());
  (void)run_at_dump(run, crowd_snapshots, dump);
}

const Registration crowded_snapshots_registration(
    "crowded-snapshots", "a schedule deletes its snapshots in time although the disks have no space for new ones",
    crowded_snapshots);

}  // namespace

}  // namespace vnetfs::sim
