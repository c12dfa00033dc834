// What a mount shares with others through its client session: locks, and files that stay while they are open.
#include "node/model/protocol/lookup_messages.h"
#include "node/model/protocol/session_messages.h"
#include "tests/sim/fabric.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

AdvisoryLock exclusive_lock() {
  AdvisoryLock lock;
  lock.exclusive = true;
  lock.owner = 7;
  return lock;
}

// The temporary file is much larger than the memory for buffers.
Task<Status> write_removed(Env& env, MountedCluster cluster) {
  MountOptions options;
  options.files.write_bytes = kMiB;
  options.files.store_from = 256 * kKiB;
  FakeKernel kernel(env, cluster, options);
  Mount& mount = kernel.mount;
  CO_RETURN_IF_ERROR(co_await kernel.start());
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await kernel.create("temporary"));
  CO_RETURN_IF_ERROR(co_await mount.remove(mount.root(), "temporary", RemoveWhat::file));
  std::string expected;
  for (char part = 'a'; part <= 'z'; ++part) {
    const std::string text(100'000, part);
    CO_RETURN_IF_ERROR(co_await kernel.write(*file, expected.size(), text));
    expected += text;
  }
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor other, co_await kernel.create("other"));
  CO_RETURN_IF_ERROR(co_await kernel.write(*other, 0, "text"));
  CO_RETURN_IF_ERROR(co_await kernel.store(*other));
  CO_ASSIGN_OR_RETURN(std::string all, co_await kernel.read(*file, 0, UINT32_MAX));
  EXPECT(all == expected);
  CO_ASSIGN_OR_RETURN(FileStatus status, co_await mount.status(file->inode()));
  EXPECT_EQ(status.links, 0);
  AttributeChange change;
  change.mode = 0600;
  CO_ASSIGN_OR_RETURN(status, co_await mount.set(file->inode(), change, std::nullopt));
  EXPECT_EQ(status.mode, 0600);
  file.reset();
  other.reset();
  co_return co_await kernel.stop();
}

Task<Status> change_names_elsewhere(Env& env, FakeKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor log, co_await one.create("log"));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor data, co_await one.create("data"));
  CO_RETURN_IF_ERROR(co_await one.write(*log, 0, "first "));
  CO_RETURN_IF_ERROR(co_await one.write(*data, 0, "data"));
  const OpenFilesOptions usual;
  CO_RETURN_IF_ERROR(co_await sleep_for(env, 2 * usual.pin_after));
  // Another machine rotates the log, and removes the data.
  Mount& other = two.mount;
  CO_RETURN_IF_ERROR(co_await other.rename(other.root(), "log", other.root(), "log.1", RenameMode::replace));
  CO_RETURN_IF_ERROR(co_await other.remove(other.root(), "data", RemoveWhat::file));
  CO_RETURN_IF_ERROR(co_await one.write(*log, 0, "second", true));
  CO_RETURN_IF_ERROR(co_await one.store(*log));
  CO_ASSIGN_OR_RETURN(std::string text, co_await two.read_all("log.1"));
  EXPECT_EQ(text, "first second");
  CO_RETURN_IF_ERROR(co_await one.write(*data, 0, "DATA"));
  CO_RETURN_IF_ERROR(co_await one.store(*data));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(5)));
  CO_ASSIGN_OR_RETURN(text, co_await one.read(*data, 0, 100));
  EXPECT_EQ(text, "DATA");
  CO_ASSIGN_OR_RETURN(FileStatus status, co_await one.mount.status(data->inode()));
  EXPECT_EQ(status.links, 0);
  co_return Status();
}

Task<Status> count_up(FakeKernel* kernel, int turns) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await kernel->open("counter"));
  OpenFiles& files = kernel->mount.files();
  for (int turn = 0; turn < turns; ++turn) {
    auto locked = co_await files.locks().lock(*file, exclusive_lock(), kernel->session.new_ticket());
    const bool granted = locked.ok() && *locked == net::LockOutcome::granted;
    EXPECT(granted);
    CO_ASSIGN_OR_RETURN(std::string number, co_await kernel->read(*file, 0, 100));
    CO_RETURN_IF_ERROR(co_await kernel->write(*file, 0, std::to_string(std::stoi(number) + 1)));
    CO_RETURN_IF_ERROR(co_await files.locks().unlock(*file, exclusive_lock()));
  }
  co_return Status();
}

