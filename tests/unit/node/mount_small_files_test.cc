// The requests that small files cost a mount. In the simulator, only what needs no request takes no time.
#include "node/model/protocol/lookup_messages.h"
#include "tests/scenarios/access_keys.h"
#include "tests/sim/fabric.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

// A new cluster transfers leaderships until they are balanced.
constexpr Duration kLeadersSettled = seconds(30);

std::uint64_t calls_of(Env& env) { return env.metrics().counter("vortex_net_calls_total", "").value(); }

Task<Status> write_file(FakeKernel& kernel, std::string name, std::string text) {
  auto file = co_await kernel.open(name);
  if (!file.ok()) file = co_await kernel.create(std::move(name));
  if (!file.ok()) co_return file.error();
  CO_RETURN_IF_ERROR(co_await kernel.write(**file, 0, std::move(text)));
  co_return co_await kernel.store(**file);
}

// As tar does it.
Task<Status> store_with_attributes(Env& env, FakeKernel& kernel) {
  constexpr std::uint64_t kFiles = 20;
  CO_RETURN_IF_ERROR(co_await sleep_for(env, kLeadersSettled));
  AttributeChange change;
  change.mode = 0751;
  change.uid = 12;
  change.gid = 34;
  change.accessed = 56;
  change.modified = 78;
  const std::uint64_t before = calls_of(env);
  for (std::uint64_t i = 0; i < kFiles; ++i) {
    CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await kernel.create(std::to_string(i)));
    CO_RETURN_IF_ERROR(co_await kernel.write(*file, 0, "text"));
    CO_RETURN_IF_ERROR(co_await kernel.mount.set(file->inode(), change, std::nullopt));
    CO_RETURN_IF_ERROR(co_await kernel.mount.files().flush(*file));
  }
  EXPECT(calls_of(env) - before < 3 * kFiles);
  CO_ASSIGN_OR_RETURN(const Inode stored, co_await kernel.client.names.stat("/7", true, seconds(30)));
  const Attributes& has = stored.attributes;
  EXPECT((stored.size == 4 && has.mode == 0751 && has.uid == 12 && has.gid == 34));
  EXPECT((has.accessed == 56 && has.modified == 78));
  co_return Status();
}

Task<Status> until_root_kept(Env& env, FakeKernel& kernel) {
  for (int tries = 0; !kernel.mount.keeps(kernel.mount.root()); ++tries) {
    if (tries == 1000) co_return Error(Code::timed_out, "the mount does not keep the directory");
    (void)(co_await kernel.find("missing")).ok();
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(20)));
  }
  co_return Status();
}

// Returns true if that took no request.
Task<Result<bool>> expect_text(Env& env, FakeKernel& kernel, int name, std::string expected) {
  const Instant began = env.now();
  CO_ASSIGN_OR_RETURN(const std::string text, co_await kernel.read_all(std::to_string(name)));
  EXPECT_EQ(text, expected);
  co_return env.now() == began;
}

Task<Status> read_files_ahead(Env& env, FakeKernel& one, FakeKernel& two) {
  CO_RETURN_IF_ERROR(co_await sleep_for(env, kLeadersSettled));
  for (int name = 10; name < 30; ++name)
    CO_RETURN_IF_ERROR(co_await write_file(one, std::to_string(name), "old " + std::to_string(name)));
  const std::string in_chunks(10 * kKiB, 'c');
  CO_RETURN_IF_ERROR(co_await write_file(one, "20", in_chunks));
  CO_RETURN_IF_ERROR(co_await until_root_kept(env, two));
  for (int name = 10; name < 20; ++name) {
    CO_ASSIGN_OR_RETURN(const bool ahead, co_await expect_text(env, two, name, "old " + std::to_string(name)));
    EXPECT_EQ(ahead, name > 10);
  }
  CO_RETURN_IF_ERROR(co_await expect_text(env, two, 20, in_chunks));

  // What was read ahead is not used without a lease, nor under the next one if the file has changed.
  CO_RETURN_IF_ERROR(co_await write_file(one, "21", "new 21"));
  CO_RETURN_IF_ERROR(co_await write_file(one, "22", "new 22"));
  CO_RETURN_IF_ERROR(co_await expect_text(env, two, 21, "new 21"));
  CO_RETURN_IF_ERROR(co_await until_root_kept(env, two));
  CO_RETURN_IF_ERROR(co_await expect_text(env, two, 22, "new 22"));
  CO_ASSIGN_OR_RETURN(const bool ahead, co_await expect_text(env, two, 23, "old 23"));
  EXPECT(ahead);

  CO_RETURN_IF_ERROR(co_await write_file(two, "24", "new"));
  CO_RETURN_IF_ERROR(co_await expect_text(env, one, 24, "new 24"));
  co_return Status();
}

// The time for 30 requests that concern the directory.
Task<Result<Duration>> time_requests(Env& env, Mount& mount, MountedInode& directory) {
  const Instant began = env.now();
  for (int i = 0; i < 30; ++i) {
    Status removed = co_await mount.remove(directory, "missing", RemoveWhat::file);
    if (!removed.is(Code::not_found)) co_return Error(Code::failed, "a request has failed");
  }
  co_return env.now() - began;
}

