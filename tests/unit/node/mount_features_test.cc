// Times of access, watched files, copies of ranges, long listings, snapshots, and the reports of mounts.
#include "node/server/sessions/mount_reports.h"
#include "tests/sim/fabric.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

Task<Result<OpenFiles::Descriptor>> stored_file(FakeKernel& kernel, std::string name, std::string text) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await kernel.create(name));
  CO_RETURN_IF_ERROR(co_await kernel.write(*file, 0, std::move(text)));
  CO_RETURN_IF_ERROR(co_await kernel.store(*file));
  file.reset();
  co_return co_await kernel.open(std::move(name));
}

// Returns the inode after the time of access has had time to be stored.
Task<Result<Inode>> read_and_wait(Env& env, FakeKernel& kernel, OpenFiles::Use& file) {
  kernel.mount.access_times().note_read(file.inode());
  CO_RETURN_IF_ERROR(co_await sleep_for(env, AccessTimes::kStoreAfter + seconds(5)));
  co_return co_await kernel.client.names.stat("/read", false, seconds(5));
}

Task<Status> store_access_times(Env& env, FakeKernel& kernel) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await stored_file(kernel, "read", "text"));
  CO_ASSIGN_OR_RETURN(const Inode before, co_await kernel.client.names.stat("/read", false, seconds(5)));
  // The clock of this machine may be behind those of the nodes.
  while (env.clock().wall_now().time_since_epoch().count() <= before.attributes.changed)
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
  CO_ASSIGN_OR_RETURN(const Inode first, co_await read_and_wait(env, kernel, *file));
  EXPECT(first.attributes.accessed > before.attributes.modified);
  EXPECT_EQ(first.attributes.modified, before.attributes.modified);
  EXPECT_EQ(first.attributes.changed, before.attributes.changed);
  EXPECT_EQ(first.version, before.version);
  CO_ASSIGN_OR_RETURN(const Inode second, co_await read_and_wait(env, kernel, *file));
  EXPECT_EQ(second.attributes.accessed, first.attributes.accessed);
  // A time that a program sets after it has read the file stays.
  AttributeChange change;
  change.accessed = 5;
  CO_RETURN_IF_ERROR(co_await kernel.mount.set(file->inode(), change, std::nullopt));
  kernel.mount.access_times().note_read(file->inode());
  CO_RETURN_IF_ERROR(co_await kernel.mount.set(file->inode(), change, std::nullopt));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, AccessTimes::kStoreAfter + seconds(5)));
  CO_ASSIGN_OR_RETURN(const Inode set, co_await kernel.client.names.stat("/read", false, seconds(5)));
  EXPECT_EQ(set.attributes.accessed, 5);
  co_return Status();
}

Task<Status> store_times_of_files_read_ahead(Env& env, FakeKernel& one, FakeKernel& two) {
  constexpr int kFiles = 12;
  // A new cluster stores no content beside an inode.
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(30)));
  AttributeChange long_ago;
  long_ago.accessed = 5;
  for (int number = 0; number < kFiles; ++number) {
    CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await stored_file(one, std::to_string(number), "text"));
    CO_RETURN_IF_ERROR(co_await one.mount.set(file->inode(), long_ago, std::nullopt));
  }
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(30)));
  int without_handle = 0;
  for (int number = 0; number < kFiles; ++number) {
    CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await two.open(std::to_string(number)));
    without_handle += (*file)->handle.empty();
    two.mount.access_times().note_read(file->inode());
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(50)));
  }
  EXPECT(without_handle > 0);
  CO_RETURN_IF_ERROR(co_await sleep_for(env, AccessTimes::kStoreAfter + seconds(5)));
  for (int number = 0; number < kFiles; ++number) {
    CO_ASSIGN_OR_RETURN(Inode read, co_await one.client.names.stat("/" + std::to_string(number), false, seconds(5)));
    EXPECT(read.attributes.accessed > 5);
  }
  co_return Status();
}

Task<Status> watch_open_file(Env& env, MountedCluster cluster) {
  MountOptions options;
  options.timeout = seconds(3);
  FakeKernel one(env, cluster, options), two(env, cluster);
  CO_RETURN_IF_ERROR(co_await one.start());
  CO_RETURN_IF_ERROR(co_await two.start());
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor written, co_await stored_file(two, "watched", "old"));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await one.open("watched"));
  one.mount.files().watched().watch(*file);
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(5)));
  EXPECT_EQ(one.dropped, 0);
  CO_RETURN_IF_ERROR(co_await two.write(*written, 0, "new"));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
  EXPECT_EQ(one.dropped, 1);
  CO_ASSIGN_OR_RETURN(const std::string text, co_await one.read(*file, 0, 10));
  EXPECT_EQ(text, "new");

  sim::World& world = *cluster.world;
  for (std::size_t node = 1; node <= cluster.plan.nodes; ++node) {
    const std::vector<sim::Machine*> here(1, &world.machine(world.machines())), there(1, &world.machine(node));
    world.network().partition(here, there);
  }
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
  EXPECT_EQ(one.dropped, 2);
  auto stale = co_await one.read(*file, 0, 10);
  EXPECT(!stale.ok());
  world.network().heal_all();
  file.reset();
  written.reset();
  CO_RETURN_IF_ERROR(co_await one.stop());
  co_return co_await two.stop();
}

