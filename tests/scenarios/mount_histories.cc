// Programs on three mounts read, write, append to, truncate, lock and rename the same files, while nodes and mounts
// suffer all faults. Each history must be linearizable, where every operation lasts as long as its call. A change whose
// write lease is lost happens later or never. A change under a lock applies to the content that was read under it. A
// file that is renamed over another one is complete, and one that was found can be opened and used.
#include "base/join_or_cancel.h"
#include "node/model/protocol/session_messages.h"
#include "tests/scenarios/check_history.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/name_history.h"
#include "tests/scenarios/silent_client.h"
#include "tests/scenarios/simulated_mount.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kHistoryMounts = 3, kHistoriesOfKind = 4, kHistoryNames = 3, kCellsWritten = 12;
// The rest of a history is left for operations that have been decided on, and for the last reads.
constexpr std::size_t kHistoryFull = 48;
constexpr std::size_t kPutCell = 100;

struct EditedFile {
  std::string name;      // or that with a `~`
  std::size_t cell = 0;  // bytes
  node::LockKind lock = node::LockKind::range;
  std::deque<EditOperation> operations;
};

struct RenamedFiles {
  std::string name;  // of their directory
  std::deque<NameOperation> operations;
};

// Lives outside the world.
struct MountHistories {
  explicit MountHistories(World& simulated) : world(simulated) {}
  World& world;
  std::vector<EditedFile> unlocked, locked;
  std::vector<RenamedFiles> directories;
  std::uint16_t values = 0;
  std::uint64_t leased = 0, leased_locks = 0, losses = 0;
  std::size_t silences = 0;  // that are still to come
  std::set<std::string> ended;
  bool stopping = false;
};

// The first one that has room for more operations.
template <class History>
History* current_of(std::vector<History>& all) {
  auto found = std::ranges::find_if(all, [](const History& one) { return one.operations.size() < kHistoryFull; });
  return found == all.end() ? nullptr : &*found;
}

// What the programs of a mount share.
struct MountedMachine {
  Env& env;
  SimulatedMount& mount;
  MountHistories& histories;
  Machine& machine;

  Duration now() const { return histories.world.now(); }
  // The error of a call for a file that was looked up at this time. Only a long outage may take the file away.
  void check_usable(const Status& used, Duration found) const {
    const bool gone = used.is(Code::stale) || used.is(Code::not_found);
    if (gone && now() < found + node::kSessionTrusted && mount.files().pins().sessions_lost() == 0)
      histories.world.violation(FailureKind::safety, "a file that was found is gone: " + used.error().to_string());
  }
  // Now and then, the machine is silent until its session may have ended.
  Task<Status> risk_silence() {
    if (histories.silences == 0 || !env.random().chance(0.1)) co_return Status();
    --histories.silences;
    silence(env, histories.world, machine);
    co_return co_await sleep_up_to(env, 2000);
  }
};

// A program that has a file open, and records what it does.
class FileProgram {
 public:
  FileProgram(MountedMachine& here, EditedFile& file) : here_(here), mount_(here.mount), file_(file) {}

  Task<Status> open() {
    node::Mount& names = mount_.names();
    auto entry = co_await names.look_up(names.root(), file_.name);
    name_ = file_.name + (entry.is(Code::not_found) ? "~" : "");
    if (entry.is(Code::not_found)) entry = co_await names.look_up(names.root(), name_);
    if (!entry.ok()) co_return entry.error();
    auto opened = co_await mount_.open(*entry->inode);
    if (!opened.ok()) here_.check_usable(opened.error(), found_);
    CO_ASSIGN_OR_RETURN(open_, std::move(opened));
    losses_ = losses();
    co_return Status();
  }

  Task<Status> read() {
    EditOperation operation;
    operation.begun = here_.now();
    CO_ASSIGN_OR_RETURN(const ByteVector bytes, co_await mount_.read(*open_));
    operation.seen = cells_of(file_.cell, bytes);
    if (!operation.seen) here_.histories.world.violation(FailureKind::safety, file_.name + " has a partial write");
    operation.ended = here_.now();
    seen_ = operation.seen;
    unconfirmed_.push_back(&file_.operations.emplace_back(std::move(operation)));
    co_return confirm();
  }

