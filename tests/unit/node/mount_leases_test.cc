// Directories that mounts keep under read leases. In the simulator, only what needs no request takes no time.
#include "tests/sim/fabric.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

// Looks the name up until the directory is kept.
Task<Status> keep_root(Env& env, FakeKernel& kernel, std::string name) {
  for (int tries = 0; kernel.mount.cached_directories() == 0; ++tries) {
    if (tries == 1000) co_return Error(Code::timed_out, "the mount does not keep the directory");
    auto found = co_await kernel.find(name);
    if (!found.ok() && !found.is(Code::not_found)) co_return found.error();
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(20)));
  }
  co_return Status();
}

Task<Result<std::vector<std::string>>> names_in_root(Mount& mount) {
  std::unique_ptr<DirectoryStream> stream = mount.open_directory(mount.root());
  std::vector<std::string> names;
  std::uint64_t position = 0;
  while (true) {
    CO_ASSIGN_OR_RETURN(DirectoryStream::Listed listed, co_await stream->read(position));
    if (listed.entry == nullptr) co_return names;
    names.push_back(listed.entry->name);
    position = listed.next;
  }
}

Task<Status> store(FakeKernel& kernel, std::string name, std::string text) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await kernel.create(std::move(name)));
  CO_RETURN_IF_ERROR(co_await kernel.write(*file, 0, std::move(text)));
  co_return co_await kernel.store(*file);
}

// Everything that a program can ask about a file and its directory.
Task<Status> look_around(FakeKernel& kernel, std::string expected) {
  CO_ASSIGN_OR_RETURN(MountedInode * inode, co_await kernel.find("file"));
  CO_ASSIGN_OR_RETURN(FileStatus status, co_await kernel.mount.status(*inode));
  EXPECT_EQ(status.size, expected.size());
  auto missing = co_await kernel.find("missing");
  EXPECT(missing.is(Code::not_found));
  CO_ASSIGN_OR_RETURN(std::string text, co_await kernel.read_all("file"));
  EXPECT_EQ(text, expected);
  CO_ASSIGN_OR_RETURN(std::vector<std::string> names, co_await names_in_root(kernel.mount));
  EXPECT_EQ(names.size(), 1);
  co_return Status();
}

// A new cluster transfers leaderships until they are balanced, and recalls all leases under them.
constexpr Duration kUntilBalanced = seconds(30);

Task<Status> keep_directory(Env& env, MountedCluster cluster) {
  CO_RETURN_IF_ERROR(co_await sleep_for(env, kUntilBalanced));
  FakeKernel one(env, cluster), two(env, cluster);
  CO_RETURN_IF_ERROR(co_await one.start());
  CO_RETURN_IF_ERROR(co_await two.start());
  CO_RETURN_IF_ERROR(co_await store(one, "file", "first"));
  CO_RETURN_IF_ERROR(co_await keep_root(env, two, "file"));
  CO_RETURN_IF_ERROR(co_await look_around(two, "first"));
  // After some seconds, nothing is used any more because it is recent.
  for (int i = 0; i < 10; ++i) {
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
    const Instant began = env.now();
    CO_RETURN_IF_ERROR(co_await look_around(two, "first"));
    EXPECT(env.now() == began);
  }
  EXPECT_EQ(two.expirations, 0);

  // This also applies to a file that was just opened.
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor reading, co_await two.open("file"));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await one.open("file"));
  CO_RETURN_IF_ERROR(co_await one.write(*file, 0, "second"));
  const Instant changed = env.now();
  CO_RETURN_IF_ERROR(co_await one.store(*file));
  EXPECT(env.now() - changed < milliseconds(200));
  EXPECT_EQ(two.expirations, 1);
  CO_RETURN_IF_ERROR(co_await look_around(two, "second"));
  file.reset();
  reading.reset();
  CO_RETURN_IF_ERROR(co_await one.stop());
  co_return co_await two.stop();
}

// While the mount is disconnected, another one changes the directory.
Task<Status> use_expired(Env& env, MountedCluster cluster) {
  MountOptions options;
  options.timeout = seconds(1);
  CO_RETURN_IF_ERROR(co_await sleep_for(env, kUntilBalanced));
  FakeKernel kernel(env, cluster, options);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  CO_RETURN_IF_ERROR(co_await store(kernel, "file", "text"));
  CO_RETURN_IF_ERROR(co_await keep_root(env, kernel, "file"));
  sim::World& world = *cluster.world;
  std::vector<sim::Machine*> here(1, &world.machine(world.machines())), nodes;
  for (std::size_t number = 1; number <= cluster.plan.nodes; ++number) nodes.push_back(&world.machine(number));
  world.network().partition(here, nodes);
  auto found = co_await kernel.find("file");
  EXPECT(found.ok());
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
  found = co_await kernel.find("file");
  EXPECT(!found.ok());
  world.network().heal_all();
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(10)));
  co_return co_await kernel.stop();
}

