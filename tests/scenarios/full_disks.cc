// All disks of a cluster fill up under load and faults, and all nodes restart on them. No acknowledged file may be
// lost, files can be deleted at any time, and after deletions the cluster accepts new files again without any command.
#include "base/hash.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/whole_archive.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kFillTimeout = seconds(10), kDeleteTimeout = seconds(60);
// Refusals in a row after which the cluster counts as full.
constexpr int kRefusalsMax = 8;

struct Filling {
  ClusterPlan plan;
  node::AccessKeyText key;
  Archive archive;
  std::size_t largest = 0;  // size of the largest files
  std::uint64_t stored = 0, refused = 0, deleted = 0;
  int refused_in_a_row = 0;
  std::string last_refusal;
  std::optional<std::string> first_error;
  bool full() const { return refused_in_a_row >= kRefusalsMax; }
};

Task<Status> store_next(Env& env, FullClient& client, Filling& filling) {
  const std::string name = "/f" + std::to_string(filling.archive.next_name++);
  ByteVector content(static_cast<std::size_t>(1 + env.random().below(filling.largest)));
  env.random().fill(content);
  node::MemorySource source(content);
  node::StoreOptions options;
  options.change = client.names.change(kFillTimeout);
  options.record_timeout = kFillTimeout;
  auto stored = co_await client.storer.store(name, source, options);
  if (!stored.ok()) co_return stored.error();
  Archived& kept = filling.archive.files[name];
  kept.content = sha256(content);
  kept.size = content.size();
  co_return Status();
}

// Stores files until it is cancelled.
Task<void> filler(Env& env, Filling* filling) {
  FullClient end(env, filling->plan, filling->key);
  Status done = co_await end.session.connect(seconds(30));
  while (!done.is(Code::cancelled)) {
    done = co_await store_next(env, end, *filling);
    filling->stored += done.ok() ? 1 : 0;
    filling->refused += done.is(Code::no_space) ? 1 : 0;
    if (done.ok()) filling->refused_in_a_row = 0;
    if (done.is(Code::no_space)) ++filling->refused_in_a_row;
    if (!done.ok()) filling->last_refusal = done.error().to_string();
    const Duration pause = done.ok() ? milliseconds(1) : milliseconds(300);
    if (!done.is(Code::cancelled)) done = co_await sleep_for(env, pause);
  }
  co_await end.session.stop();
}

Task<Status> remove_file(Env& env, FullClient& client, std::string name) {
  const Instant give_up = env.now() + kDeleteTimeout;
  Status removed;
  do {
    removed = co_await client.names.remove(name, node::RemoveWhat::file, kFillTimeout);
    // An earlier attempt may have succeeded.
    if (removed.ok() || removed.is(Code::not_found)) co_return Status();
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(200)));
  } while (env.now() < give_up);
  co_return removed;
}

// Deletes every other file.
Task<void> deleter(Env& env, Filling* filling) {
  FullClient end(env, filling->plan, filling->key);
  Status done = co_await end.session.connect(seconds(60));
  std::vector<std::string> names;
  for (const auto& [name, kept] : filling->archive.files)
    if (names.size() < (filling->archive.files.size() + 1) / 2) names.push_back(name);
  for (const std::string& name : names) {
    if (!done.ok()) break;
    filling->archive.files.erase(name);
    done = co_await remove_file(env, end, name);
    ++filling->deleted;
  }
  co_await end.session.stop();
  filling->first_error.emplace(done.ok() ? std::string() : done.error().to_string());
}

// Fills the cluster. Returns false if that takes too long.
bool fill(Run& run, Filling& filling, std::size_t largest, Duration limit) {
  World& world = run.world();
  filling.largest = largest;
  filling.refused_in_a_row = 0;
  Machine* client = world.find_machine("filler");
  if (!client) client = &world.add_machine("filler");
  client->kill();
  client->start(program(filler, &filling));
  const bool full = world.run_until([&filling] { return filling.full(); }, limit);
  client->kill();
  return full;
}

template <class Body, class... Arguments>
bool run_step(Run& run, Filling& filling, const std::string& what, Body function, Arguments... arguments) {
  filling.first_error.reset();
  Machine& machine = run.world().add_machine();
  machine.start(program(function, arguments...));
  run.world().run_until([&filling] { return filling.first_error.has_value(); }, seconds(900));
  machine.kill();
  return run.expect(filling.first_error && filling.first_error->empty(), FailureKind::safety,
                    what + ": " + filling.first_error.value_or("no end"));
}

bool read_all(Run& run, Filling& filling) {
  return run_step(run, filling, "reading everything", fetch_archive, &run.world(), filling.plan, filling.key,
                  &filling.archive, &filling.first_error);
}

void restart_all(World& world, const ClusterPlan& plan) {
  for (std::size_t number = 1; number <= plan.nodes; ++number) world.machine(number).power_cut();
  for (std::size_t number = 1; number <= plan.nodes; ++number)
    if (!world.machine(number).running()) world.machine(number).start();
  world.run_for(seconds(10));
}

void full_disks(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  Dice dice(run.seed(), "full-disks");
  options.drive.capacity = dice.between(80, 128) * kMiB;
  World& world = run.make_world(options);
  Filling filling;
  filling.plan.nodes = dice.between(3, 4);
  filling.plan.capacity = 0;
  // The trash must not delay anything.
  if (run.seed() % 2 == 1) filling.plan.trash = std::chrono::hours(24);
  filling.key = start_cluster(world, filling.plan);
  if (world.failure() != FailureKind::none) return;
  KilledAtEnd killed(world);
  world.run_for(seconds(5));
  FaultInjectorOptions faults;
  for (std::size_t number = 1; number <= filling.plan.nodes; ++number)
    faults.machines.push_back(world.machine(number).name());
  run.inject_faults(faults);
  (void)fill(run, filling, 2'000'000, seconds(40));
  run.stop_faults();
  world.run_for(seconds(5));
  // First no chunks fit any more, then no small files, which are metadata.
  if (!run.expect(fill(run, filling, 2'000'000, seconds(400)), FailureKind::liveness, "the disks do not fill up"))
    return;
  if (!run.expect(fill(run, filling, 60'000, seconds(400)), FailureKind::liveness, "metadata does not fill up")) return;
  restart_all(world, filling.plan);
  if (!read_all(run, filling)) return;
  if (!run_step(run, filling, "deleting files on full disks", deleter, &filling)) return;
  run.measure("stored", filling.stored);
  run.measure("refused", filling.refused);
  run.measure("deleted", filling.deleted);
  // The grace period for deleted data is an hour, but not on full disks.
  const std::uint64_t before = filling.stored;
  const Duration began = world.now();
  filling.largest = 2'000'000;
  Machine& client = world.add_machine();
  client.start(program(filler, &filling));
  auto accepts = [&] { return filling.stored >= before + 5; };
  run.expect(world.run_until(accepts, seconds(300)), FailureKind::liveness,
             "no new files fit after deletions: " + filling.last_refusal);
  client.kill();
  run.measure("seconds until files fit again", static_cast<std::uint64_t>(to_seconds(world.now() - began)));
  (void)read_all(run, filling);
}

const Registration full_disks_registration("full-disks", "disks fill up, files are deleted, and new ones fit again",
                                           full_disks);

}  // namespace

}  // namespace vnetfs::sim