Task<void> note(Task<Status> task, Status* out) { *out = co_await std::move(task); }

Task<Status> count_together(Env& env, FakeKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await one.create("counter"));
  CO_RETURN_IF_ERROR(co_await one.write(*file, 0, "100"));
  CO_RETURN_IF_ERROR(co_await one.store(*file));
  Status first, second;
  TaskGroup group(env.loop());
  group.spawn(note(count_up(&one, 10), &first));
  group.spawn(note(count_up(&two, 10), &second));
  co_await group.join();
  EXPECT(first.ok());
  EXPECT(second.ok());
  CO_ASSIGN_OR_RETURN(std::string number, co_await one.read_all("counter"));
  EXPECT_EQ(number, "120");
  // A program that closes the file releases its locks.
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor other, co_await two.open("counter"));
  OpenFiles &here = one.mount.files(), &there = two.mount.files();
  CO_ASSIGN_OR_RETURN(net::LockOutcome outcome, co_await here.locks().lock(*file, exclusive_lock(), 0));
  EXPECT(outcome == net::LockOutcome::granted);
  CO_ASSIGN_OR_RETURN(outcome, co_await there.locks().lock(*other, exclusive_lock(), 0));
  EXPECT(outcome == net::LockOutcome::blocked);
  CO_ASSIGN_OR_RETURN(std::optional<AdvisoryLock> held, co_await there.locks().test_lock(*other, exclusive_lock()));
  EXPECT(held.has_value());
  CO_RETURN_IF_ERROR(co_await here.locks().unlock_closed(*file, exclusive_lock().owner));
  CO_ASSIGN_OR_RETURN(outcome, co_await there.locks().lock(*other, exclusive_lock(), 0));
  EXPECT(outcome == net::LockOutcome::granted);
  co_return Status();
}

// Disconnects the last machine until its locks are released.
Task<Status> lose_session(Env& env, MountedCluster cluster) {
  sim::World& world = *cluster.world;
  std::vector<sim::Machine*> here(1, &world.machine(world.machines())), nodes;
  for (std::size_t number = 1; number <= cluster.plan.nodes; ++number) nodes.push_back(&world.machine(number));
  world.network().partition(here, nodes);
  co_return co_await sleep_for(env, 2 * kSessionSilent);
}

Task<Status> lose_lock(Env& env, MountedCluster cluster) {
  FakeKernel kernel(env, cluster);
  OpenFiles& files = kernel.mount.files();
  CO_RETURN_IF_ERROR(co_await kernel.start());
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await kernel.create("locked"));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor other, co_await kernel.open("locked"));
  CO_ASSIGN_OR_RETURN(net::LockOutcome outcome, co_await files.locks().lock(*file, exclusive_lock(), 0));
  EXPECT(outcome == net::LockOutcome::granted);
  CO_RETURN_IF_ERROR(co_await kernel.write(*file, 0, "kept"));
  CO_RETURN_IF_ERROR(co_await kernel.store(*file));
  CO_RETURN_IF_ERROR(co_await lose_session(env, cluster));
  const Status written = co_await kernel.write(*file, 0, "late");
  EXPECT(!written.ok());
  const std::size_t dropped = kernel.dropped;
  cluster.world->network().heal_all();
  Status late = co_await kernel.store(*file);
  while (!late.ok() && may_succeed(late.error())) late = co_await kernel.store(*file);
  EXPECT(late.is(Code::expired));
  // Each program that has the file open learns of it, once.
  late = co_await kernel.store(*other);
  EXPECT(late.is(Code::expired));
  CO_RETURN_IF_ERROR(co_await kernel.store(*other));
  // The kernel does not keep what was refused.
  EXPECT_GT(kernel.dropped, dropped);
  CO_ASSIGN_OR_RETURN(OpenFiles::Opened again, co_await files.open(file->inode(), false));
  EXPECT(!again.keep_pages);
  again.descriptor.reset();
  CO_ASSIGN_OR_RETURN(std::string text, co_await kernel.read_all("locked"));
  EXPECT_EQ(text, "kept");
  // After the program has released its locks, it can write again.
  CO_RETURN_IF_ERROR(co_await files.locks().unlock_closed(*file, exclusive_lock().owner));
  CO_RETURN_IF_ERROR(co_await kernel.write(*file, 0, "free"));
  CO_RETURN_IF_ERROR(co_await kernel.store(*file));
  CO_ASSIGN_OR_RETURN(text, co_await kernel.read_all("locked"));
  EXPECT_EQ(text, "free");
  file.reset();
  other.reset();
  co_return co_await kernel.stop();
}

