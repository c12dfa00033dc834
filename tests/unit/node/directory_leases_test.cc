// Entries that a mount buffers under write leases on directories. In the simulator, only what needs no request takes no
// time.
#include "node/client/remote/remote_quotas.h"
#include "node/model/protocol/client_lease_messages.h"
#include "node/model/schema/snapshot.h"
#include "node/server/settings/ancestors.h"
#include "tests/scenarios/access_keys.h"
#include "tests/sim/fabric.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

constexpr Duration kTimeout = seconds(30);
// Until the partitions of a new cluster have their replicas, no content is stored beside an inode.
constexpr Duration kReplicated = seconds(30);

// Its entries stay in the buffer until they are needed, or their lease is idle.
struct BufferingKernel {
  static MountOptions options() {
    MountOptions options;
    options.entries.lease_after = 1;
    options.entries.idle = options.entries.store_after = seconds(10);
    return options;
  }
  BufferingKernel(Env& env, const MountedCluster& cluster) : kernel(env, cluster, options()), mount(kernel.mount) {}

  // Leaves the root leased, if that is possible.
  Task<Status> lease_root(std::string first) {
    CO_RETURN_IF_ERROR(co_await mount.make(mount.root(), std::move(first), NewInode()));
    (void)(co_await mount.look_up(mount.root(), "missing")).ok();
    co_return Status();
  }
  Task<Result<MountedInode*>> make(MountedInode& directory, std::string name, FileType type) {
    NewInode made;
    made.type = type;
    made.mode = 0750;
    if (type == FileType::symlink) made.target = "below/file";
    CO_ASSIGN_OR_RETURN(const Mount::Entry entry, co_await mount.make(directory, std::move(name), std::move(made)));
    co_return entry.inode;
  }
  // Creates, writes and closes a file.
  Task<Result<MountedInode*>> put(MountedInode& directory, std::string name, std::string text) {
    CO_ASSIGN_OR_RETURN(Mount::Created file, co_await mount.create(directory, std::move(name), NewInode()));
    CO_RETURN_IF_ERROR(co_await kernel.write(*file.descriptor, 0, std::move(text)));
    CO_RETURN_IF_ERROR(co_await mount.files().flush(*file.descriptor));
    co_return file.entry.inode;
  }

  FakeKernel kernel;
  Mount& mount;
};

using BufferingTest = Task<Status> (*)(Env&, BufferingKernel&, FakeKernel&);

template <BufferingTest test>
Task<Status> with_buffering(Env& env, MountedCluster cluster) {
  BufferingKernel one(env, cluster);
  FakeKernel two(env, cluster);
  CO_RETURN_IF_ERROR(co_await one.kernel.start());
  CO_RETURN_IF_ERROR(co_await two.start());
  CO_RETURN_IF_ERROR(co_await sleep_for(env, kReplicated));
  Status done = co_await one.lease_root("first");
  if (done.ok()) done = co_await test(env, one, two);
  const Status stopped = co_await one.kernel.stop();
  CO_RETURN_IF_ERROR(co_await two.stop());
  co_return done.ok() ? stopped : done;
}

Task<std::string> content_at(FakeKernel& kernel, std::string path) {
  auto file = co_await kernel.client.files.open(std::move(path), kTimeout);
  if (!file.ok()) co_return file.error().to_string();
  co_return std::string(as_text(file->content.value_or(ByteVector())));
}