Task<Status> look_at_open_file(Env& env, MountedCluster cluster) {
  MountOptions options;
  options.files.pin_after = std::chrono::hours(1);
  CO_RETURN_IF_ERROR(co_await sleep_for(env, kUntilBalanced));
  FakeKernel one(env, cluster), two(env, cluster, options);
  CO_RETURN_IF_ERROR(co_await one.start());
  CO_RETURN_IF_ERROR(co_await two.start());
  CO_RETURN_IF_ERROR(co_await store(one, "file", "old"));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor reading, co_await two.open("file"));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor writing, co_await one.open("file"));
  CO_RETURN_IF_ERROR(co_await one.write(*writing, 0, "longer"));
  CO_RETURN_IF_ERROR(co_await one.store(*writing));
  AttributeChange change;
  change.xattrs.emplace_back().name = "user.note";
  auto set = co_await one.mount.set(writing->inode(), std::move(change), std::nullopt);
  EXPECT(set.ok());
  CO_RETURN_IF_ERROR(co_await keep_root(env, two, "missing"));
  CO_ASSIGN_OR_RETURN(FileStatus status, co_await two.mount.status(reading->inode()));
  EXPECT_EQ(status.size, 6);
  CO_ASSIGN_OR_RETURN(std::vector<Xattr> xattrs, co_await two.mount.xattrs(reading->inode()));
  EXPECT_EQ(xattrs.size(), 1);
  reading.reset();
  writing.reset();
  CO_RETURN_IF_ERROR(co_await one.stop());
  co_return co_await two.stop();
}

Task<Status> make_directory(Mount& mount, std::string name) {
  NewInode made;
  made.type = FileType::directory;
  auto entry = co_await mount.make(mount.root(), std::move(name), made);
  co_return entry.ok() ? Status() : Status(entry.error());
}

// Another client renames the directory that is mounted, and creates a new one with its path.
Task<Status> replace_mounted(Env& env, MountedCluster cluster) {
  MountOptions options;
  options.path = "/photos";
  CO_RETURN_IF_ERROR(co_await sleep_for(env, kUntilBalanced));
  FakeKernel one(env, cluster), two(env, cluster, options);
  Mount& whole = one.mount;
  CO_RETURN_IF_ERROR(co_await one.start());
  CO_RETURN_IF_ERROR(co_await make_directory(whole, "photos"));
  CO_RETURN_IF_ERROR(co_await two.start());
  CO_RETURN_IF_ERROR(co_await whole.rename(whole.root(), "photos", whole.root(), "old", RenameMode::replace));
  CO_RETURN_IF_ERROR(co_await make_directory(whole, "photos"));
  CO_ASSIGN_OR_RETURN(MountedInode * old, co_await one.find("old"));
  CO_RETURN_IF_ERROR(co_await keep_root(env, two, "file"));
  auto made = co_await whole.make(*old, "file", NewInode());
  EXPECT(made.ok());
  auto found = co_await two.find("file");
  EXPECT(found.ok());
  CO_RETURN_IF_ERROR(co_await one.stop());
  co_return co_await two.stop();
}

// The node through which the mount keeps a directory is stopped: the mount is told, and uses another node.
Task<Status> stop_gateway(Env& env, MountedCluster cluster) {
  CO_RETURN_IF_ERROR(co_await sleep_for(env, kUntilBalanced));
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  CO_RETURN_IF_ERROR(co_await keep_root(env, kernel, "missing"));
  Session& members = kernel.client.session;
  const net::Target node = members.next();
  members.ended(node);
  sim::Machine* machine = cluster.world->find_machine(node.address.host);
  REQUIRE(machine != nullptr);
  machine->stop();
  CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(50)));
  EXPECT_EQ(kernel.mount.cached_directories(), 0);
  const net::Target other = members.next();
  members.ended(other);
  EXPECT(other.address != node.address);
  co_return co_await kernel.stop();
}

}  // namespace

TEST_CASE("an open file shows what another mount has changed, as soon as its directory is kept") {
  MountRig().run(look_at_open_file);
}

TEST_CASE("a mount stays in its directory when another one gets the path") { MountRig().run(replace_mounted); }

TEST_CASE("a node that stops recalls the directories of its clients") { MountRig().run(stop_gateway); }

TEST_CASE("a mount answers from a directory that it keeps, until another one changes it") {
  MountRig().run(keep_directory);
}

TEST_CASE("a disconnected mount does not use what it has kept for long") { MountRig().run(use_expired); }

}  // namespace vnetfs::node