Task<Status> lose_shared_lock(Env& env, MountedCluster cluster) {
  FakeKernel kernel(env, cluster);
  OpenFiles& files = kernel.mount.files();
  CO_RETURN_IF_ERROR(co_await kernel.start());
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await kernel.create("locked"));
  AdvisoryLock first = exclusive_lock(), second = exclusive_lock();
  first.exclusive = false;
  first.end = second.begin = 10;
  CO_ASSIGN_OR_RETURN(net::LockOutcome outcome, co_await files.locks().lock(*file, first, 0));
  EXPECT(outcome == net::LockOutcome::granted);
  CO_RETURN_IF_ERROR(co_await lose_session(env, cluster));
  cluster.world->network().heal_all();
  auto refused = co_await files.locks().lock(*file, second, 0);
  EXPECT(refused.is(Code::expired));
  refused = co_await files.locks().lock(*file, second, 0);
  EXPECT(refused.is(Code::expired));
  CO_RETURN_IF_ERROR(co_await files.locks().unlock(*file, first));
  CO_ASSIGN_OR_RETURN(outcome, co_await files.locks().lock(*file, second, 0));
  EXPECT(outcome == net::LockOutcome::granted);
  file.reset();
  co_return co_await kernel.stop();
}

Task<void> wait_for_lock(Env* env, FakeKernel* kernel, ClientSession::Ticket ticket, std::optional<Instant>* ended) {
  const Id file;
  auto answer = co_await kernel->session.lock(file, "", exclusive_lock(), ticket);
  const bool withdrawn = answer.ok() && answer->outcome == net::LockOutcome::withdrawn;
  EXPECT(withdrawn);
  *ended = env->now();
}

Task<Status> interrupt_without_nodes(Env& env, MountedCluster cluster) {
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  CO_RETURN_IF_ERROR(co_await lose_session(env, cluster));
  const ClientSession::Ticket ticket = kernel.session.new_ticket();
  std::optional<Instant> ended;
  TaskGroup group(env.loop());
  group.spawn(wait_for_lock(&env, &kernel, ticket, &ended));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(10)));
  EXPECT(!ended.has_value());
  const Instant interrupted = env.now();
  kernel.session.interrupt(ticket);
  co_await group.join();
  EXPECT(*ended - interrupted < seconds(5));
  cluster.world->network().heal_all();
  co_return co_await kernel.stop();
}

Task<Status> close_locked(Env&, FakeKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await one.create("locked"));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor other, co_await two.open("locked"));
  OpenFiles &here = one.mount.files(), &there = two.mount.files();
  AdvisoryLock whole = exclusive_lock();
  whole.kind = LockKind::whole;
  for (const AdvisoryLock& lock : {exclusive_lock(), whole}) {
    CO_ASSIGN_OR_RETURN(net::LockOutcome outcome, co_await here.locks().lock(*file, lock, 0));
    EXPECT(outcome == net::LockOutcome::granted);
    // A program closes the file, but the owner of the lock is the open file.
    CO_RETURN_IF_ERROR(co_await here.locks().unlock_closed(*file, exclusive_lock().owner + 1));
    CO_ASSIGN_OR_RETURN(outcome, co_await there.locks().lock(*other, lock, 0));
    EXPECT(outcome == net::LockOutcome::blocked);
  }
  EXPECT(file->has_locks());
  CO_RETURN_IF_ERROR(co_await here.locks().unlock_all(*file));
  EXPECT(!file->has_locks());
  for (const AdvisoryLock& lock : {exclusive_lock(), whole}) {
    CO_ASSIGN_OR_RETURN(net::LockOutcome outcome, co_await there.locks().lock(*other, lock, 0));
    EXPECT(outcome == net::LockOutcome::granted);
  }
  co_return Status();
}