Task<Status> buffer_tree(Env& env, BufferingKernel& one, FakeKernel& two) {
  const Instant began = env.now();
  CO_ASSIGN_OR_RETURN(MountedInode * top, co_await one.make(one.mount.root(), "top", FileType::directory));
  CO_ASSIGN_OR_RETURN(MountedInode * below, co_await one.make(*top, "below", FileType::directory));
  CO_ASSIGN_OR_RETURN(MountedInode * file, co_await one.put(*below, "draft", "text"));
  CO_RETURN_IF_ERROR(co_await one.mount.rename(*below, "draft", *below, "file", RenameMode::replace));
  CO_RETURN_IF_ERROR(co_await one.make(*top, "link", FileType::symlink));
  AttributeChange change;
  change.modified = 12345;
  change.uid = 7;
  CO_ASSIGN_OR_RETURN(const FileStatus of_file, co_await one.mount.set(*file, change, std::nullopt));
  CO_ASSIGN_OR_RETURN(const FileStatus of_below, co_await one.mount.set(*below, change, std::nullopt));
  CO_ASSIGN_OR_RETURN(const FileStatus of_top, co_await one.mount.status(*top));
  CO_ASSIGN_OR_RETURN(OpenFiles::Opened opened, co_await one.mount.files().open(*file, false));
  CO_ASSIGN_OR_RETURN(std::string text, co_await one.kernel.read(*opened.descriptor, 0, 100));
  EXPECT_EQ(text, "text");
  auto old_name = co_await one.mount.look_up(*below, "draft");
  EXPECT(old_name.is(Code::not_found));
  EXPECT(env.now() == began);

  text = co_await content_at(two, "/top/link");
  EXPECT_EQ(text, "text");
  const std::map<std::string, FileStatus> shown = {
      {"/top", of_top}, {"/top/below", of_below}, {"/top/below/file", of_file}};
  for (const auto& [path, status] : shown) {
    CO_ASSIGN_OR_RETURN(const Inode inode, co_await two.client.names.stat(path, false, kTimeout));
    const FileStatus stored = status_of(inode);
    EXPECT((stored.number == status.number && stored.uid == status.uid && stored.mode == status.mode));
    EXPECT((stored.modified == status.modified && stored.changed == status.changed));
  }
  // The file was open while it got its id.
  CO_RETURN_IF_ERROR(co_await one.kernel.write(*opened.descriptor, 4, " and more"));
  CO_RETURN_IF_ERROR(co_await one.mount.files().flush(*opened.descriptor));
  text = co_await content_at(two, "/top/below/file");
  EXPECT_EQ(text, "text and more");
  co_return Status();
}

Task<Status> meet_buffered_names(Env&, BufferingKernel& one, FakeKernel& two) {
  RemoteNamespace& names = two.client.names;
  std::map<std::string, MountedInode*> directories;
  for (const std::string name : {"a", "b", "c", "d", "e"}) {
    CO_ASSIGN_OR_RETURN(directories[name], co_await one.make(one.mount.root(), name, FileType::directory));
  }
  CO_RETURN_IF_ERROR(co_await one.mount.entries().store_all());
  for (const auto& [name, directory] : directories) {
    CO_ASSIGN_OR_RETURN(MountedInode * file, co_await one.put(*directory, "file", name));
    EXPECT(file->buffered != nullptr);
    const Attributes usual;
    if (name == "a") {
      auto made = co_await names.make_symlink("x", "/a/file", usual, kTimeout);
      EXPECT(made.is(Code::exists));
    } else if (name == "b") {
      Status removed = co_await names.remove("/b", RemoveWhat::directory, kTimeout);
      EXPECT(removed.is(Code::not_empty));
    } else if (name == "c") {
      CO_RETURN_IF_ERROR(co_await names.rename("/c/file", "/c/moved", true, kTimeout));
    } else {
      const std::string after = name == "d" ? "" : "e";
      CO_ASSIGN_OR_RETURN(const DetailedListing page, co_await names.list("/" + name, after, 1, kTimeout));
      EXPECT_EQ(page.entries.size(), 1u);
    }
  }
  EXPECT_EQ(one.mount.entries().losses(), 0u);
  co_return Status();
}

// Each new lease ends the one that was not used for the longest time, and that is the parent's turn.
Task<Status> lease_many(Env&, BufferingKernel& one, FakeKernel& two) {
  std::vector<MountedInode*> directories;
  for (int number = 0; number < 300; ++number) {
    CO_ASSIGN_OR_RETURN(directories.emplace_back(),
                        co_await one.make(one.mount.root(), std::to_string(number), FileType::directory));
  }
  CO_RETURN_IF_ERROR(co_await one.mount.entries().store_all());
  for (std::size_t number = 45; number < 300; ++number)
    CO_RETURN_IF_ERROR(co_await one.make(*directories[number], "below", FileType::directory));
  const std::vector<std::string> paths = {"/45/below", "/46/below", "/299/below"};
  for (const std::string& path : paths) CO_RETURN_IF_ERROR(co_await two.client.names.stat(path, false, kTimeout));
  co_return Status();
}