  Task<Status> read_during_change() {
    for (int looks = 0; looks < 200 && has_space(); ++looks) {
      if ((*open_)->has_unacknowledged()) co_return co_await read();
      CO_RETURN_IF_ERROR(co_await sleep_up_to(here_.env, 3));
    }
    co_return Status();
  }

  Task<Status> use_briefly() {
    if (here_.env.random().chance(0.4)) co_return co_await read();
    if (here_.env.random().chance(0.1)) co_return co_await rename();
    CO_RETURN_IF_ERROR(co_await change(Locked::no));
    if (here_.env.random().chance(0.9)) co_return Status();
    co_return co_await rename();
  }

  Task<Status> use_for_long() {
    CO_RETURN_IF_ERROR(co_await sleep_up_to(here_.env, 1000));
    for (std::uint64_t left = 1 + here_.env.random().below(6); left > 0 && has_space(); --left) {
      if (here_.env.random().chance(0.4)) {
        CO_RETURN_IF_ERROR(co_await read());
      } else {
        CO_RETURN_IF_ERROR(co_await change(Locked::no));
        here_.histories.leased += (*open_)->unsaved();
        if ((*open_)->unsaved()) CO_RETURN_IF_ERROR(co_await here_.risk_silence());
      }
      CO_RETURN_IF_ERROR(co_await sleep_up_to(here_.env, 400));
      CO_RETURN_IF_ERROR(confirm());
    }
    co_return Status();
  }

  Task<Status> use_locked() {
    for (std::uint64_t left = 1 + here_.env.random().below(3); left > 0 && has_space(); --left)
      CO_RETURN_IF_ERROR(co_await use_locked_once());
    co_return Status();
  }

  Task<Status> use_locked_once() {
    if (here_.env.random().chance(0.3)) CO_RETURN_IF_ERROR(co_await read());
    node::AdvisoryLock lock;
    lock.kind = file_.lock;
    lock.exclusive = here_.env.random().chance(0.8);
    const node::ClientSession::Ticket ticket = mount_.files().session().new_ticket();
    CO_ASSIGN_OR_RETURN(const net::LockOutcome outcome, co_await mount_.files().locks().lock(*open_, lock, ticket));
    if (outcome != net::LockOutcome::granted) co_return Code::busy;
    here_.histories.leased_locks += (*open_)->lock_lease.state == node::LockLease::State::held;
    CO_RETURN_IF_ERROR(co_await read());
    CO_RETURN_IF_ERROR(co_await here_.risk_silence());
    if (lock.exclusive) CO_RETURN_IF_ERROR(co_await change(Locked::yes));
    CO_RETURN_IF_ERROR(co_await mount_.files().locks().unlock(*open_, lock));
    co_return confirm();
  }

  // Calls fsync() until the changes are stored or given up, so that they do not mix with those of the next program.
  Task<void> close() {
    if (!open_) co_return;
    Status alive;
    while (alive.ok()) {
      const Status stored = co_await mount_.files().sync(*open_);
      if (stored.ok()) (void)confirm().ok();
      if (!(*open_)->unsaved()) break;
      alive = co_await sleep_for(here_.env, milliseconds(200));
    }
    (void)(co_await mount_.files().locks().unlock_all(*open_)).ok();
    here_.histories.losses += losses() != losses_;
  }

 private:
  enum class Locked { no, yes };

  bool has_space() const { return file_.operations.size() < kHistoryFull; }
  std::uint64_t losses() { return (*open_)->losses + (*open_)->lease.losses; }

  // Operations count once the changes that they have made or seen are stored, unless something was lost before.
  Status confirm() {
    if (losses() != losses_) return Code::expired;
    if ((*open_)->unsaved()) return Status();
    for (EditOperation* operation : std::exchange(unconfirmed_, {})) operation->known = true;
    return Status();
  }

