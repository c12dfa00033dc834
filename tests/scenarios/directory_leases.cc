// Programs on three mounts create, rename, remove, look up and list the same names in bursts, so that the mounts buffer
// files, whole directories and removals under write leases, while nodes and mounts suffer all faults. In between, they
// change names and files by requests that keep these leases.
//
// The operations on each directory must be linearizable, each within its call. Only those of a burst whose leases may
// have been revoked can happen later or never. The same holds for the removal of trees.
// A file that was closed must have its content for everyone who finds it.
#include "node/model/schema/departure.h"
#include "tests/scenarios/check_history.h"
#include "tests/scenarios/deep_check.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/name_history.h"
#include "tests/scenarios/silent_client.h"
#include "tests/scenarios/simulated_mount.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kBurstMounts = 3, kBurstDirectories = 24, kBurstNames = 5;
// The rest of a history is left for operations that have been decided on, and for the last listing.
constexpr std::size_t kBurstHistoryFull = 28;
// No lease is revoked so soon after its recall, unless its session ends.
constexpr Duration kBurstMax = seconds(10);

struct BurstDirectory {
  std::deque<NameOperation> operations;
  std::optional<Duration> made;  // when mkdir() has returned
  Duration missed{0};            // when the last look-up began that did not find it
};

// Lives outside the world.
struct Bursts {
  explicit Bursts(World& simulated) : world(simulated) {}
  World& world;
  std::vector<BurstDirectory> directories{kBurstDirectories};
  std::map<std::uint16_t, Duration> closed;  // by the number of the file
  std::uint16_t files = 0;
  std::uint64_t buffered = 0, removals = 0, requests = 0, unconfirmed = 0, lost = 0, rmdirs = 0, links = 0, ahead = 0;
  // Of the directories in trees: when rmdir() has returned, and when the last look-up began that has found it.
  std::map<Id, Duration> removed, found;
  std::size_t silences = 0;  // that are still to come
  std::set<std::string> ended;
  bool stopping = false;
};