// All leases are on one path.
Task<Status> lease_deep(Env&, BufferingKernel& one, FakeKernel& two) {
  MountedInode* directory = &one.mount.root();
  std::string path;
  for (int level = 0; level < 300; ++level) {
    CO_ASSIGN_OR_RETURN(directory, co_await one.make(*directory, "d", FileType::directory));
    CO_RETURN_IF_ERROR(co_await one.mount.sync(*directory));
    path += "/d";
  }
  CO_RETURN_IF_ERROR(co_await two.client.names.stat(path, false, kTimeout));
  co_return Status();
}

Task<Status> sync_buffered(Env&, BufferingKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(MountedInode * directory, co_await one.make(one.mount.root(), "new", FileType::directory));
  CO_ASSIGN_OR_RETURN(Mount::Created file, co_await one.mount.create(*directory, "synced", NewInode()));
  CO_RETURN_IF_ERROR(co_await one.kernel.write(*file.descriptor, 0, "text"));
  CO_RETURN_IF_ERROR(co_await one.mount.files().sync(*file.descriptor));
  EXPECT((!directory->buffered && !file.entry.inode->buffered));
  // More than one chunk.
  CO_ASSIGN_OR_RETURN(MountedInode * large, co_await one.put(*directory, "large", std::string(20'000, 'x')));
  EXPECT(!large->buffered);
  CO_ASSIGN_OR_RETURN(const Inode stored, co_await two.client.names.stat("/new/large", false, kTimeout));
  EXPECT((stored.size == 20'000 && stored.manifest));
  co_return Status();
}

Task<Status> snapshot_buffered(Env&, BufferingKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(MountedInode * top, co_await one.make(one.mount.root(), "top", FileType::directory));
  CO_ASSIGN_OR_RETURN(MountedInode * below, co_await one.make(*top, "below", FileType::directory));
  CO_RETURN_IF_ERROR(co_await one.mount.sync(*below));
  CO_ASSIGN_OR_RETURN(MountedInode * file, co_await one.put(*below, "file", "text"));
  EXPECT(file->buffered != nullptr);
  CO_RETURN_IF_ERROR(co_await two.client.names.create_snapshot("/top", "now", kTimeout));
  const std::string text = co_await content_at(two, "/top/.snapshots/now/below/file");
  EXPECT_EQ(text, "text");
  co_return Status();
}

// Each level of directories takes a round trip, so that storing them takes longer than a member waits before it
// responds.
Task<Status> snapshot_slow_mount(Env& env, MountedCluster cluster) {
  BufferingKernel one(env, cluster);
  CO_RETURN_IF_ERROR(co_await one.kernel.start());
  CO_RETURN_IF_ERROR(co_await sleep_for(env, kReplicated));
  CO_RETURN_IF_ERROR(co_await one.lease_root("first"));
  MountedInode* directory = &one.mount.root();
  std::string path = "/.snapshots/now";
  for (int level = 0; level < 15; ++level) {
    CO_ASSIGN_OR_RETURN(directory, co_await one.make(*directory, "d", FileType::directory));
    path += "/d";
  }
  CO_ASSIGN_OR_RETURN(MountedInode * file, co_await one.put(*directory, "file", "text"));
  EXPECT(file->buffered != nullptr);
  sim::World& world = *cluster.world;
  for (std::size_t node = 1; node <= cluster.plan.nodes; ++node)
    world.network().slow(world.machine(world.machines()), world.machine(node), milliseconds(200), 0);
  CO_RETURN_IF_ERROR(co_await one.kernel.client.names.create_snapshot("/", "now", kTimeout));
  const std::string text = co_await content_at(one.kernel, path + "/file");
  EXPECT_EQ(text, "text");
  co_return co_await one.kernel.stop();
}

Task<Status> limit_buffered(Env& env, BufferingKernel& one, FakeKernel& two) {
  CO_RETURN_IF_ERROR(co_await one.put(one.mount.root(), "before", std::string(2000, 'x')));
  CO_RETURN_IF_ERROR(co_await set_quota(two.client.names, "/", 1000, std::nullopt, kTimeout));
  const std::string text = co_await content_at(two, "/before");
  EXPECT_EQ(text.size(), 2000u);
  CO_RETURN_IF_ERROR(co_await set_quota(two.client.names, "/", 2001, std::nullopt, kTimeout));
  for (const std::string name : {"at once", "later"}) {
    CO_RETURN_IF_ERROR(co_await one.lease_root("empty " + name));
    auto refused = co_await one.put(one.mount.root(), name, "text");
    EXPECT((!refused.ok() && is_quota_exceeded(refused.error())));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(6)));
  }
  EXPECT_EQ(one.mount.entries().losses(), 0u);
  co_return Status();
}

// The lease ends, and the mount is not told.
Task<Status> store_after_revocation(Env& env, BufferingKernel& one, FakeKernel& two) {
  CO_RETURN_IF_ERROR(co_await one.put(one.mount.root(), "free", "kept"));
  CO_ASSIGN_OR_RETURN(Mount::Created taken, co_await one.mount.create(one.mount.root(), "taken", NewInode()));
  const WriteLease lease = one.mount.leases().held(one.mount.root().id).lease;
  net::ReturnWriteLeaseRequest end;
  end.session = lease.session;
  end.lease.file = one.mount.root().id;
  end.lease.hold = lease.hold;
  CO_RETURN_IF_ERROR(co_await two.client.files.call<net::ReturnWriteLease>(end, true, kTimeout));
  const Attributes usual;
  const ByteVector other = to_vector(as_bytes("other"));
  CO_RETURN_IF_ERROR(co_await two.client.files.store_small("/taken", other, usual, two.client.names.change(kTimeout)));

  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
  std::string text = co_await content_at(two, "/free");
  EXPECT_EQ(text, "kept");
  CO_ASSIGN_OR_RETURN(text, co_await one.kernel.read_all("taken"));
  EXPECT_EQ(text, "other");
  Status reported = co_await one.mount.files().flush(*taken.descriptor);
  EXPECT(!reported.ok());
  reported = co_await one.mount.sync(one.mount.root());
  EXPECT(!reported.ok());
  EXPECT_EQ(one.mount.entries().losses(), 1u);
  co_return Status();
}

Task<Result<AddedEntries>> send_entries(FakeKernel& kernel, std::vector<NewEntry> entries, Change change) {
  op::ChangeEntries added;
  added.entries = std::move(entries);
  CO_ASSIGN_OR_RETURN(const ChangeResult result, co_await kernel.client.files.apply(FileChange("/", added, change)));
  co_return result.added;
}

Task<Status> send_hostile_entries(Env& env, MountedCluster cluster) {
  FakeKernel root(env, cluster);
  CO_RETURN_IF_ERROR(co_await root.start());
  RemoteNamespace& names = root.client.names;
  std::vector<NewEntry> entries(2);
  entries[0].name = entries[1].name = "a";
  auto added = co_await send_entries(root, entries, names.change(kTimeout));
  EXPECT(added.is(Code::invalid_argument));
  for (const std::string name : {"..", "x/y", ".snapshots"}) {
    entries[1].name = name;
    added = co_await send_entries(root, entries, names.change(kTimeout));
    EXPECT(added.is(Code::invalid_path));
  }
  entries[1].name = "b";
  entries[1].content.resize(5000);
  added = co_await send_entries(root, entries, names.change(kTimeout));
  EXPECT(added.is(Code::too_large));

  // Equal seeds give different ids, and a request that arrives twice does not bring back what was removed.
  entries[1].content.clear();
  const Change change = names.change(kTimeout);
  CO_ASSIGN_OR_RETURN(const AddedEntries first, co_await send_entries(root, entries, change));
  EXPECT(first.entries[0].id != first.entries[1].id);
  CO_RETURN_IF_ERROR(co_await names.remove("/a", RemoveWhat::file, kTimeout));
  CO_ASSIGN_OR_RETURN(const AddedEntries second, co_await send_entries(root, entries, change));
  EXPECT((second.entries[0].id.is_zero() && second.entries[1].id == first.entries[1].id));

  for (const std::string rule : {"r:/", "w:/"}) {
    CO_ASSIGN_OR_RETURN(cluster.key, co_await sim::make_key(root.client, rule));
    FakeKernel limited(env, cluster);
    CO_RETURN_IF_ERROR(co_await limited.client.session.connect(kTimeout));
    const net::LeaseDirectoryRequest of_root{.directory = "/", .hold = env.random().id()};
    auto leased = co_await limited.mount.leases().acquire_directory(kRootDirectory, of_root);
    EXPECT(leased.is(Code::permission_denied));
    added = co_await send_entries(limited, entries, names.change(kTimeout));
    EXPECT_EQ(added.is(Code::permission_denied), rule == "r:/");
    CO_RETURN_IF_ERROR(co_await limited.stop());
  }
  co_return co_await root.stop();
}

Task<Status> list_behind_snapshots(Env&, FakeKernel& kernel) {
  CO_RETURN_IF_ERROR(co_await kernel.create("file"));
  for (int number = 0; number < 8; ++number)
    CO_RETURN_IF_ERROR(co_await kernel.client.names.create_snapshot("/", std::to_string(number), kTimeout));
  CO_ASSIGN_OR_RETURN(const DetailedListing page, co_await kernel.client.names.list("/", "", 1, kTimeout));
  EXPECT_EQ(page.entries.size(), 1u);
  co_return Status();
}

// The directory is moved under a quota that is used up.
Task<Status> wait_for_space(Env& env, BufferingKernel& one, FakeKernel& two) {
  Mount& mount = one.mount;
  CO_ASSIGN_OR_RETURN(MountedInode * limited, co_await one.make(mount.root(), "limited", FileType::directory));
  CO_RETURN_IF_ERROR(co_await one.make(*limited, "filler", FileType::regular));
  CO_RETURN_IF_ERROR(co_await set_quota(two.client.names, "/limited", 1000, std::nullopt, kTimeout));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(40)));
  // Moving the leased directory itself would recall its lease, and count what was buffered.
  CO_ASSIGN_OR_RETURN(MountedInode * outer, co_await one.make(mount.root(), "outer", FileType::directory));
  CO_ASSIGN_OR_RETURN(MountedInode * moved, co_await one.make(*outer, "moved", FileType::directory));
  CO_RETURN_IF_ERROR(co_await one.put(*moved, "old", std::string(800, 'o')));
  CO_RETURN_IF_ERROR(co_await mount.sync(*moved));
  CO_ASSIGN_OR_RETURN(MountedInode * file, co_await one.put(*moved, "new", std::string(800, 'n')));
  CO_RETURN_IF_ERROR(co_await two.client.names.rename("/outer", "/limited/outer", true, kTimeout));
  // The lease stays in use, and the file buffered, until the members have forgotten the former parents.
  const Instant forgotten = env.now() + Ancestors::kKnownFor * 3 / 2;
  for (int number = 0; env.now() < forgotten; ++number) {
    auto made = co_await one.make(*moved, std::to_string(number), FileType::regular);
    if (!made.ok() && !is_quota_exceeded(made.error())) co_return made.error();
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(200)));
  }
  CO_RETURN_IF_ERROR(co_await sleep_for(env, 2 * kTimeout));
  EXPECT(file->buffered != nullptr);
  const Status refused = co_await mount.sync(*moved);
  EXPECT((!refused.ok() && is_quota_exceeded(refused.error())));
  CO_RETURN_IF_ERROR(co_await mount.remove(*moved, "old", RemoveWhat::file));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, kTimeout));
  const std::string text = co_await content_at(two, "/limited/outer/moved/new");
  EXPECT(text == std::string(800, 'n'));
  co_return Status();
}