// One program writes under a lock what cannot be stored; another one releases its own lock.
Task<Status> unlock_beside_writer(Env&, FakeKernel& kernel) {
  OpenFiles& files = kernel.mount.files();
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await kernel.create("locked"));
  CO_RETURN_IF_ERROR(co_await kernel.write(*file, 0, "old "));
  CO_RETURN_IF_ERROR(co_await kernel.store(*file));
  AdvisoryLock written = exclusive_lock(), read;
  written.end = read.begin = 10;
  read.owner = written.owner + 1;
  for (const AdvisoryLock& lock : {written, read}) {
    CO_ASSIGN_OR_RETURN(net::LockOutcome outcome, co_await files.locks().lock(*file, lock, 0));
    EXPECT(outcome == net::LockOutcome::granted);
  }
  CO_RETURN_IF_ERROR(co_await kernel.write(*file, 0, "late"));
  files.extend(*file, chunker::kFileSizeMax + 1);
  Status stored = co_await kernel.store(*file);
  EXPECT(stored.is(Code::too_large));
  (void)(co_await files.locks().unlock(*file, read)).ok();
  CO_ASSIGN_OR_RETURN(std::string text, co_await kernel.read(*file, 0, 4));
  EXPECT_EQ(text, "late");
  // The writer cannot keep its changes beyond its lock.
  stored = co_await files.locks().unlock(*file, written);
  EXPECT(stored.is(Code::too_large));
  CO_ASSIGN_OR_RETURN(text, co_await kernel.read(*file, 0, 4));
  EXPECT_EQ(text, "old ");
  co_return Status();
}

// A log is rotated here, so that the handle of the open file contains its old name, which another file has now.
Task<Status> link_renamed(Env& env, FakeKernel& kernel) {
  Mount& mount = kernel.mount;
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor log, co_await kernel.create("log"));
  const std::string lines(50'000, 'a');
  CO_RETURN_IF_ERROR(co_await kernel.write(*log, 0, lines));
  CO_RETURN_IF_ERROR(co_await kernel.store(*log));
  const OpenFilesOptions usual;
  CO_RETURN_IF_ERROR(co_await sleep_for(env, 2 * usual.pin_after));
  CO_RETURN_IF_ERROR(co_await mount.rename(mount.root(), "log", mount.root(), "log.1", RenameMode::replace));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor fresh, co_await kernel.create("log"));
  CO_ASSIGN_OR_RETURN(Mount::Entry linked, co_await mount.link(log->inode(), mount.root(), "archive"));
  EXPECT(linked.inode == &log->inode());
  CO_ASSIGN_OR_RETURN(std::string text, co_await kernel.read_all("archive"));
  EXPECT(text == lines);
  // The kernel copies the bytes instead.
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor target, co_await kernel.create("copy"));
  auto copied = co_await mount.files().copy(*log, 0, *target, 0, lines.size());
  EXPECT(copied.is(Code::unsupported));
  co_return Status();
}

// A log is rotated elsewhere, and the new one is removed here.
Task<Status> remove_new_log(Env& env, FakeKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor log, co_await one.create("log"));
  CO_RETURN_IF_ERROR(co_await one.write(*log, 0, "first "));
  const OpenFilesOptions usual;
  CO_RETURN_IF_ERROR(co_await sleep_for(env, 2 * usual.pin_after));
  Mount& other = two.mount;
  CO_RETURN_IF_ERROR(co_await other.rename(other.root(), "log", other.root(), "log.1", RenameMode::replace));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor fresh, co_await two.create("log"));
  fresh.reset();
  net::LookUpFileRequest request;
  request.path = "/log";
  CO_ASSIGN_OR_RETURN(net::LookUpFileResponse found, co_await two.client.files.look_up(request, seconds(5)));
  CO_RETURN_IF_ERROR(co_await one.mount.remove(one.mount.root(), "log", RemoveWhat::file));
  // It was not open here, so it is not kept.
  request.path = found.handle;
  auto gone = co_await two.client.files.look_up(request, seconds(5));
  EXPECT(gone.is(Code::not_found));
  CO_ASSIGN_OR_RETURN(FileStatus status, co_await one.mount.status(log->inode()));
  EXPECT_EQ(status.links, 1);
  CO_RETURN_IF_ERROR(co_await one.write(*log, 0, "second", true));
  CO_RETURN_IF_ERROR(co_await one.store(*log));
  CO_ASSIGN_OR_RETURN(std::string text, co_await two.read_all("log.1"));
  EXPECT_EQ(text, "first second");
  co_return Status();
}

