// What programs have written to a mount is stored, or they are told: when files are removed and restored, and when the
// cluster is in trouble.
#include "net/messages/members.h"
#include "node/client/remote/remote_trash.h"
#include "tests/scenarios/access_keys.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

constexpr Duration kTroubleTimeout = seconds(30);

Task<Status> enable_trash(Env&, FakeKernel& kernel) {
  DirectorySettings policy;
  policy.trash_s = 3600;
  CO_RETURN_IF_ERROR(co_await kernel.client.names.change_settings("/", SettingsChange::of(policy), kTroubleTimeout));
  co_return Status();
}

Task<Status> restore_from_trash(Env& env, FakeKernel& kernel, std::string path) {
  RemoteTrash trash(env, kernel.client.files, kernel.client.names, kTroubleTimeout);
  const TrashFilter all;
  CO_RETURN_IF_ERROR(co_await trash.restore(std::move(path), all, ""));
  co_return Status();
}

Task<Result<MountedInode*>> make_mounted_directory(Mount& mount, std::string name) {
  NewInode made;
  made.type = FileType::directory;
  CO_ASSIGN_OR_RETURN(const Mount::Entry entry, co_await mount.make(mount.root(), std::move(name), made));
  co_return entry.inode;
}

Task<Status> write_restored(Env& env, FakeKernel& one, FakeKernel& two) {
  CO_RETURN_IF_ERROR(co_await enable_trash(env, two));
  for (const std::string name : {"open", "closed"}) {
    CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await one.create(name));
    CO_RETURN_IF_ERROR(co_await one.write(*file, 0, "named "));
    CO_RETURN_IF_ERROR(co_await one.mount.remove(one.mount.root(), name, RemoveWhat::file));
    CO_RETURN_IF_ERROR(co_await one.write(*file, 6, "removed "));
    if (name == "open") CO_RETURN_IF_ERROR(co_await restore_from_trash(env, two, "/open"));
    CO_RETURN_IF_ERROR(co_await one.write(*file, 14, "synced"));
    CO_RETURN_IF_ERROR(co_await one.store(*file));
    file.reset();
    if (name == "closed") CO_RETURN_IF_ERROR(co_await restore_from_trash(env, two, "/closed"));
    CO_ASSIGN_OR_RETURN(const std::string text, co_await two.read_all(name));
    EXPECT_EQ(text, "named removed synced");
  }
  co_return Status();
}

// A mount of /home, with a key for nothing else.
Task<Result<std::unique_ptr<FakeKernel>>> mount_home(Env& env, MountedCluster cluster, FakeKernel& root) {
  CO_RETURN_IF_ERROR(co_await root.start());
  CO_RETURN_IF_ERROR(co_await make_mounted_directory(root.mount, "home"));
  CO_ASSIGN_OR_RETURN(cluster.key, co_await sim::make_key(root.client, "rw:/home"));
  MountOptions options;
  options.path = "/home";
  auto home = std::make_unique<FakeKernel>(env, cluster, options);
  CO_RETURN_IF_ERROR(co_await home->start());
  co_return home;
}