Task<Status> wait_for_disks(Env& env, BufferingKernel& one, FakeKernel& two) {
  Mount& mount = one.mount;
  CO_ASSIGN_OR_RETURN(MountedInode * own, co_await one.make(mount.root(), "own", FileType::directory));
  RemoteNamespace& names = two.client.names;
  const Attributes usual;
  constexpr int kOthers = 12;
  for (int number = 0; number < kOthers; ++number)
    CO_RETURN_IF_ERROR(co_await names.make_directory("/other" + std::to_string(number), false, usual, kTimeout));
  auto leave_free = [](std::uint64_t bytes) {
    for (std::size_t number = 1; number <= sim::ClusterPlan().nodes; ++number) {
      sim::Drive& drive = sim::World::current()->machine(number).drive();
      drive.set_capacity(drive.space().used + bytes);
    }
  };
  leave_free(4 * kMiB);
  // Until all leaders have noticed. New names keep the lease in use. Once it has ended, no new one is granted, so the
  // loop must not take longer than necessary.
  const ByteVector filler(500, 'x');
  for (int refusing = 0, names_made = 0; refusing < kOthers;) {
    const std::string path = "/other" + std::to_string(refusing) + "/filler";
    auto stored = co_await two.client.files.store_small(path, filler, usual, names.change(kTimeout));
    if (!stored.ok() && !stored.is(Code::no_space)) co_return stored.error();
    refusing += !stored.ok();
    CO_RETURN_IF_ERROR(co_await one.make(*own, std::to_string(++names_made), FileType::regular));
    if (stored.ok()) CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(50)));
  }
  CO_ASSIGN_OR_RETURN(MountedInode * file, co_await one.put(*own, "new", "closed"));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, 2 * kTimeout));
  EXPECT(file->buffered != nullptr);
  const Status refused = co_await mount.sync(*own);
  EXPECT(refused.is(Code::no_space));
  leave_free(10 * kGiB);
  CO_RETURN_IF_ERROR(co_await sleep_for(env, kTimeout));
  const std::string text = co_await content_at(two, "/own/new");
  EXPECT_EQ(text, "closed");
  EXPECT_EQ(mount.entries().losses(), 0u);
  co_return Status();
}