  Task<Status> change(Locked locked) {
    using Kind = EditOperation::Kind;
    Random& random = here_.env.random();
    EditOperation& operation = file_.operations.emplace_back();
    const std::uint64_t choice = random.below(7);
    operation.kind = choice < 3 ? Kind::write : choice < 6 ? Kind::append : Kind::resize;
    operation.from = random.below(kCellsWritten);
    operation.count = operation.kind == Kind::resize ? random.below(kCellsWritten) : 1 + random.below(3);
    operation.value = ++here_.histories.values;
    operation.begun = here_.now();
    if (locked == Locked::yes) operation.seen = seen_;
    node::OpenFiles::WritePosition place;
    place.append = operation.kind == Kind::append;
    place.offset = place.append ? (*open_)->size() : operation.from * file_.cell;
    if (operation.kind == Kind::resize) {
      CO_RETURN_IF_ERROR(co_await mount_.truncate(*open_, operation.count * file_.cell));
    } else {
      CO_RETURN_IF_ERROR(
          co_await mount_.write(*open_, place, cell_bytes(file_.cell, operation.value, operation.count)));
    }
    operation.ended = here_.now();
    unconfirmed_.push_back(&operation);
    co_return confirm();
  }

  // Gives the file its other name, while other programs use it.
  Task<Status> rename() {
    node::Mount& names = mount_.names();
    std::string other = file_.name + (name_ == file_.name ? "~" : "");
    Status renamed =
        co_await names.rename(names.root(), name_, names.root(), std::move(other), node::RenameMode::replace);
    co_return renamed.is(Code::not_found) ? Status() : renamed;
  }

  MountedMachine& here_;
  SimulatedMount& mount_;
  EditedFile& file_;
  std::string name_;
  SimulatedMount::Descriptor open_;
  const Duration found_ = here_.now();
  std::optional<Cells> seen_;
  std::vector<EditOperation*> unconfirmed_;
  std::uint64_t losses_ = 0;  // when the file was opened
};

// A program that creates, renames and removes the files of a directory. A file has its number as its owner.
class NameProgram {
 public:
  NameProgram(MountedMachine& here, RenamedFiles& files) : here_(here), names_(here.mount.names()), files_(files) {}

  Task<Status> enter() {
    CO_ASSIGN_OR_RETURN(const node::Mount::Entry entry, co_await names_.look_up(names_.root(), files_.name));
    directory_ = entry.inode;
    co_return Status();
  }

  Task<Status> look_up(std::size_t name) {
    NameOperation& operation = begin(Kind::look_up, name);
    auto entry = co_await names_.look_up(*directory_, std::to_string(name));
    if (!entry.ok()) co_return end(operation, entry.error());
    operation.file = static_cast<std::uint16_t>(entry->status.uid);
    CO_RETURN_IF_ERROR(end(operation, Status()));
    if (here_.env.random().chance(0.2)) CO_RETURN_IF_ERROR(co_await change_found(*entry->inode, operation));
    if (entry->status.gid == 0) co_return Status();
    const Status read = co_await read_found(*entry->inode, operation.file);
    here_.check_usable(read, operation.begun);
    co_return read;
  }

  // Other machines may move, replace and remove the file at any time.
  Task<Status> read_found(node::MountedInode& inode, std::uint16_t number) {
    if (here_.env.random().chance(0.3)) CO_RETURN_IF_ERROR(co_await sleep_up_to(here_.env, 1500));
    CO_ASSIGN_OR_RETURN(SimulatedMount::Descriptor open, co_await here_.mount.open(inode));
    if (here_.env.random().chance(0.3)) CO_RETURN_IF_ERROR(co_await sleep_up_to(here_.env, 3000));
    CO_ASSIGN_OR_RETURN(const ByteVector bytes, co_await here_.mount.read(*open));
    if (bytes != cell_bytes(kPutCell, number, 1))
      here_.histories.world.violation(FailureKind::safety, "a file that has replaced another one is not complete");
    co_return Status();
  }

  // The change must reach this file, and no successor with its name.
  Task<Status> change_found(node::MountedInode& inode, const NameOperation& found) {
    CO_RETURN_IF_ERROR(co_await sleep_up_to(here_.env, 500));
    node::AttributeChange change;
    change.mode = 0600;
    const auto set = co_await names_.set(inode, change, std::nullopt, found.file);
    if (!set.ok()) here_.check_usable(set.error(), found.begun);
    if (set.ok() ? set->mode != 0600 : node::is_not_owner(set.error()))
      here_.histories.world.violation(FailureKind::safety, "chmod() has reached another file");
    co_return set.ok() ? Status() : set.error();
  }

