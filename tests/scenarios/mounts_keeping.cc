// Three mounts keep directories under read leases while they change them, with kernels that use what they were told as
// long as they may. Mounts are suspended and disconnected, nodes die, and clocks run at different rates. No program
// sees an older state than the last one that was acknowledged before it asked, whether it names a file or has it open.
#include <array>

#include "base/join_or_cancel.h"
#include "node/client/mount/mount.h"
#include "tests/scenarios/access_keys.h"
#include "tests/scenarios/join_and_drain.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/fabric.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kKeepers = 3, kShared = 6;

// The changes of one thing, by number.
struct Changes {
  std::uint64_t begun = 0, done = 0;
};

// A directory that one mount changes: a file whose time of modification counts the changes, and a name that exists
// after each odd change. After a failure, whose effect may come later, both get another name.
struct SharedDirectory {
  std::uint64_t generation = 0;
  bool ready = false;
  Changes file, name;
  std::string path() const { return std::to_string(generation); }
};

// Lives outside the world.
struct Sharing {
  std::array<SharedDirectory, kShared> directories;
  std::string stale;  // what a program saw
  std::uint64_t answers = 0, from_memory = 0, of_open_files = 0, changes = 0;
  std::string not_started;  // why a mount has failed
  std::size_t started = 0, ended = 0;
  bool stopping = false;
};

// The kernel of a machine: answers programs without asking the mount, as long as it may.
class CachingKernel final : public node::KernelCache {
 public:
  explicit CachingKernel(Env& env) : env_(env) {}
  void use(node::Mount& mount) { mount_ = &mount; }

  Task<void> drop_pages(node::MountedInode&) override { co_return; }
  Task<void> drop_attributes(node::MountedInode& inode) override {
    attributes_.erase(&inode);
    co_return;
  }
  Task<void> expire(std::vector<node::MountedInode*> inodes) override {
    for (node::MountedInode* inode : inodes) attributes_.erase(inode);
    co_return;
  }

  // It asks for a name each time. `not_found` if there is none.
  Task<Result<node::FileStatus>> stat(node::MountedInode& directory, std::string name) {
    CO_ASSIGN_OR_RETURN(node::Mount::Entry found, co_await mount_->look_up(directory, std::move(name)));
    remember(*found.inode, found.status);
    co_return found.status;
  }
  // The status of a file that a program has open.
  Task<Result<node::FileStatus>> stat(node::MountedInode& inode) {
    auto known = attributes_.find(&inode);
    if (known != attributes_.end() && env_.now() < known->second.leased_until) co_return known->second;
    auto asked = co_await mount_->status(inode);
    if (asked.ok()) remember(inode, *asked);
    co_return asked;
  }

 private:
  // What no lease covers may be outdated.
  void remember(node::MountedInode& inode, const node::FileStatus& status) {
    if (status.leased_until != Instant()) attributes_[&inode] = status;
  }

  Env& env_;
  node::Mount* mount_ = nullptr;
  std::map<node::MountedInode*, node::FileStatus> attributes_;
};

struct Keeper {
  Keeper(Env& env, const ClusterPlan& plan, const node::AccessKeyText& key)
      : client(env, plan, key),
        kernel(env),
        session(env, client.session, client.files, node::ClientDescription()),
        mount(env, client.files, client.names, session, client.holders, kernel, options()) {
    kernel.use(mount);
  }
  static node::MountOptions options() {
    node::MountOptions options;
    options.timeout = seconds(5);
    return options;
  }
  Task<void> stop() {
    (void)(co_await mount.stop()).ok();
    co_await session.stop();
    co_await client.session.stop();
  }
  // The inode stays known until the end.
  Task<Result<node::MountedInode*>> directory(std::size_t number) {
    CO_ASSIGN_OR_RETURN(node::Mount::Entry found, co_await mount.look_up(mount.root(), std::to_string(number)));
    co_return found.inode;
  }

  FullClient client;
  CachingKernel kernel;
  node::ClientSession session;
  node::Mount mount;
};

Task<Status> prepare(node::Mount& mount, node::MountedInode& directory, SharedDirectory& shared) {
  if (shared.ready) co_return Status();
  ++shared.generation;
  shared.file = shared.name = Changes();
  std::string name = "file" + shared.path();
  auto made = co_await mount.make(directory, std::move(name), node::NewInode());
  if (!made.ok()) co_return made.error();
  shared.ready = true;
  co_return Status();
}

Task<Status> change_file(node::Mount& mount, node::MountedInode& directory, SharedDirectory& shared) {
  std::string name = "file" + shared.path();
  CO_ASSIGN_OR_RETURN(node::Mount::Entry file, co_await mount.look_up(directory, std::move(name)));
  node::AttributeChange change;
  change.modified = static_cast<node::FileTime>(++shared.file.begun);
  auto set = co_await mount.set(*file.inode, std::move(change), std::nullopt);
  if (!set.ok()) co_return set.error();
  shared.file.done = shared.file.begun;
  co_return Status();
}