Task<Status> read_ahead_beside_lease(Env&, BufferingKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(MountedInode * outer, co_await one.make(one.mount.root(), "outer", FileType::directory));
  CO_ASSIGN_OR_RETURN(MountedInode * own, co_await one.make(*outer, "own", FileType::directory));
  CO_RETURN_IF_ERROR(co_await one.mount.sync(*outer));
  CO_ASSIGN_OR_RETURN(MountedInode * file, co_await one.put(*own, "new", "closed"));
  net::ListTreeRequest request{.path = "/outer"};
  request.query.below = Below::read_ahead;
  CO_ASSIGN_OR_RETURN(TreePage page, co_await two.client.files.call<net::ListTree>(request, true, kTimeout));
  EXPECT((page.entries.size() == 1 && page.entries.front().abridged && file->buffered != nullptr));
  // The leader has no entry in the directory, and must not take it for empty.
  const net::ListObjectsRequest objects{.path = "/outer"};
  CO_ASSIGN_OR_RETURN(const ObjectPage rows, co_await two.client.files.call<net::ListObjects>(objects, true, kTimeout));
  EXPECT((rows.end == PageEnd::irregular && file->buffered != nullptr));
  request.query.below = Below::everything;
  CO_ASSIGN_OR_RETURN(page, co_await two.client.files.call<net::ListTree>(request, true, kTimeout));
  EXPECT_EQ(page.entries.size(), 2u);
  co_return Status();
}