Task<Status> outlive_directory(Env& env, MountedCluster cluster) {
  FakeKernel root(env, cluster);
  CO_ASSIGN_OR_RETURN(const std::unique_ptr<FakeKernel> home, co_await mount_home(env, cluster, root));
  Mount& mount = home->mount;
  CO_ASSIGN_OR_RETURN(MountedInode * directory, co_await make_mounted_directory(mount, "temporary"));
  CO_ASSIGN_OR_RETURN(Mount::Created file, co_await mount.create(*directory, "file", NewInode()));
  CO_RETURN_IF_ERROR(co_await mount.remove(*directory, "file", RemoveWhat::file));
  CO_RETURN_IF_ERROR(co_await mount.remove(mount.root(), "temporary", RemoveWhat::directory));
  for (const std::size_t size : {10u, 200'000u, 20u}) {
    const std::string written(size, char('a' + size % 26));
    CO_RETURN_IF_ERROR(co_await home->write(*file.descriptor, 0, written));
    CO_RETURN_IF_ERROR(co_await home->store(*file.descriptor));
    CO_ASSIGN_OR_RETURN(const std::string text, co_await home->read(*file.descriptor, 0, size));
    EXPECT(text == written);
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
  }
  file.descriptor.reset();
  CO_RETURN_IF_ERROR(co_await home->stop());
  co_return co_await root.stop();
}

// The file is renamed elsewhere before it is kept, and the name that is removed here belongs to another one.
Task<Status> remove_successor(Env&, FakeKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await one.create("log"));
  CO_RETURN_IF_ERROR(co_await one.write(*file, 0, "text"));
  CO_RETURN_IF_ERROR(co_await two.client.names.rename("/log", "/log.1", true, kTroubleTimeout));
  CO_RETURN_IF_ERROR(co_await two.create("log"));
  CO_RETURN_IF_ERROR(co_await one.mount.remove(one.mount.root(), "log", RemoveWhat::file));
  CO_RETURN_IF_ERROR(co_await one.write(*file, 4, "!"));
  CO_RETURN_IF_ERROR(co_await one.mount.files().flush(*file));
  CO_ASSIGN_OR_RETURN(const std::string text, co_await two.read_all("log.1"));
  EXPECT_EQ(text, "text!");
  co_return Status();
}

// In a new cluster, the first node has the only votes.
Task<Status> await_three_voters(Env& env, Session& session) {
  auto complete = [](const net::PartitionReport& it) {
    return std::ranges::count(it.members, true, &net::PartitionReplica::voter) == 3 && it.lag == 0;
  };
  while (true) {
    CO_ASSIGN_OR_RETURN(auto report, co_await session.report(net::status::kPartitions, kTroubleTimeout));
    if (std::ranges::count_if(report.partitions, complete) == report.partitions_total) co_return Status();
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(100)));
  }
}

// The node to which the first mount sends its append is suspended, and the second mount appends meanwhile.
Task<Status> append_past_silent_node(Env& env, MountedCluster cluster) {
  FakeKernel one(env, cluster), two(env, cluster);
  CO_RETURN_IF_ERROR(co_await one.start());
  CO_RETURN_IF_ERROR(co_await two.start());
  CO_RETURN_IF_ERROR(co_await await_three_voters(env, one.client.session));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor here, co_await two.create("log"));
  CO_ASSIGN_OR_RETURN(here, co_await one.open("log"));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor there, co_await two.open("log"));
  CO_RETURN_IF_ERROR(co_await two.write(*there, 0, "two\n", true));
  CO_RETURN_IF_ERROR(co_await two.store(*there));
  const net::Target gateway = one.client.session.next();
  one.client.session.ended(gateway);
  const auto number = static_cast<std::size_t>(gateway.address.host.back() - '0');
  cluster.world->machine(number).pause();
  CO_RETURN_IF_ERROR(co_await one.write(*here, 0, "one\n", true));
  CO_RETURN_IF_ERROR(co_await one.store(*here));
  cluster.world->machine(number).resume();
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
  CO_ASSIGN_OR_RETURN(const std::string text, co_await two.read_all("log"));
  EXPECT_EQ(text, "two\none\n");
  here.reset();
  there.reset();
  CO_RETURN_IF_ERROR(co_await one.stop());
  co_return co_await two.stop();
}

Task<Status> restore_mounted_directory(Env& env, MountedCluster cluster) {
  FakeKernel root(env, cluster);
  CO_ASSIGN_OR_RETURN(const std::unique_ptr<FakeKernel> home, co_await mount_home(env, cluster, root));
  CO_RETURN_IF_ERROR(co_await enable_trash(env, root));
  CO_RETURN_IF_ERROR(co_await home->create("file"));
  for (const bool noticed : {true, false}) {
    CO_RETURN_IF_ERROR(co_await root.client.names.remove("/home/file", RemoveWhat::file, kTroubleTimeout));
    CO_RETURN_IF_ERROR(co_await root.client.names.remove("/home", RemoveWhat::directory, kTroubleTimeout));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
    if (noticed) {
      auto missing = co_await home->mount.status(home->mount.root());
      EXPECT(missing.is(Code::not_found));
    }
    CO_RETURN_IF_ERROR(co_await restore_from_trash(env, root, "/home"));
    // The kernel asks for the attributes of a directory before it looks up a name.
    CO_RETURN_IF_ERROR(co_await home->mount.status(home->mount.root()));
    CO_RETURN_IF_ERROR(co_await home->read_all("file"));
  }
  CO_RETURN_IF_ERROR(co_await home->stop());
  co_return co_await root.stop();
}