  Task<Status> step() {
    Random& random = here_.env.random();
    const std::size_t name = random.below(kHistoryNames);
    const auto kind = static_cast<Kind>(random.chance(0.3) ? 0 : 1 + random.below(6));
    if (kind == Kind::look_up) co_return co_await look_up(name);
    if (kind == Kind::put) co_return co_await put(name);
    // As the kernel does; the name may have another file when the request arrives.
    if (kind != Kind::create) CO_RETURN_IF_ERROR(co_await look_up(name));
    // The file that had the name is open, and must stay usable.
    const Duration found = here_.now();
    SimulatedMount::Descriptor open;
    node::MountedInode* inode = names_.find(*directory_, std::to_string(name));
    if (kind != Kind::create && inode != nullptr && random.chance(0.5)) {
      CO_ASSIGN_OR_RETURN(open, co_await here_.mount.open(*inode));
      CO_RETURN_IF_ERROR(co_await sleep_up_to(here_.env, 800));
    }
    NameOperation& operation = begin(kind, name);
    Status done;
    if (kind == Kind::create) {
      operation.file = ++here_.histories.values;
      auto created = co_await names_.create(*directory_, std::to_string(name), owned_by(operation.file, 0));
      if (!created.ok()) done = created.error();
    } else if (kind == Kind::remove) {
      done = co_await names_.remove(*directory_, std::to_string(name), node::RemoveWhat::file);
    } else {
      operation.to = (name + 1 + random.below(kHistoryNames - 1)) % kHistoryNames;
      node::RenameMode mode = kind == Kind::rename ? node::RenameMode::replace : node::RenameMode::no_replace;
      if (kind == Kind::exchange) mode = node::RenameMode::exchange;
      done = co_await names_.rename(*directory_, std::to_string(name), *directory_, std::to_string(operation.to), mode);
    }
    CO_RETURN_IF_ERROR(end(operation, std::move(done)));
    if (open) here_.check_usable(co_await node::without_response(here_.mount.read(*open)), found);
    co_return Status();
  }

  // What was answered from the buffer counts once that is stored under its lease.
  Task<void> confirm() {
    if (buffered_.empty()) co_return;
    Status stored = co_await names_.entries().store_all();
    while (!stored.ok() && !stored.is(Code::cancelled)) stored = co_await names_.entries().store_all();
    const bool held =
        here_.now() < buffered_.front()->begun + node::kWriteLeaseTrusted && names_.files().session().valid();
    for (NameOperation* operation : buffered_)
      operation->known = stored.ok() && held && names_.entries().losses() == losses_;
  }

 private:
  using Kind = NameOperation::Kind;

  // The group is 1 if the file gets a content.
  static node::NewInode owned_by(std::uint16_t number, std::uint32_t group) {
    node::NewInode made;
    made.uid = number;
    made.gid = group;
    return made;
  }
  NameOperation& begin(Kind kind, std::size_t name) {
    NameOperation& operation = files_.operations.emplace_back();
    operation.kind = kind;
    operation.name = name;
    operation.begun = here_.now();
    return operation;
  }
  Status end(NameOperation& operation, Status done) {
    if (done.is(Code::not_found)) operation.outcome = NameOperation::Outcome::not_found;
    if (done.is(Code::exists)) operation.outcome = NameOperation::Outcome::exists;
    operation.known = done.ok() || operation.outcome != NameOperation::Outcome::done;
    operation.ended = here_.now();
    if (!directory_->lease || directory_->lease->pending.empty()) return done;
    if (std::exchange(operation.known, false)) buffered_.push_back(&operation);
    return done;
  }

  // Writes a new file and renames it, without fsync() or close().
  Task<Status> put(std::size_t name) {
    const std::uint16_t number = ++here_.histories.values;
    const std::string written = "new" + std::to_string(number);
    CO_ASSIGN_OR_RETURN(node::Mount::Created created,
                        co_await names_.create(*directory_, written, owned_by(number, 1)));
    const node::OpenFiles::WritePosition front;
    CO_RETURN_IF_ERROR(co_await here_.mount.write(*created.descriptor, front, cell_bytes(kPutCell, number, 1)));
    NameOperation& operation = begin(Kind::put, name);
    operation.file = number;
    Status renamed =
        co_await names_.rename(*directory_, written, *directory_, std::to_string(name), node::RenameMode::replace);
    co_return end(operation, std::move(renamed));
  }

  MountedMachine& here_;
  node::Mount& names_;
  RenamedFiles& files_;
  node::MountedInode* directory_ = nullptr;
  const std::uint64_t losses_ = names_.entries().losses();
  std::vector<NameOperation*> buffered_;
};