Task<Status> repeat_batch_late(Env& env, FakeKernel& kernel) {
  std::vector<NewEntry> entries(1);
  entries[0].name = "removed";
  Change change = kernel.client.names.change(kTimeout);
  CO_RETURN_IF_ERROR(co_await send_entries(kernel, entries, change));
  CO_RETURN_IF_ERROR(co_await kernel.client.names.remove("/removed", RemoveWhat::file, kTimeout));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, kOperationsKept * 5 / 4));
  change.is_retry = true;
  CO_RETURN_IF_ERROR(co_await send_entries(kernel, entries, change));
  auto found = co_await kernel.find("removed");
  EXPECT(found.is(Code::not_found));
  co_return Status();
}

Task<void> take_snapshot(FakeKernel* kernel) {
  auto taken = co_await kernel->client.names.create_snapshot("/", "now", kTimeout);
  EXPECT(taken.ok());
}

Task<Status> snapshot_stalled_mount(Env&, FakeKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(const Inode before, co_await two.client.names.create_snapshot("/", "before", kTimeout));
  EXPECT(!is_unconfirmed(before));
  net::LeaseDirectoryRequest lease;
  CO_ASSIGN_OR_RETURN(lease.session, co_await one.session.session(kTimeout));
  CO_RETURN_IF_ERROR(co_await two.client.names.make_directory("/leased", false, Attributes(), kTimeout));
  lease.directory = "/leased";
  CO_RETURN_IF_ERROR(co_await one.client.files.call<net::LeaseDirectory>(lease, true, kTimeout));
  CO_ASSIGN_OR_RETURN(const Inode stalled, co_await two.client.names.create_snapshot("/", "stalled", kTimeout));
  EXPECT(is_unconfirmed(stalled));
  CO_ASSIGN_OR_RETURN(const auto listed, co_await two.client.names.list("/.snapshots", "before", 1, kTimeout));
  EXPECT(is_unconfirmed(listed.entries.at(0).inode));
  co_return Status();
}