// Each eviction replaces the secret.
Task<Status> outlive_secrets(Env& env, MountedCluster cluster) {
  FakeKernel root(env, cluster);
  CO_ASSIGN_OR_RETURN(const std::unique_ptr<FakeKernel> home, co_await mount_home(env, cluster, root));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await home->create("removed"));
  CO_RETURN_IF_ERROR(co_await home->mount.remove(home->mount.root(), "removed", RemoveWhat::file));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor renamed, co_await home->create("old"));
  CO_RETURN_IF_ERROR(co_await home->store(*renamed));
  CO_RETURN_IF_ERROR(
      co_await home->mount.rename(home->mount.root(), "old", home->mount.root(), "new", RenameMode::replace));
  const net::ReplaceSecretRequest replace;
  for (int secret = 0; secret < 2; ++secret) {
    CO_RETURN_IF_ERROR(co_await root.client.session.ask<net::ReplaceSecret>(replace, kTroubleTimeout));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, kTroubleTimeout));
  }
  CO_RETURN_IF_ERROR(co_await home->write(*renamed, 0, "text"));
  CO_RETURN_IF_ERROR(co_await home->store(*renamed));
  renamed.reset();
  CO_RETURN_IF_ERROR(co_await home->write(*file, 0, "text"));
  CO_RETURN_IF_ERROR(co_await home->store(*file));
  file.reset();
  CO_RETURN_IF_ERROR(co_await home->stop());
  co_return co_await root.stop();
}

// Another machine replaces the name between the kernel's look-up and its request.
Task<Status> change_replaced(Env&, FakeKernel& one, FakeKernel& two) {
  std::vector<AttributeChange> changes(4);
  changes[0].mode = 0600;
  changes[1].gid = 7;
  changes[2].modified = 1;
  changes[3].xattrs.emplace_back().name = "user.mark";
  const std::array<std::optional<std::uint32_t>, 2> owners = {0u, std::nullopt};
  for (const AttributeChange& change : changes) {
    for (const std::optional<std::uint32_t> owner : owners) {
      CO_RETURN_IF_ERROR(co_await two.mount.make(two.mount.root(), "file", NewInode()));
      CO_ASSIGN_OR_RETURN(const Mount::Entry next, co_await two.mount.make(two.mount.root(), "next", NewInode()));
      CO_ASSIGN_OR_RETURN(MountedInode * found, co_await one.find("file"));
      CO_RETURN_IF_ERROR(co_await two.client.names.rename("/next", "/file", false, kTroubleTimeout));
      const auto set = co_await one.mount.set(*found, change, std::nullopt, owner);
      const std::string why = set.ok() ? "" : set.error().to_string();
      CAPTURE(why);
      EXPECT((set.ok() && set->links == 0 && set->mode == change.mode.value_or(0)));
      CO_ASSIGN_OR_RETURN(const Inode successor, co_await two.client.names.stat("/file", false, kTroubleTimeout));
      EXPECT_EQ(successor.version, next.inode->shown);
      CO_RETURN_IF_ERROR(co_await two.client.names.remove("/file", RemoveWhat::file, kTroubleTimeout));
    }
  }
  co_return Status();
}

Task<void> expect_success(Task<Status> call) {
  const Status done = co_await std::move(call);
  const std::string why = done.ok() ? "" : done.error().to_string();
  EXPECT_EQ(why, "");
}

Task<Status> write_and_sync(FakeKernel& kernel, OpenFiles::Use& file, std::string text) {
  CO_RETURN_IF_ERROR(co_await kernel.write(file, 0, std::move(text), true));
  co_return co_await kernel.store(file);
}