Task<void> edit_files(MountedMachine& here, bool locks) {
  Status alive;
  while (alive.ok() && !here.histories.stopping) {
    if (EditedFile* file = current_of(locks ? here.histories.locked : here.histories.unlocked)) {
      FileProgram program(here, *file);
      const Duration found = here.now();
      Status used = co_await program.open();
      const bool opened = used.ok();
      if (used.ok() && locks) {
        used = co_await program.use_locked();
      } else if (used.ok() && here.env.random().chance(0.3)) {
        used = co_await program.use_for_long();
      } else if (used.ok()) {
        used = co_await program.use_briefly();
      }
      if (opened) here.check_usable(used, found);
      co_await program.close();
    }
    alive = co_await sleep_up_to(here.env, 600);
  }
}

// Reads beside the program that changes the same file on this machine.
Task<void> watch_files(MountedMachine& here) {
  Status alive;
  while (alive.ok() && !here.histories.stopping) {
    if (EditedFile* file = current_of(here.histories.unlocked)) {
      FileProgram program(here, *file);
      const Status opened = co_await program.open();
      if (opened.ok()) (void)(co_await program.read_during_change()).ok();
      co_await program.close();
    }
    alive = co_await sleep_up_to(here.env, 600);
  }
}

Task<void> rename_files(MountedMachine& here) {
  Status alive;
  while (alive.ok() && !here.histories.stopping) {
    if (RenamedFiles* files = current_of(here.histories.directories)) {
      NameProgram program(here, *files);
      const Status entered = co_await program.enter();
      if (entered.ok()) (void)(co_await program.step()).ok();
      co_await program.confirm();
    }
    alive = co_await sleep_up_to(here.env, 900);
  }
}

Task<void> run_history_mount(Env& env, ClusterPlan plan, node::AccessKeyText key, MountHistories* histories,
                             Machine* machine) {
  node::MountOptions options;
  options.timeout = seconds(5);
  options.entries.lease_after = static_cast<unsigned>(env.random().below(2));
  options.files.lock_lease_after = static_cast<unsigned>(env.random().below(3));
  if (env.random().chance(0.5)) options.files.upload_step = 16 * kKiB;
  SimulatedMount mount(env, plan, key, options);
  MountedMachine here{env, mount, *histories, *machine};
  Status started = co_await mount.start(), alive;
  while (!started.ok() && alive.ok()) {
    alive = co_await sleep_up_to(env, 400);
    if (alive.ok()) started = co_await mount.start();
  }
  if (started.ok()) {
    if (env.random().chance(0.5)) mount.names().wait_out_outages();
    TaskGroup programs(env.loop());
    programs.spawn(edit_files(here, false));
    programs.spawn(edit_files(here, true));
    programs.spawn(watch_files(here));
    programs.spawn(rename_files(here));
    co_await join_or_cancel(programs);
  }
  co_await mount.stop();
  if (histories->stopping) histories->ended.insert(machine->name());
}

Task<Status> create_histories(MountedMachine& here) {
  node::Mount& names = here.mount.names();
  node::NewInode made;
  for (std::size_t i = 0; i < kHistoriesOfKind; ++i) {
    made.type = node::FileType::regular;
    CO_RETURN_IF_ERROR(co_await names.make(names.root(), here.histories.unlocked[i].name, made));
    CO_RETURN_IF_ERROR(co_await names.make(names.root(), here.histories.locked[i].name, made));
    made.type = node::FileType::directory;
    CO_RETURN_IF_ERROR(co_await names.make(names.root(), here.histories.directories[i].name, made));
  }
  co_return Status();
}

Task<Status> read_edited(MountedMachine& here, EditedFile& file) {
  FileProgram program(here, file);
  CO_RETURN_IF_ERROR(co_await program.open());
  co_return co_await program.read();
}

Task<Status> read_histories(MountedMachine& here) {
  for (std::size_t i = 0; i < kHistoriesOfKind; ++i) {
    CO_RETURN_IF_ERROR(co_await read_edited(here, here.histories.unlocked[i]));
    CO_RETURN_IF_ERROR(co_await read_edited(here, here.histories.locked[i]));
    NameProgram program(here, here.histories.directories[i]);
    CO_RETURN_IF_ERROR(co_await program.enter());
    for (std::size_t name = 0; name < kHistoryNames; ++name) {
      const Status found = co_await program.look_up(name);
      if (!found.ok() && !found.is(Code::not_found)) co_return found;
    }
  }
  co_return Status();
}