Task<Status> copy_ranges(Env& env, FakeKernel& one, FakeKernel& two) {
  constexpr std::size_t kCopied = 100'000;
  std::string source, target(200'000, 't');
  while (source.size() < 300'000) source += std::to_string(env.random().next());
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor from, co_await stored_file(one, "from", source));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor to, co_await one.create("to"));
  CO_RETURN_IF_ERROR(co_await one.write(*to, 0, target));
  OpenFiles& files = one.mount.files();
  CO_ASSIGN_OR_RETURN(std::uint64_t count, co_await files.copy(*from, 7, *to, 150'001, kCopied));
  EXPECT_EQ(count, kCopied);
  target.replace(150'001, kCopied, source, 7, kCopied);
  // Within a file, and only up to its end.
  CO_ASSIGN_OR_RETURN(count, co_await files.copy(*to, target.size() - kCopied, *to, 0, kCopied + 10));
  EXPECT_EQ(count, kCopied);
  target.replace(0, kCopied, source, 7, kCopied);
  from.reset();
  CO_RETURN_IF_ERROR(co_await one.mount.remove(one.mount.root(), "from", RemoveWhat::file));
  CO_ASSIGN_OR_RETURN(const std::string here, co_await one.read(*to, 0, UINT32_MAX));
  CO_ASSIGN_OR_RETURN(const std::string there, co_await two.read_all("to"));
  EXPECT(here == target);
  EXPECT(there == target);
  co_return Status();
}

Task<Status> fill_mount_reports(Env& env) {
  constexpr std::size_t kScale = 3;
  MountReports reports(env, kScale);
  net::MountActivity activity;
  activity.recent.bytes_written = 1;
  std::size_t greedy = 0;
  while (reports.add("greedy", env.random().id(), activity).ok()) ++greedy;
  EXPECT_EQ(greedy, kScale * MountReports::kMountsMax / 2);
  EXPECT(reports.add("other", env.random().id(), activity).ok());
  EXPECT_EQ(env.metrics().total("vortex_mount_written_bytes_total"), greedy + 1);
  EXPECT_EQ(reports.list("other", std::nullopt).reports.size(), 1);
  net::ListMountReportsResponse page = reports.list(std::nullopt, std::nullopt);
  std::size_t listed = page.reports.size();
  for (; page.more; listed += page.reports.size()) page = reports.list(std::nullopt, page.reports.back().session);
  EXPECT_EQ(listed, greedy + 1);
  const Status slept = co_await sleep_for(env, MountReports::kKeptFor + seconds(2));
  EXPECT(reports.list(std::nullopt, std::nullopt).reports.empty());
  co_await reports.stop();
  co_return slept;
}

Task<Status> seek_in_long_listing(Env&, FakeKernel& kernel) {
  constexpr std::uint64_t kFirst = 1000, kCount = 1010;
  NewInode made;
  made.type = FileType::directory;
  CO_ASSIGN_OR_RETURN(const Mount::Entry directory, co_await kernel.mount.make(kernel.mount.root(), "long", made));
  made.type = FileType::fifo;
  for (std::uint64_t i = 0; i < kCount; ++i)
    CO_RETURN_IF_ERROR(co_await kernel.mount.make(*directory.inode, std::to_string(kFirst + i), made));
  const auto stream = kernel.mount.open_directory(*directory.inode);
  DirectoryStream::Listed listed;
  std::vector<std::uint64_t> positions;
  for (std::uint64_t i = 0; i < kCount; ++i) {
    positions.push_back(listed.next);
    CO_ASSIGN_OR_RETURN(listed, co_await stream->read(listed.next));
    EXPECT((listed.entry && listed.entry->name == std::to_string(kFirst + i)));
  }
  CO_RETURN_IF_ERROR(co_await kernel.mount.remove(*directory.inode, std::to_string(kFirst + 5), RemoveWhat::file));
  const std::array<std::uint64_t, 2> starts = {2, 500};
  for (const std::uint64_t start : starts) {
    listed.next = positions[start];
    for (std::uint64_t i = start; i <= kCount; ++i) {
      if (i == 5) continue;
      CO_ASSIGN_OR_RETURN(listed, co_await stream->read(listed.next));
      EXPECT_EQ(listed.entry ? listed.entry->name : "", i < kCount ? std::to_string(kFirst + i) : "");
    }
  }
  co_return Status();
}

Task<Status> inherit_directory_group(Env&, FakeKernel& kernel) {
  NewInode made;
  made.type = FileType::directory;
  made.mode = 02775;
  made.gid = 7;
  CO_ASSIGN_OR_RETURN(const Mount::Entry shared, co_await kernel.mount.make(kernel.mount.root(), "shared", made));
  made.mode = 0755;
  made.gid = 8;
  CO_ASSIGN_OR_RETURN(const Mount::Entry below, co_await kernel.mount.make(*shared.inode, "below", made));
  made.type = FileType::regular;
  CO_RETURN_IF_ERROR(co_await kernel.mount.make(*below.inode, "f", made));
  CO_RETURN_IF_ERROR(co_await kernel.mount.sync(kernel.mount.root()));
  CO_ASSIGN_OR_RETURN(const Inode file, co_await kernel.client.names.stat("/shared/below/f", false, seconds(5)));
  EXPECT_EQ(file.attributes.gid, 7);
  EXPECT_EQ(file.attributes.mode, 0755);
  co_return Status();
}

Task<Status> choose_unused_inodes(Env& env, FakeKernel& kernel) {
  CO_ASSIGN_OR_RETURN(const OpenFiles::Descriptor open, co_await stored_file(kernel, "open", "text"));
  NewInode made;
  made.type = FileType::fifo;
  CO_ASSIGN_OR_RETURN(const Mount::Entry older, co_await kernel.mount.make(kernel.mount.root(), "older", made));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(5)));
  CO_ASSIGN_OR_RETURN(const Mount::Entry newer, co_await kernel.mount.make(kernel.mount.root(), "newer", made));
  DirectoryCache::tell(*newer.inode, env.now());
  CO_RETURN_IF_ERROR(co_await kernel.mount.sync(kernel.mount.root()));
  EXPECT_EQ(kernel.mount.least_used(10).size(), 2);
  EXPECT((kernel.mount.least_used(1).at(0) == older.inode));
  co_return Status();
}

Task<Status> mount_snapshot_as_root(Env& env, MountedCluster cluster) {
  MountOptions options;
  options.path = "/.snapshots/then";
  FakeKernel present(env, cluster), past(env, cluster, options);
  CO_RETURN_IF_ERROR(co_await present.start());
  CO_RETURN_IF_ERROR(co_await stored_file(present, "f", "old"));
  CO_RETURN_IF_ERROR(co_await present.client.names.create_snapshot("/", "then", seconds(30)));
  CO_RETURN_IF_ERROR(co_await present.mount.remove(present.mount.root(), "f", RemoveWhat::file));
  CO_RETURN_IF_ERROR(co_await past.start());
  CO_ASSIGN_OR_RETURN(const std::string text, co_await past.read_all("f"));
  EXPECT_EQ(text, "old");
  const auto created = co_await past.create("new");
  EXPECT(!created.ok());
  CO_RETURN_IF_ERROR(co_await past.stop());
  co_return co_await present.stop();
}

}  // namespace

TEST_CASE("a mount stores the first read after a change as the time of access, and changes nothing else") {
  MountRig().run(store_access_times);
}

TEST_CASE("a mount stores the time of access of files that it has read ahead") {
  MountRig().run(store_times_of_files_read_ahead);
}

TEST_CASE("a mount drops the pages of an open file when it was changed, or when the cluster is unreachable") {
  MountRig().run(watch_open_file);
}

TEST_CASE("a mount copies ranges by reference") { MountRig().run(copy_ranges); }

TEST_CASE("a node keeps the reports of a limited number of mounts for a limited time") {
  sim::World world(1);
  EXPECT(world.run(world.add_machine(), fill_mount_reports).ok());
}

TEST_CASE("positions in a listing of several pages stay valid after a removal") {
  MountRig().run(seek_in_long_listing);
}
TEST_CASE("new entries inherit the group of a set-group-ID directory") { MountRig().run(inherit_directory_group); }
TEST_CASE("a mount gives up the oldest inodes first, and no open ones") { MountRig().run(choose_unused_inodes); }
TEST_CASE("a snapshot can be the root of a mount") { MountRig().run(mount_snapshot_as_root); }

}  // namespace vnetfs::node