// One node cannot be reached from the mount's machine.
Task<Status> ask_leaders(Env& env, MountedCluster cluster) {
  CO_RETURN_IF_ERROR(co_await sleep_for(env, kLeadersSettled));
  sim::World& world = *cluster.world;
  std::vector<sim::Machine*> here(1, &world.machine(world.machines())), node(1, &world.machine(1));
  world.network().partition(here, node);
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  NewInode made;
  made.type = FileType::directory;
  int faster = 0;
  for (int i = 0; i < 20; ++i) {
    CO_ASSIGN_OR_RETURN(Mount::Entry entry, co_await kernel.mount.make(kernel.mount.root(), std::to_string(i), made));
    CO_ASSIGN_OR_RETURN(const Duration before, co_await time_requests(env, kernel.mount, *entry.inode));
    CO_ASSIGN_OR_RETURN(const Duration meanwhile, co_await time_requests(env, kernel.mount, *entry.inode));
    CO_ASSIGN_OR_RETURN(const Duration after, co_await time_requests(env, kernel.mount, *entry.inode));
    EXPECT(meanwhile + after < seconds(1));
    if (after < before * 2 / 3) ++faster;
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(10)));
  }
  EXPECT(faster > 0);
  world.network().heal_all();
  co_return co_await kernel.stop();
}

Task<Status> read_with_limited_key(Env& env, MountedCluster cluster) {
  const Duration timeout = seconds(30);
  FakeKernel root(env, cluster);
  CO_RETURN_IF_ERROR(co_await root.start());
  CO_RETURN_IF_ERROR(co_await sleep_for(env, kLeadersSettled));
  RemoteNamespace& names = root.client.names;
  const Attributes usual;
  const ByteVector text(3, 'x');
  CO_RETURN_IF_ERROR(co_await names.make_directory("/pub", false, usual, timeout));
  CO_RETURN_IF_ERROR(co_await root.client.files.store_small("/pub/file", text, usual, names.change(timeout)));
  CO_RETURN_IF_ERROR(co_await root.client.files.store_small("/secret", text, usual, names.change(timeout)));
  CO_RETURN_IF_ERROR(co_await names.make_symlink("../secret", "/pub/link", usual, timeout));
  CO_ASSIGN_OR_RETURN(AccessKeyText key, co_await sim::make_key(root.client, "r:/pub"));
  sim::FullClient reader(env, cluster.plan, key);
  CO_RETURN_IF_ERROR(co_await reader.session.connect(timeout));

  net::ReadSmallFilesRequest read;
  read.directory = "/pub";
  read.names = {"file", "link", "../secret", "missing"};
  CO_ASSIGN_OR_RETURN(const auto found, co_await reader.files.call<net::ReadSmallFiles>(read, true, timeout));
  EXPECT((found.files.size() == 1 && found.files.front().name == "file"));
  auto removed = co_await reader.names.remove("/pub/file", RemoveWhat::file, timeout);
  EXPECT(removed.is(Code::permission_denied));
  net::IdentifyFileRequest find;
  find.path = "/secret";
  auto leader = co_await reader.files.call<net::IdentifyFile>(find, true, timeout);
  EXPECT(leader.is(Code::permission_denied));
  co_await reader.session.stop();
  co_return co_await root.stop();
}

// A file keeps its extended attributes when it is replaced.
Task<Status> replace_many_with_attributes(Env&, FakeKernel& kernel) {
  const Duration timeout = seconds(30);
  Attributes large;
  large.xattrs.emplace_back().name = "user.large";
  large.xattrs.back().value.resize(64 * kKiB);
  std::vector<FileChange> files(20);
  for (std::size_t i = 0; i < files.size(); ++i) {
    files[i].path = "/" + std::to_string(i);
    files[i].options = kernel.client.names.change(timeout);
    const Change change = kernel.client.names.change(timeout);
    CO_RETURN_IF_ERROR(co_await kernel.client.files.store_small(files[i].path, ByteVector(), large, change));
  }
  CO_ASSIGN_OR_RETURN(const auto results, co_await kernel.client.files.apply_batch(std::move(files), timeout));
  for (const Result<Inode>& result : results) EXPECT(result.ok());
  CO_ASSIGN_OR_RETURN(const Inode replaced, co_await kernel.client.names.stat("/19", false, timeout));
  EXPECT_EQ(replaced.attributes.xattrs.size(), 1u);
  co_return Status();
}

}  // namespace

TEST_CASE("one request replaces files whose extended attributes together exceed a message") {
  MountRig().run(replace_many_with_attributes);
}

TEST_CASE("a mount stores a small file and its attributes with one request") { MountRig().run(store_with_attributes); }

TEST_CASE("a mount reads small files ahead, and does not use them when they have changed") {
  MountRig().run(read_files_ahead);
}

TEST_CASE("a mount asks the leader of a directory, unless it cannot reach it") { MountRig().run(ask_leaders); }

TEST_CASE("the requests of mounts for small files check the access key") { MountRig().run(read_with_limited_key); }

}  // namespace vnetfs::node