using MountedWork = Task<Status> (*)(MountedMachine&);

Task<Status> on_new_mount(Env& env, ClusterPlan plan, node::AccessKeyText key, MountHistories* histories,
                          Machine* machine, MountedWork work) {
  node::MountOptions options;
  options.timeout = seconds(60);
  SimulatedMount mount(env, plan, key, options);
  MountedMachine here{env, mount, *histories, *machine};
  Status done = co_await mount.start();
  if (done.ok()) done = co_await work(here);
  co_await mount.stop();
  co_return done;
}

void draw_histories(Dice dice, MountHistories& histories) {
  for (std::size_t i = 0; i < kHistoriesOfKind; ++i) {
    histories.unlocked.emplace_back().name = "unlocked" + std::to_string(i);
    histories.locked.emplace_back().name = "locked" + std::to_string(i);
    histories.directories.emplace_back().name = "directory" + std::to_string(i);
    // With large cells, a file is sometimes small enough for its record, and sometimes has chunks.
    histories.unlocked[i].cell = dice.one_in(3) ? 6000 : 10;
    histories.locked[i].cell = dice.one_in(3) ? 6000 : 10;
    if (dice.one_in(2)) histories.locked[i].lock = node::LockKind::whole;
  }
  // These files nearly always have chunks, and patches.
  for (EditedFile& file : histories.unlocked)
    if (dice.one_in(3)) file.cell = 20'000;
}

void mount_histories(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.3;
  World& world = run.make_world(options);
  MountHistories histories(world);
  draw_histories(world.dice("mount-histories"), histories);
  KilledAtEnd killed(world);
  ClusterPlan plan;
  plan.partitions = 4;
  plan.raw_devices = {2, 3};
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  auto succeeds = [&](std::string name, MountedWork work) {
    Machine& machine = world.add_machine(name);
    const Status done = world.run(machine, on_new_mount, plan, key, &histories, &machine, work);
    return run.expect(done.ok(), FailureKind::liveness, done.ok() ? "" : name + ": " + done.error().to_string());
  };
  world.run_for(seconds(3));
  if (!succeeds("creator", create_histories)) return;
  FaultInjectorOptions faults;
  faults.machines = {"m1", "m2", "m3"};
  for (std::size_t number = 1; number <= kHistoryMounts; ++number) {
    Machine& machine = world.add_machine(faults.machines.emplace_back("mount" + std::to_string(number)));
    machine.start(program(run_history_mount, plan, key, &histories, &machine));
  }
  world.run_for(seconds(3));
  const bool works = !histories.unlocked[0].operations.empty() && !histories.directories[0].operations.empty();
  run.expect(works, FailureKind::liveness, "the mounts do not work without faults");
  faults.clock_rate = 1;
  faults.pause_max = seconds(5);
  faults.lasts_max = seconds(6);
  run.inject_faults(faults);
  histories.silences = 1;
  world.run_for(seconds(32));
  histories.silences = 0;
  run.stop_faults();
  histories.stopping = true;
  world.run_until([&histories] { return histories.ended.size() == kHistoryMounts; }, seconds(300));
  if (!run.expect(histories.ended.size() == kHistoryMounts, FailureKind::liveness, "a mount does not end")) return;

  cut_power_and_restart(world, plan);
  if (!succeeds("reader", read_histories)) return;
  run.measure("changes under leases", histories.leased);
  run.measure("locks under leases", histories.leased_locks);
  run.measure("leases or changes lost", histories.losses);
  for (std::size_t i = 0; i < kHistoriesOfKind; ++i) {
    check_history(run, histories.unlocked[i].name, histories.unlocked[i].operations, Cells());
    check_history(run, histories.locked[i].name, histories.locked[i].operations, Cells());
    check_history(run, histories.directories[i].name, histories.directories[i].operations, Cells(kHistoryNames));
  }
}

const Registration mount_histories_registration("mount-histories", "several mounts behave like a single machine",
                                                mount_histories);

}  // namespace

}  // namespace vnetfs::sim