// Some are stored with their entries as a chunk, and a few are too large for the buffer.
ByteVector burst_content(std::uint16_t file) {
  return cell_bytes(file % 32 == 0 ? 1'100'000 : file % 4 == 0 ? 70'000 : 50, file, 1);
}

// Operations on the directory with this number. It is in the root, or in a directory that it shares with the next one.
class Burst {
 public:
  Burst(Env& env, SimulatedMount& mount, Bursts& bursts, std::size_t number)
      : env_(env), mount_(mount), names_(mount.names()), bursts_(bursts), number_(number) {}

  Task<Status> enter(bool make) {
    const Duration begun = now();
    directory_ = &names_.root();
    Status entered;
    if (number_ % 4 < 2) entered = co_await descend("pair" + std::to_string(number_ / 2), make);
    made_.reset();
    if (entered.ok()) entered = co_await descend("directory" + std::to_string(number_), make);
    if (entered.is(Code::not_found) && !make) missed_ = begun;
    co_return entered;
  }

  // Gets the directory a lease.
  Task<Status> create_other() {
    last_other_ = "other" + std::to_string(++bursts_.files);
    CO_RETURN_IF_ERROR(co_await names_.make(*directory_, last_other_, node::NewInode()));
    co_return Status();
  }

  // Gets it one that covers its files.
  Task<Status> remove_others() {
    removes_ = true;
    for (int removals = 0; removals < 2; ++removals) {
      CO_RETURN_IF_ERROR(co_await create_other());
      CO_RETURN_IF_ERROR(co_await names_.remove(*directory_, last_other_, node::RemoveWhat::file));
    }
    co_return Status();
  }

  Task<Status> step() {
    const std::size_t name = env_.random().below(kBurstNames), choice = env_.random().below(36);
    if (choice >= 33) return watch_tree();
    if (choice >= 31) return link_new(name);
    if (choice >= 28) return alter(name);
    if (choice >= 24) return use_tree();
    if (choice == 23) return change(Kind::exchange, name);
    if (choice >= 20) return bring(choice == 20 ? Kind::put : Kind::create, name);
    if (choice < (removes_ ? 6 : 8)) return create(name);
    if (choice < (removes_ ? 9 : 15)) return look_up(name);
    if (choice < (removes_ ? 10 : 16)) return list();
    return change(choice % 2 == 0 ? Kind::rename : Kind::remove, name);
  }

  Task<Status> look_up(std::size_t name) {
    NameOperation& operation = begin(Kind::look_up, name);
    auto entry = co_await names_.look_up(*directory_, std::to_string(name));
    if (!entry.ok()) co_return end(operation, entry.error());
    operation.file = static_cast<std::uint16_t>(entry->status.uid);
    CO_RETURN_IF_ERROR(end(operation, Status()));
    CO_ASSIGN_OR_RETURN(SimulatedMount::Descriptor open, co_await mount_.open(*entry->inode));
    CO_ASSIGN_OR_RETURN(const ByteVector bytes, co_await mount_.read(*open));
    const auto closed = bursts_.closed.find(operation.file);
    if (closed != bursts_.closed.end() && closed->second < operation.begun && bytes != burst_content(operation.file))
      bursts_.world.violation(FailureKind::safety, "file " + std::to_string(operation.file) + " lacks its content");
    co_return Status();
  }

  Task<Status> list() {
    std::vector<NameOperation*> operations;
    for (std::size_t name = 0; name < kBurstNames; ++name) operations.push_back(&begin(Kind::look_up, name));
    const std::unique_ptr<node::DirectoryStream> stream = names_.open_directory(*directory_);
    CO_ASSIGN_OR_RETURN(node::DirectoryStream::Listed listed, co_await stream->read(0));
    while (listed.entry != nullptr) {
      const auto name = static_cast<std::size_t>(listed.entry->name.front() - '0');
      if (name < kBurstNames) operations[name]->file = static_cast<std::uint16_t>(listed.entry->inode.attributes.uid);
      CO_ASSIGN_OR_RETURN(listed, co_await stream->read(listed.next));
    }
    for (NameOperation* one : operations) (void)end(*one, one->file == 0 ? Status(Code::not_found) : Status()).ok();
    co_return Status();
  }

  // What the mount has answered by itself counts, since it has stored everything under its leases.
  void confirm() {
    for (NameOperation* operation : unconfirmed_) operation->known = true;
    for (NameOperation* operation : late_) operation->refused = true;
    bursts_.removed.merge(removed_);
    if (missed_) history().missed = std::max(history().missed, *missed_);
    if (made_ && history().made) bursts_.world.violation(FailureKind::safety, "two mounts have made one directory");
    if (made_) history().made = made_;
  }

 private:
  using Kind = NameOperation::Kind;

  Duration now() const { return bursts_.world.now(); }
  BurstDirectory& history() { return bursts_.directories[number_]; }

  Task<Status> descend(std::string name, bool make) {
    auto entry = co_await names_.look_up(*directory_, name);
    if (entry.is(Code::not_found) && make) {
      CO_RETURN_IF_ERROR(co_await create_other());
      node::NewInode made;
      made.type = node::FileType::directory;
      entry = co_await names_.make(*directory_, std::move(name), std::move(made));
      if (entry.ok()) made_ = now();
    }
    if (!entry.ok()) co_return entry.error();
    if (entry->status.type != node::FileType::directory)
      bursts_.world.violation(FailureKind::safety, "a directory is shown as a file");
    directory_ = entry->inode;
    co_return Status();
  }

  Task<Status> create(std::size_t name) {
    NameOperation& operation = begin(Kind::create, name);
    node::NewInode made;
    made.uid = operation.file = ++bursts_.files;
    auto created = co_await names_.create(*directory_, std::to_string(name), std::move(made));
    if (!created.ok()) co_return end(operation, created.error());
    CO_RETURN_IF_ERROR(end(operation, Status()));
    if (env_.random().chance(0.2)) CO_RETURN_IF_ERROR(co_await sleep_up_to(env_, 300));
    const node::OpenFiles::WritePosition front;
    // As a journal: the next file in the directory then keeps its lease until it was synced as often.
    for (std::uint64_t syncs = env_.random().chance(0.3) ? 1 + env_.random().below(2) : 0; syncs > 0; --syncs) {
      CO_RETURN_IF_ERROR(co_await mount_.write(*created->descriptor, front, ByteVector(syncs)));
      CO_RETURN_IF_ERROR(co_await mount_.files().sync(*created->descriptor));
    }
    CO_RETURN_IF_ERROR(co_await mount_.write(*created->descriptor, front, burst_content(operation.file)));
    CO_RETURN_IF_ERROR(co_await mount_.files().flush(*created->descriptor));
    bursts_.closed[operation.file] = now();
    bursts_.buffered += created->entry.inode->buffered != nullptr;
    co_return Status();
  }

  Task<Status> change(Kind kind, std::size_t name) {
    const std::size_t to = (name + 1 + env_.random().below(kBurstNames - 1)) % kBurstNames;
    auto entry = co_await names_.look_up(*directory_, std::to_string(name));
    if (kind == Kind::rename && entry.ok() && entry->inode->buffered) {
      // If the lease is revoked, the file may be created under its new name only.
      late_.push_back(&begin(Kind::put, to));
      late_.back()->file = static_cast<std::uint16_t>(entry->status.uid);
    }
    NameOperation& operation = begin(kind, name);
    Status done;
    if (kind == Kind::remove) {
      done = co_await names_.remove(*directory_, std::to_string(name), node::RemoveWhat::file);
    } else {
      operation.to = to;
      const auto mode = kind == Kind::exchange ? node::RenameMode::exchange : node::RenameMode::replace;
      done = co_await names_.rename(*directory_, std::to_string(name), *directory_, std::to_string(to), mode);
    }
    bursts_.removals += directory_->lease && directory_->lease->pending.contains(directory_->lease->barrier);
    co_return end(operation, std::move(done));
  }

  // Moves a file from the root to the name, or links it.
  Task<Status> bring(Kind kind, std::size_t name) {
    node::NewInode made;
    const std::uint16_t file = ++bursts_.files;
    const std::string from = "other" + std::to_string(made.uid = file);
    CO_ASSIGN_OR_RETURN(const node::Mount::Entry entry, co_await names_.make(names_.root(), from, std::move(made)));
    NameOperation& operation = begin(kind, name);
    operation.file = file;
    Status done;
    if (kind == Kind::put) {
      done = co_await names_.rename(names_.root(), from, *directory_, std::to_string(name), node::RenameMode::replace);
    } else if (auto linked = co_await names_.link(*entry.inode, *directory_, std::to_string(name)); !linked.ok()) {
      done = linked.error();
    }
    if (done.is(Code::not_found)) co_return done;
    bursts_.requests += names_.entries().leases().is_open(*directory_);
    co_return end(operation, std::move(done));
  }

  // As git stores an object.
  Task<Status> link_new(std::size_t name) {
    node::NewInode made;
    const std::uint16_t file = ++bursts_.files;
    const std::string from = "other" + std::to_string(made.uid = file);
    CO_ASSIGN_OR_RETURN(auto created, co_await names_.create(*directory_, from, std::move(made)));
    const node::OpenFiles::WritePosition front;
    CO_RETURN_IF_ERROR(co_await mount_.write(*created.descriptor, front, burst_content(file)));
    CO_RETURN_IF_ERROR(co_await mount_.files().flush(*created.descriptor));
    if (env_.random().chance(0.7)) created.descriptor.reset();
    bursts_.closed[file] = now();
    NameOperation& operation = begin(Kind::create, name);
    operation.file = file;
    const auto linked = co_await names_.link(*created.entry.inode, *directory_, std::to_string(name));
    if (linked.is(Code::not_found)) co_return linked.error();
    bursts_.links += linked.ok() && linked->inode->buffered;
    CO_RETURN_IF_ERROR(end(operation, linked.ok() ? Status() : Status(linked.error())));
    if (env_.random().chance(0.3)) CO_RETURN_IF_ERROR(co_await sleep_up_to(env_, 800));
    if (env_.random().chance(0.3)) co_return Status();
    co_return co_await names_.remove(*directory_, from, node::RemoveWhat::file);
  }

  // A removal that the mount buffers afterwards must not name the former version.
  Task<Status> alter(std::size_t name) {
    auto entry = co_await names_.look_up(*directory_, std::to_string(name));
    if (!entry.ok()) co_return Status();
    SimulatedMount::Descriptor open;
    if (env_.random().chance(0.7)) {
      CO_ASSIGN_OR_RETURN(open, co_await mount_.open(*entry->inode));
    }
    if (open && env_.random().chance(0.6)) {
      const node::OpenFiles::WritePosition front;
      const ByteVector same = burst_content(static_cast<std::uint16_t>(entry->status.uid));
      CO_RETURN_IF_ERROR(co_await mount_.write(*open, front, same));
      CO_RETURN_IF_ERROR(co_await mount_.files().flush(*open));
    } else {
      node::AttributeChange mode;
      mode.mode = entry->status.mode ^ 1;
      CO_RETURN_IF_ERROR(co_await names_.set(*entry->inode, std::move(mode), std::nullopt));
    }
    open.reset();
    co_return co_await change(Kind::remove, name);
  }

  // All mounts add to the same tree, and remove it.
  Task<Status> use_tree() {
    const std::unique_ptr<node::DirectoryStream> above = names_.open_directory(*directory_);
    if (env_.random().chance(0.5)) CO_RETURN_IF_ERROR(co_await above->read(0));
    CO_RETURN_IF_ERROR(co_await fill_tree(*directory_, "shared", env_.random().below(3)));
    const std::uint64_t pause_max = env_.random().chance(0.5) ? 300 : 1500;  // leases end after a second
    CO_RETURN_IF_ERROR(co_await sleep_up_to(env_, pause_max));
    if (env_.random().chance(0.2)) co_return Status();
    co_return co_await remove_tree(*directory_, "shared");
  }

  Task<Status> watch_tree() {
    for (int round = 0; round < 6; ++round) {
      (void)(co_await find_in_tree(*directory_, "shared")).ok();
      CO_RETURN_IF_ERROR(co_await sleep_up_to(env_, 300));
    }
    co_return Status();
  }

  Task<Result<node::Mount::Entry>> find_in_tree(node::MountedInode& directory, std::string name) {
    const Duration begun = now();
    auto entry = co_await names_.look_up(directory, std::move(name));
    if (entry.ok() && entry->inode->directory()) {
      Duration& found = bursts_.found[entry->inode->id];
      found = std::max(found, begun);
    }
    co_return entry;
  }

  Task<Status> fill_tree(node::MountedInode& parent, std::string name, std::uint64_t levels) {
    auto entry = co_await find_in_tree(parent, name);
    node::NewInode made;
    made.type = node::FileType::directory;
    if (entry.is(Code::not_found)) entry = co_await names_.make(parent, std::move(name), std::move(made));
    CO_RETURN_IF_ERROR(entry);
    for (std::uint64_t files = env_.random().below(4); files > 0; --files)
      CO_RETURN_IF_ERROR(co_await names_.make(*entry->inode, std::to_string(++bursts_.files), node::NewInode()));
    for (std::uint64_t below = levels == 0 ? 0 : 1 + env_.random().below(3); below > 0; --below)
      CO_RETURN_IF_ERROR(co_await fill_tree(*entry->inode, "d" + std::to_string(below), levels - 1));
    co_return Status();
  }

  // As `rm -r`.
  Task<Status> remove_tree(node::MountedInode& parent, std::string name) {
    CO_ASSIGN_OR_RETURN(const node::Mount::Entry entry, co_await find_in_tree(parent, name));
    node::MountedInode& inode = *entry.inode;
    if (!inode.directory()) co_return co_await names_.remove(parent, std::move(name), node::RemoveWhat::file);
    bursts_.ahead += inode.lease && inode.lease->in_tree;
    std::vector<std::string> names;
    const std::unique_ptr<node::DirectoryStream> stream = names_.open_directory(inode);
    CO_ASSIGN_OR_RETURN(node::DirectoryStream::Listed listed, co_await stream->read(0));
    while (listed.entry != nullptr) {
      names.push_back(listed.entry->name);
      CO_ASSIGN_OR_RETURN(listed, co_await stream->read(listed.next));
    }
    for (const std::string& below : names) CO_RETURN_IF_ERROR(co_await remove_tree(inode, below));
    CO_RETURN_IF_ERROR(co_await names_.remove(parent, std::move(name), node::RemoveWhat::directory));
    const bool buffered = inode.lease && inode.lease->removal;
    bursts_.rmdirs += buffered;
    (buffered ? removed_ : bursts_.removed).emplace(inode.id, now());
    co_return Status();
  }

  NameOperation& begin(Kind kind, std::size_t name) {
    NameOperation& operation = history().operations.emplace_back();
    operation.kind = kind;
    operation.name = name;
    operation.begun = now();
    leased_ = directory_->lease != nullptr;
    return operation;
  }
  // Fails if the outcome is unknown.
  Status end(NameOperation& operation, Status done) {
    if (done.is(Code::not_found)) operation.outcome = NameOperation::Outcome::not_found;
    if (done.is(Code::exists)) operation.outcome = NameOperation::Outcome::exists;
    if (!done.ok() && operation.outcome == NameOperation::Outcome::done) return done;
    operation.ended = now();
    operation.known = !leased_ && !directory_->lease;
    unconfirmed_.push_back(&operation);
    return Status();
  }

  Env& env_;
  SimulatedMount& mount_;
  node::Mount& names_;
  Bursts& bursts_;
  const std::size_t number_;
  node::MountedInode* directory_ = nullptr;
  std::string last_other_;
  bool removes_ = false;
  bool leased_ = false;  // when the last operation began
  std::vector<NameOperation*> unconfirmed_, late_;
  std::optional<Duration> made_, missed_;
  std::map<Id, Duration> removed_;
};

bool has_space(const BurstDirectory& directory) { return directory.operations.size() < kBurstHistoryFull; }

Task<Status> make_burst(Env& env, Burst& burst, const BurstDirectory& directory) {
  CO_RETURN_IF_ERROR(co_await burst.enter(env.random().chance(0.7)));
  const std::uint64_t lease = env.random().below(5);
  if (lease < 2) CO_RETURN_IF_ERROR(co_await burst.create_other());
  if (lease > 2) CO_RETURN_IF_ERROR(co_await burst.remove_others());
  for (std::uint64_t left = 1 + env.random().below(6); left > 0 && has_space(directory); --left) {
    CO_RETURN_IF_ERROR(co_await burst.step());
    CO_RETURN_IF_ERROR(co_await sleep_up_to(env, 100));
  }
  co_return Status();
}

Task<Status> run_burst(Env& env, SimulatedMount& mount, Bursts& bursts, Machine& machine) {
  const auto directory = std::ranges::find_if(bursts.directories, has_space);
  if (directory == bursts.directories.end()) co_return Status();
  node::BufferedEntries& entries = mount.names().entries();
  node::ClientSession& session = mount.files().session();
  CO_ASSIGN_OR_RETURN(const Id before, co_await session.session(seconds(5)));
  const Duration begun = bursts.world.now();
  const std::uint64_t losses = entries.losses(), buffered = bursts.buffered + bursts.removals + bursts.rmdirs;
  Burst burst(env, mount, bursts, static_cast<std::size_t>(directory - bursts.directories.begin()));
  (void)(co_await make_burst(env, burst, *directory)).ok();
  if (bursts.silences > 0 && bursts.buffered + bursts.removals + bursts.rmdirs > buffered &&
      env.random().chance(0.15)) {
    --bursts.silences;
    silence(env, bursts.world, machine);
  }
  CO_RETURN_IF_ERROR(co_await sleep_up_to(env, 700));
  Status stored = co_await entries.store_all();
  while (!stored.ok() && !stored.is(Code::cancelled)) stored = co_await entries.store_all();
  auto after = co_await session.session(seconds(5));
  const bool held = stored.ok() && after.ok() && *after == before && bursts.world.now() < begun + kBurstMax;
  if (held && entries.losses() == losses) burst.confirm();
  bursts.unconfirmed += !held;
  bursts.lost += entries.losses() - losses;
  if (held && entries.losses() != losses) bursts.world.violation(FailureKind::safety, "files are lost under a lease");
  co_return Status();
}

Task<void> run_bursts(Env& env, ClusterPlan plan, node::AccessKeyText key, Bursts* bursts, Machine* machine) {
  node::MountOptions options;
  options.timeout = seconds(5);
  options.entries.lease_after = 1;
  // Long, so that other mounts often come while entries are buffered.
  options.entries.idle = milliseconds(400);
  options.entries.store_after = seconds(1);
  SimulatedMount mount(env, plan, key, options);
  Status started = Code::unreachable, alive;
  while (alive.ok() && !bursts->stopping) {
    if (!started.ok()) started = co_await mount.start();
    if (started.ok()) (void)(co_await run_burst(env, mount, *bursts, *machine)).ok();
    alive = co_await sleep_up_to(env, 800);
  }
  co_await mount.stop();
  if (bursts->stopping) bursts->ended.insert(machine->name());
}

Task<Status> read_bursts(Env& env, ClusterPlan plan, node::AccessKeyText key, Bursts* bursts) {
  node::MountOptions options;
  options.timeout = seconds(60);
  SimulatedMount mount(env, plan, key, options);
  Status done = co_await mount.start();
  for (std::size_t number = 0; done.ok() && number < kBurstDirectories; ++number) {
    Burst burst(env, mount, *bursts, number);
    done = co_await burst.enter(false);
    for (std::size_t name = 0; done.ok() && name < kBurstNames; ++name) done = co_await burst.look_up(name);
    if (done.is(Code::not_found)) done = Status();
    burst.confirm();
  }
  co_await mount.stop();
  co_return done;
}

void check_bursts(Run& run, const Bursts& bursts) {
  run.measure("files buffered", bursts.buffered);
  run.measure("removals and renames buffered", bursts.removals);
  run.measure("names changed by requests under a lease", bursts.requests);
  run.measure("directory removals buffered", bursts.rmdirs);
  run.measure("directories leased ahead", bursts.ahead);
  run.measure("links buffered", bursts.links);
  run.measure("bursts unconfirmed", bursts.unconfirmed);
  run.measure("entries lost", bursts.lost);
  for (const auto& [id, removed] : bursts.removed) {
    const auto found = bursts.found.find(id);
    run.expect(found == bursts.found.end() || found->second <= removed, FailureKind::safety,
               "a directory is found after its removal");
  }
  for (const BurstDirectory& directory : bursts.directories) {
    const std::string name = "directory" + std::to_string(&directory - bursts.directories.data());
    run.expect(!directory.made || directory.missed <= *directory.made, FailureKind::safety, name + " was not found");
    check_history(run, name, directory.operations, Cells(kBurstNames));
  }
}

void directory_leases(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.3;
  World& world = run.make_world(options);
  Bursts bursts(world);
  KilledAtEnd killed(world);
  ClusterPlan plan;
  plan.partitions = 4;
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(3));
  FaultInjectorOptions faults;
  faults.machines = {"m1", "m2", "m3"};
  for (std::size_t number = 1; number <= kBurstMounts; ++number) {
    Machine& machine = world.add_machine(faults.machines.emplace_back("mount" + std::to_string(number)));
    machine.start(program(run_bursts, plan, key, &bursts, &machine));
  }
  world.run_for(seconds(12));
  run.expect(bursts.unconfirmed == 0, FailureKind::liveness, "a lease was lost although nothing had failed");
  faults.clock_rate = 1;
  faults.pause_max = seconds(5);
  faults.lasts_max = seconds(6);
  faults.disk_full = 0;
  run.inject_faults(faults);
  bursts.silences = 1;
  world.run_for(seconds(36));
  bursts.silences = 0;
  run.stop_faults();
  bursts.stopping = true;
  world.run_until([&bursts] { return bursts.ended.size() == kBurstMounts; }, seconds(300));
  if (!run.expect(bursts.ended.size() == kBurstMounts, FailureKind::liveness, "a mount does not end")) return;

  cut_power_and_restart(world, plan);
  const Status read = world.run(world.add_machine("reader"), read_bursts, plan, key, &bursts);
  if (!run.expect(read.ok(), FailureKind::liveness, read.ok() ? "" : read.error().to_string())) return;
  check_bursts(run, bursts);
  if (world.failure() != FailureKind::none) return;
  // The partitions are read one after the other, while nothing must be released. Removed files stay for some time.
  world.run_for(3 * node::kDepartedKept);
  auto report = world.run(world.add_machine("auditor"), deep_check, plan, key);
  if (!run.expect(report.ok(), FailureKind::liveness, report.ok() ? "" : report.error().to_string())) return;
  run.expect(report->sound(), FailureKind::safety, report->findings.empty() ? "" : report->findings.front());
}

const Registration directory_leases_registration("directory-leases",
                                                 "no client misses the changes of names that a mount has buffered",
                                                 directory_leases);

}  // namespace

}  // namespace vnetfs::sim