Task<Status> change_name(node::Mount& mount, node::MountedInode& directory, SharedDirectory& shared) {
  std::string name = "name" + shared.path();
  const bool creates = ++shared.name.begun % 2 == 1;
  Status changed;
  if (creates) {
    auto made = co_await mount.make(directory, std::move(name), node::NewInode());
    if (!made.ok()) changed = made.error();
  } else {
    changed = co_await mount.remove(directory, std::move(name), node::RemoveWhat::file);
  }
  if (changed.ok()) shared.name.done = shared.name.begun;
  co_return changed;
}

Task<void> keep_changing(Env& env, Keeper& keeper, Sharing* sharing, std::size_t first) {
  for (std::size_t turn = 0; !sharing->stopping; ++turn) {
    const std::size_t number = first + kKeepers * (turn % (kShared / kKeepers));
    SharedDirectory& shared = sharing->directories[number];
    auto directory = co_await keeper.directory(number);
    Status changed = directory.ok() ? Status() : Status(directory.error());
    if (changed.ok()) changed = co_await prepare(keeper.mount, **directory, shared);
    if (changed.ok() && env.random().chance(0.5)) {
      changed = co_await change_file(keeper.mount, **directory, shared);
    } else if (changed.ok()) {
      changed = co_await change_name(keeper.mount, **directory, shared);
    }
    if (!changed.ok()) shared.ready = false;
    if (changed.ok()) ++sharing->changes;
    Status slept = co_await sleep_for(env, milliseconds(static_cast<std::int64_t>(env.random().below(3000))));
    if (!slept.ok()) co_return;
  }
}

// `before`: when the program asked.
void check_file(Sharing& sharing, std::size_t number, const SharedDirectory& before, const node::FileStatus& status) {
  if (before.file.done == 0) return;  // has the time when it was created
  const auto seen = static_cast<std::uint64_t>(status.modified);
  if (seen >= before.file.done && seen <= sharing.directories[number].file.begun) return;
  sharing.stale = "file" + before.path() + " in directory " + std::to_string(number) + ": saw change " +
                  std::to_string(seen) + " after " + std::to_string(before.file.done);
}

Task<void> look(Env& env, Keeper& keeper, Sharing* sharing, std::size_t number, bool file) {
  auto directory = co_await keeper.directory(number);
  const SharedDirectory before = sharing->directories[number];
  if (!directory.ok() || !before.ready) co_return;
  const Instant asked = env.now();
  std::string name = (file ? "file" : "name") + before.path();
  auto status = co_await keeper.kernel.stat(**directory, name);
  const SharedDirectory& after = sharing->directories[number];
  if (!status.ok() && !status.is(Code::not_found)) co_return;
  if (after.generation != before.generation || !after.ready) co_return;
  ++sharing->answers;
  sharing->from_memory += env.now() == asked;
  if (file && status.ok()) co_return check_file(*sharing, number, before, *status);
  const bool expected = file || before.name.done % 2 == 1;
  if (!file && after.name.begun != before.name.done) co_return;
  if (status.ok() == expected) co_return;
  sharing->stale = name + (expected ? " is missing" : " is still there") + " in directory " + std::to_string(number);
}