Task<Status> pass_silent_mount(Env& env, FakeKernel& one, FakeKernel& two) {
  CO_RETURN_IF_ERROR(co_await two.client.names.make_directory("/leased/below", true, Attributes(), kTimeout));
  CO_RETURN_IF_ERROR(co_await two.client.names.make_directory("/other", false, Attributes(), kTimeout));
  CO_RETURN_IF_ERROR(co_await two.client.names.make_symlink("x", "/leased/old", Attributes(), kTimeout));
  net::LeaseDirectoryRequest lease;
  CO_ASSIGN_OR_RETURN(lease.session, co_await one.session.session(kTimeout));
  for (const std::string directory : {"/leased", "/other"}) {
    lease.directory = directory;
    CO_RETURN_IF_ERROR(co_await one.client.files.call<net::LeaseDirectory>(lease, true, kTimeout));
  }
  const Instant began = env.now();
  for (const std::string name : {"old", "below", "old", "below"}) {
    CO_ASSIGN_OR_RETURN(MountedInode * leased, co_await two.find("leased"));
    CO_RETURN_IF_ERROR(co_await two.mount.status(*leased));
    CO_RETURN_IF_ERROR(co_await two.mount.look_up(*leased, name));
  }
  EXPECT((env.now() > began + kWriteLeaseMarked && env.now() < began + 2 * kWriteLeaseMarked));
  net::ListTreeRequest bucket;
  bucket.path = "/";
  bucket.query.passes_silent = true;
  for (int round = 0; round < 2; ++round) {
    CO_ASSIGN_OR_RETURN(const TreePage page, co_await two.client.files.call<net::ListTree>(bucket, true, kTimeout));
    EXPECT_EQ(page.entries.size(), 4);
  }
  bucket.path = "/leased/missing";
  EXPECT((co_await two.client.files.call<net::ListTree>(bucket, true, kTimeout)).is(Code::not_found));
  const net::LookUpFileRequest passed{.path = bucket.path, .handle = false, .passes_silent = true};
  EXPECT((co_await two.client.files.call<net::LookUpFile>(passed, true, kTimeout)).is(Code::not_found));
  CO_RETURN_IF_ERROR(co_await two.client.names.list("/leased", "", 9, kTimeout, true));
  EXPECT(env.now() < began + kWriteLeaseSilent + kWriteLeaseMarked);
  // The holder may have this name in its buffer.
  const auto missing = co_await two.client.names.stat("/leased/new", false, kTimeout);
  EXPECT((missing.is(Code::not_found) && env.now() > began + kWriteLeaseTrusted));
  co_return Status();
}

Task<void> expect_bucket_with_file(FakeKernel* kernel) {
  net::ListTreeRequest bucket{.path = "/"};
  bucket.query.passes_silent = true;
  const auto page = co_await kernel->client.files.call<net::ListTree>(bucket, true, kTimeout);
  EXPECT((page.ok() && page->entries.size() == 1));
}

// The holder hears the recalls, but takes long, as on a slow link.
Task<Status> await_slow_mount(Env& env, FakeKernel& one, FakeKernel& two) {
  net::LeaseDirectoryRequest lease{.directory = "/"};
  CO_ASSIGN_OR_RETURN(lease.session, co_await one.session.session(kTimeout));
  const net::Target member = one.client.session.any_member();
  const net::CallOptions options(kTimeout);
  CO_RETURN_IF_ERROR(co_await one.client.session.peers().call<net::LeaseDirectory>(member, lease, options));
  TaskGroup listing(env.loop());
  listing.spawn(expect_bucket_with_file(&two));
  const net::WatchWriteLeasesRequest watch{.session = lease.session};
  for (const Instant until = env.now() + 3 * kWriteLeaseSilent; env.now() < until;)
    CO_RETURN_IF_ERROR(co_await one.client.session.peers().call<net::WatchWriteLeases>(member, watch, options));
  op::ChangeEntries batch;
  batch.session = lease.session;
  batch.entries.emplace_back().name = "file";
  CO_RETURN_IF_ERROR(co_await one.client.files.apply(FileChange("/", batch, one.client.names.change(kTimeout))));
  co_await listing.join();
  co_return Status();
}