void pause_nodes(sim::World& world, Duration lasts) {
  for (std::size_t number = 1; number <= 3; ++number) {
    world.machine(number).pause();
    world.after(lasts, [&world, number] { world.machine(number).resume(); });
  }
}

void cut_power_of_nodes(sim::World& world, Duration lasts) {
  for (std::size_t number = 1; number <= 3; ++number) {
    world.after(Duration(0), [&world, number] { world.machine(number).power_cut(); });
    world.after(lasts, [&world, number] { world.machine(number).start(); });
  }
}

// A database holds a lock, and other programs use the mount, while all nodes are away.
Task<Status> wait_out_outage(Env& env, MountedCluster cluster) {
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  kernel.mount.wait_out_outages();
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor log, co_await kernel.create("log"));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor table, co_await kernel.create("table"));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor cold, co_await kernel.create("cold"));
  const std::string large(700'000, 't');
  CO_RETURN_IF_ERROR(co_await write_and_sync(kernel, *cold, large + "cold"));
  AdvisoryLock lock;
  lock.exclusive = true;
  CO_RETURN_IF_ERROR(co_await kernel.mount.files().locks().lock(*log, lock, 0));
  const Duration outage = cluster.seed <= 2 ? kRetryTimeMax * 4 / 5 : 4 * kRetryTimeMax;
  (cluster.seed % 2 == 0 ? pause_nodes : cut_power_of_nodes)(*cluster.world, outage);
  const Instant began = env.now();
  TaskGroup programs(env.loop());
  programs.spawn(expect_success(write_and_sync(kernel, *log, "commit")));
  programs.spawn(expect_success(write_and_sync(kernel, *table, large)));
  programs.spawn(expect_success(without_response(kernel.read(*cold, 0, 100))));
  if (outage < kRetryTimeMax)
    programs.spawn(expect_success(without_response(make_mounted_directory(kernel.mount, "made"))));
  co_await programs.join();
  EXPECT(env.now() - began >= outage / 2);
  CO_RETURN_IF_ERROR(co_await write_and_sync(kernel, *log, " again"));
  CO_RETURN_IF_ERROR(co_await kernel.mount.files().locks().unlock_all(*log));
  CO_ASSIGN_OR_RETURN(const std::string text, co_await kernel.read_all("log"));
  EXPECT_EQ(text, "commit again");
  CO_ASSIGN_OR_RETURN(const std::string stored, co_await kernel.read_all("table"));
  EXPECT(stored == large);
  // Unmounting does not wait for ever.
  CO_RETURN_IF_ERROR(co_await kernel.write(*log, 0, "lost"));
  pause_nodes(*cluster.world, std::chrono::hours(1));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(40)));
  for (OpenFiles::Descriptor* file : {&log, &table, &cold}) file->reset();
  const Instant stopping = env.now();
  const Status stopped = co_await kernel.stop();
  EXPECT(!stopped.ok());
  EXPECT(env.now() - stopping < seconds(90));
  co_return Status();
}

}  // namespace

TEST_CASE("a change of attributes in a mount reaches the file whose name was just replaced") {
  MountRig().run(change_replaced);
}

TEST_CASE("calls of a mount wait out an outage, and keep their locks") {
  for (const std::uint64_t seed : {1u, 2u, 3u, 4u}) MountRig(seed).run(wait_out_outage);
}

TEST_CASE("a mounted file that is restored from the trash has what was written after its removal") {
  MountRig().run(write_restored);
}

TEST_CASE("a mounted file can be written after it and its directory were removed") {
  MountRig().run(outlive_directory);
}

TEST_CASE("a log that is rotated right after it was opened loses nothing") { MountRig().run(remove_successor); }

TEST_CASE("a contended append succeeds while a node is suspended") { MountRig().run(append_past_silent_node); }

TEST_CASE("a mount works again when its directory is restored from the trash") {
  MountRig().run(restore_mounted_directory);
}

TEST_CASE("a removed or renamed file that is open stays usable when the cluster secret is replaced twice") {
  MountRig().run(outlive_secrets);
}

}  // namespace vnetfs::node