Task<Status> set_time_while_storing(Env& env, MountedCluster cluster) {
  constexpr FileTime kTime = 1'000'000'000'000'000'000;
  FakeKernel one(env, cluster), two(env, cluster);
  CO_RETURN_IF_ERROR(co_await one.start());
  CO_RETURN_IF_ERROR(co_await two.start());
  for (const std::size_t size : {std::size_t(10), std::size_t(50'000)}) {
    const std::string name = "file" + std::to_string(size);
    CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await one.create(name));
    CO_RETURN_IF_ERROR(co_await one.write(*file, 0, std::string(size, 'a')));
    Status first;
    TaskGroup group(env.loop());
    group.spawn(note(one.store(*file), &first));
    // These bytes are written, and the time is set, while the earlier bytes are being stored.
    CO_RETURN_IF_ERROR(co_await one.write(*file, size, "b"));
    AttributeChange change;
    change.modified = kTime;
    CO_ASSIGN_OR_RETURN(FileStatus status, co_await one.mount.set(file->inode(), change, std::nullopt));
    EXPECT_EQ(status.modified, kTime);
    co_await group.join();
    EXPECT(first.ok());
    CO_RETURN_IF_ERROR(co_await one.store(*file));
    CO_ASSIGN_OR_RETURN(Mount::Entry seen, co_await two.mount.look_up(two.mount.root(), name));
    EXPECT_EQ(seen.status.size, size + 1);
    EXPECT_EQ(seen.status.modified, kTime);
    // A later change counts again.
    CO_RETURN_IF_ERROR(co_await one.write(*file, 0, "c"));
    CO_RETURN_IF_ERROR(co_await one.store(*file));
    CO_ASSIGN_OR_RETURN(seen, co_await two.mount.look_up(two.mount.root(), name));
    EXPECT_NE(seen.status.modified, kTime);
    file.reset();
  }
  CO_RETURN_IF_ERROR(co_await one.stop());
  co_return co_await two.stop();
}

Task<Status> open_after_change(Env&, FakeKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await one.create("file"));
  CO_ASSIGN_OR_RETURN(MountedInode * inode, co_await two.find("file"));
  CO_RETURN_IF_ERROR(co_await one.write(*file, 0, "text"));
  CO_RETURN_IF_ERROR(co_await one.store(*file));
  // The kernel of the second mount still has the old size.
  CO_ASSIGN_OR_RETURN(OpenFiles::Opened opened, co_await two.mount.files().open(*inode, false));
  EXPECT_EQ(two.outdated, 1);
  opened.descriptor.reset();
  CO_ASSIGN_OR_RETURN(opened, co_await two.mount.files().open(*inode, false));
  EXPECT_EQ(two.outdated, 1);
  opened.descriptor.reset();
  co_return Status();
}

}  // namespace

TEST_CASE("a removed file that is open can exceed the memory for buffers") { MountRig().run(write_removed); }

TEST_CASE("an open file stays usable when another mount renames or removes it") {
  MountRig().run(change_names_elsewhere);
}

TEST_CASE("locks exclude other mounts, and show what was written under them") { MountRig().run(count_together); }

TEST_CASE("a mount that has lost a lock does not write under it") { MountRig().run(lose_lock); }

TEST_CASE("a program that has lost a lock gets no further one before it has released it") {
  MountRig().run(lose_shared_lock);
}

TEST_CASE("a program that waits for a lock can be interrupted while no node is reachable") {
  MountRig().run(interrupt_without_nodes);
}

TEST_CASE("locks that belong to an open file of a mount end with it") { MountRig().run(close_locked); }

TEST_CASE("a program that unlocks a mounted file leaves the changes of others") {
  MountRig().run(unlock_beside_writer);
}

TEST_CASE("a mounted file that was renamed while it is open is linked by its new name") {
  MountRig().run(link_renamed);
}

TEST_CASE("removing a name in a mount leaves the open file that had it before") { MountRig().run(remove_new_log); }

TEST_CASE("a time of modification that a program sets outlasts earlier bytes that are stored later") {
  MountRig().run(set_time_while_storing);
}

TEST_CASE("opening a file that another mount has changed makes the kernel ask for its attributes") {
  MountRig().run(open_after_change);
}

}  // namespace vnetfs::node