// The holder does not ask for recalls, as if it could not reach the member that has granted the lease.
Task<Status> snapshot_silent_mount(Env& env, FakeKernel& one, FakeKernel& two) {
  net::LeaseDirectoryRequest lease;
  CO_ASSIGN_OR_RETURN(lease.session, co_await one.session.session(kTimeout));
  lease.directory = "/";
  CO_RETURN_IF_ERROR(co_await one.client.files.call<net::LeaseDirectory>(lease, true, kTimeout));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
  TaskGroup snapshot(env.loop());
  snapshot.spawn(take_snapshot(&two));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(3)));
  NewEntry entry;
  entry.name = "file";
  op::ChangeEntries batch;
  batch.session = lease.session;
  batch.entries.push_back(entry);
  CO_RETURN_IF_ERROR(co_await one.client.files.apply(FileChange("/", batch, one.client.names.change(kTimeout))));
  net::ReturnWriteLeaseRequest end;
  end.session = lease.session;
  end.lease.file = one.mount.root().id;
  CO_RETURN_IF_ERROR(co_await one.client.files.call<net::ReturnWriteLease>(end, true, kTimeout));
  co_await snapshot.join();
  CO_RETURN_IF_ERROR(co_await two.client.names.stat("/.snapshots/now/file", false, kTimeout));
  co_return Status();
}

}  // namespace

TEST_CASE("a mount makes a tree without a request, and others find it as the mount has shown it") {
  MountRig().run(with_buffering<buffer_tree>);
}

TEST_CASE("changes and listings of other clients meet buffered names") {
  MountRig().run(with_buffering<meet_buffered_names>);
}

TEST_CASE("a mount makes more directories than it keeps leased") {
  MountRig().run(with_buffering<lease_many>);
  MountRig().run(with_buffering<lease_deep>);
}

TEST_CASE("a new file is stored with its directories by fsync(), or by close() if it is large") {
  MountRig().run(with_buffering<sync_buffered>);
}

TEST_CASE("a snapshot has the files that a mount has buffered") { MountRig().run(with_buffering<snapshot_buffered>); }

TEST_CASE("a snapshot waits for a mount that takes seconds to store its files") { MountRig().run(snapshot_slow_mount); }

TEST_CASE("under a quota, a mount buffers no entries") { MountRig().run(with_buffering<limit_buffered>); }

TEST_CASE("entries of a revoked lease are stored if their names are free, and reported as lost otherwise") {
  MountRig().run(with_buffering<store_after_revocation>);
}

TEST_CASE("a member checks the entries that a client has buffered") { MountRig().run(send_hostile_entries); }

TEST_CASE("a short page of a directory with many snapshots has an entry") { MountRig().run(list_behind_snapshots); }

TEST_CASE("buffered entries that a full partition refuses are stored when there is space") {
  MountRig().run(with_buffering<wait_for_disks>);
}

TEST_CASE("a listing that reads ahead leaves out a directory with buffered entries, and does not recall its lease") {
  MountRig().run(with_buffering<read_ahead_beside_lease>);
}

TEST_CASE("buffered entries that a quota refuses are stored when there is room") {
  MountRig().run(with_buffering<wait_for_space>);
}

TEST_CASE("a batch of entries that is repeated after a long outage brings back no removed file") {
  MountRig().run(repeat_batch_late);
}

TEST_CASE("a snapshot says that a mount has not stored its files") { MountRig().run(snapshot_stalled_mount); }

TEST_CASE("a mount that does not respond holds up paths through its directory, and listings of its bucket, briefly") {
  MountRig().run(pass_silent_mount);
}

TEST_CASE("the listing of a bucket waits for a mount that is slow") { MountRig().run(await_slow_mount); }

TEST_CASE("a snapshot waits for a mount that has lost contact with its member") {
  MountRig().run(snapshot_silent_mount);
}

}  // namespace vnetfs::node