// A program has a file open for about a second. Without a lease, what it sees may be outdated.
Task<void> look_at_open(Env& env, Keeper& keeper, Sharing* sharing, std::size_t number) {
  constexpr int kLooks = 50;
  auto directory = co_await keeper.directory(number);
  const std::uint64_t generation = sharing->directories[number].generation;
  if (!directory.ok() || !sharing->directories[number].ready) co_return;
  std::string name = "file" + sharing->directories[number].path();
  auto found = co_await keeper.mount.look_up(**directory, std::move(name));
  if (!found.ok()) co_return;
  node::MountedInode& inode = *found->inode;
  auto file = co_await keeper.mount.files().open(inode, false);
  for (int i = 0; file.ok() && i < kLooks; ++i) {
    const SharedDirectory before = sharing->directories[number];
    if (before.generation != generation || !before.ready) co_return;
    const bool kept = keeper.mount.keeps(inode);
    auto status = co_await keeper.kernel.stat(inode);
    const SharedDirectory& after = sharing->directories[number];
    if (kept && status.ok() && after.generation == generation && after.ready) {
      ++sharing->of_open_files;
      check_file(*sharing, number, before, *status);
    }
    Status slept = co_await sleep_for(env, microseconds(static_cast<std::int64_t>(env.random().below(40'000))));
    if (!slept.ok()) co_return;
  }
}

Task<void> pin_open(Env& env, Keeper& keeper, Sharing* sharing) {
  while (!sharing->stopping && sharing->stale.empty()) {
    co_await look_at_open(env, keeper, sharing, env.random().below(kShared));
    Status slept = co_await sleep_for(env, milliseconds(10));
    if (!slept.ok()) co_return;
  }
}

Task<void> keep_looking(Env& env, Keeper& keeper, Sharing* sharing) {
  while (!sharing->stopping && sharing->stale.empty()) {
    const std::size_t number = env.random().below(kShared);
    co_await look(env, keeper, sharing, number, env.random().chance(0.5));
    Status slept = co_await sleep_for(env, microseconds(static_cast<std::int64_t>(env.random().below(20'000))));
    if (!slept.ok()) co_return;
  }
}

// Each mount has its own: after one of its clients has delayed a change, a key gets no directories for a while.
Task<Result<node::AccessKeyText>> own_key(Env& env, ClusterPlan plan, node::AccessKeyText root) {
  FullClient client(env, plan, root);
  const Status connected = co_await client.session.connect(seconds(60));
  Result<node::AccessKeyText> key = connected.ok() ? Error(Code::unreachable) : connected.error();
  if (connected.ok()) key = co_await make_key(client, "rw:/");
  co_await client.session.stop();
  co_return key;
}

Task<void> keep_and_change(Env& env, ClusterPlan plan, node::AccessKeyText root, Sharing* sharing, std::size_t number) {
  auto key = co_await own_key(env, plan, root);
  if (!key.ok()) {
    sharing->not_started = "creating a key: " + key.error().to_string();
    co_return;
  }
  Keeper keeper(env, plan, *key);
  Status usable = co_await keeper.client.session.connect(seconds(60));
  if (usable.ok()) usable = co_await keeper.mount.start();
  for (std::size_t i = number; usable.ok() && i < kShared; i += kKeepers) {
    node::NewInode made;
    made.type = node::FileType::directory;
    auto created = co_await keeper.mount.make(keeper.mount.root(), std::to_string(i), made);
    if (!created.ok()) usable = created.error();
  }
  if (usable.ok()) {
    ++sharing->started;
    TaskGroup tasks(env.loop());
    tasks.spawn(keep_changing(env, keeper, sharing, number));
    for (int i = 0; i < 3; ++i) tasks.spawn(keep_looking(env, keeper, sharing));
    tasks.spawn(pin_open(env, keeper, sharing));
    co_await join_or_cancel(tasks);
  } else {
    sharing->not_started = usable.error().to_string();
  }
  co_await keeper.stop();
  ++sharing->ended;
}

// Suspends or disconnects one of the mounts for a while, again and again.
void disturb(World& world, const std::shared_ptr<Dice>& dice, const Sharing* sharing) {
  if (sharing->stopping) return;
  Machine& machine = *world.find_machine("keeper" + std::to_string(dice->below(kKeepers)));
  const Duration lasts = dice->between(milliseconds(100), seconds(5));
  if (dice->one_in(2)) {
    machine.pause();
    world.after(lasts, [&machine] { machine.resume(); });
  } else {
    Machine& node = world.machine(1 + dice->below(3));
    world.network().partition({&machine}, {&node});
    world.after(lasts, [&world, &machine, &node] {
      world.network().heal(machine, node);
      world.network().heal(node, machine);
    });
  }
  world.after(lasts + dice->between(milliseconds(100), seconds(4)),
              [&world, dice, sharing] { disturb(world, dice, sharing); });
}

void mounts_keeping(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.3;
  World& world = run.make_world(options);
  Sharing sharing;
  KilledAtEnd killed(world);
  ClusterPlan plan;
  if (world.dice("split directories").one_in(2)) plan.part_entries = 1;
  node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  for (std::size_t number = 0; number < kKeepers; ++number)
    world.add_machine("keeper" + std::to_string(number)).start(program(keep_and_change, plan, key, &sharing, number));
  world.run_for(seconds(5));
  world.run_until([&sharing] { return sharing.started == kKeepers; }, seconds(60));
  if (!run.expect(sharing.started == kKeepers, FailureKind::liveness, "a mount does not start: " + sharing.not_started))
    return;
  JoinAndDrain membership(run, plan, key);
  membership.begin();
  FaultInjectorOptions faults;
  faults.machines = {"m1", "m2", "m3"};
  faults.pause_min = seconds(1);
  faults.pause_max = seconds(8);
  run.inject_faults(faults);
  disturb(world, std::make_shared<Dice>(world.dice("disturbances")), &sharing);
  world.run_until([&sharing] { return !sharing.stale.empty(); }, seconds(60));
  run.expect(sharing.stale.empty(), FailureKind::safety, sharing.stale);
  run.stop_faults();
  world.run_for(seconds(10));
  sharing.stopping = true;
  world.run_until([&sharing] { return sharing.ended == kKeepers; }, seconds(300));
  run.expect(sharing.stale.empty(), FailureKind::safety, sharing.stale);
  if (!run.expect(sharing.ended == kKeepers, FailureKind::liveness, "a mount does not end")) return;
  membership.measure();
  run.measure("answers", sharing.answers);
  run.measure("answers from memory", sharing.from_memory);
  run.measure("answers about open files", sharing.of_open_files);
  run.measure("changes", sharing.changes);
  run.expect(sharing.from_memory >= 100, FailureKind::liveness, "the mounts keep no directories");
}

const Registration mounts_keeping_registration("mounts-keeping", "mounts that keep directories see no old state",
                                               mounts_keeping);

}  // namespace

}  // namespace vnetfs::sim
