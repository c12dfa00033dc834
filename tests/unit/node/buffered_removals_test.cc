// Removals and renames under leases that cover files. In the simulator, only what needs no request takes no
// time.
#include "dht/partition/key_space.h"
#include "node/model/protocol/client_lease_messages.h"
#include "node/model/schema/object_names.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

constexpr Duration kRemovalTimeout = seconds(30);

Task<Status> store_text(FakeKernel& kernel, std::string path, std::string text) {
  const Attributes usual;
  const Change change = kernel.client.names.change(kRemovalTimeout);
  CO_RETURN_IF_ERROR(
      co_await kernel.client.files.store_small(std::move(path), to_vector(as_bytes(text)), usual, change));
  co_return Status();
}

// As "name=content name=content ", for the root.
Task<Result<std::string>> stored_files(FakeKernel& kernel) {
  std::string all;
  CO_ASSIGN_OR_RETURN(const DetailedListing page, co_await kernel.client.names.list("/", "", 1000, kRemovalTimeout));
  for (const ListedInode& entry : page.entries) {
    CO_ASSIGN_OR_RETURN(const OpenedFile file, co_await kernel.client.files.open("/" + entry.name, kRemovalTimeout));
    all += entry.name + "=" + std::string(as_text(file.content.value_or(ByteVector()))) + " ";
  }
  co_return all;
}

// Its changes stay in the buffer until they are needed, or their lease is idle.
struct RemovingKernel {
  static MountOptions options() {
    MountOptions options;
    options.entries.lease_after = 1;
    options.entries.idle = options.entries.store_after = seconds(10);
    return options;
  }
  RemovingKernel(Env& env, const MountedCluster& cluster, MountOptions how = options())
      : kernel(env, cluster, std::move(how)), mount(kernel.mount) {}

  Task<Status> remove(std::string name) {
    CO_RETURN_IF_ERROR(co_await kernel.find(name));
    co_return co_await mount.remove(mount.root(), std::move(name), RemoveWhat::file);
  }
  Task<Status> rename(std::string name, std::string to) {
    CO_RETURN_IF_ERROR(co_await kernel.find(name));
    (void)(co_await kernel.find(to)).ok();
    co_return co_await mount.rename(mount.root(), std::move(name), mount.root(), std::move(to), RenameMode::replace);
  }
  Task<Status> put(std::string name, std::string text) {
    CO_ASSIGN_OR_RETURN(const OpenFiles::Descriptor file, co_await kernel.create(std::move(name)));
    CO_RETURN_IF_ERROR(co_await kernel.write(*file, 0, std::move(text)));
    co_return co_await mount.files().flush(*file);
  }

  FakeKernel kernel;
  Mount& mount;
};

// The root has the files a to d, with their names as contents, and a lease that covers them.
template <Task<Status> (*test)(Env&, RemovingKernel&, FakeKernel&)>
Task<Status> with_exclusive(Env& env, MountedCluster cluster) {
  RemovingKernel one(env, cluster);
  FakeKernel two(env, cluster);
  CO_RETURN_IF_ERROR(co_await one.kernel.start());
  CO_RETURN_IF_ERROR(co_await two.start());
  // Until the partitions have their replicas, no content is stored beside an inode.
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(30)));
  for (const std::string name : {"a", "b", "c", "d", "x", "y"}) {
    CO_RETURN_IF_ERROR(co_await store_text(two, "/" + name, name));
  }
  for (const std::string name : {"x", "y"}) {
    CO_RETURN_IF_ERROR(co_await one.remove(name));
  }
  EXPECT((one.mount.root().lease && one.mount.root().lease->exclusive));
  const Status done = co_await test(env, one, two);
  const Status stopped = co_await one.kernel.stop();
  CO_RETURN_IF_ERROR(co_await two.stop());
  co_return done.ok() && one.mount.entries().losses() == 0 ? stopped : done;
}

Task<Status> change_without_requests(Env& env, RemovingKernel& one, FakeKernel& two) {
  const Instant began = env.now();
  CO_RETURN_IF_ERROR(co_await one.remove("a"));
  CO_RETURN_IF_ERROR(co_await one.put("a", "again"));
  CO_RETURN_IF_ERROR(co_await one.rename("b", "e"));
  CO_RETURN_IF_ERROR(co_await one.rename("e", "c"));
  CO_RETURN_IF_ERROR(co_await one.put("draft", "edited"));
  CO_RETURN_IF_ERROR(co_await one.rename("draft", "d"));
  CO_ASSIGN_OR_RETURN(const Mount::Entry shown, co_await one.mount.look_up(one.mount.root(), "c"));
  const auto gone = co_await one.kernel.find("b");
  EXPECT(gone.is(Code::not_found));
  EXPECT(env.now() == began);

  CO_ASSIGN_OR_RETURN(const Inode renamed, co_await two.client.names.stat("/c", false, kRemovalTimeout));
  EXPECT((inode_number(renamed.id) == shown.status.number && renamed.attributes.changed == shown.status.changed));
  CO_ASSIGN_OR_RETURN(const std::string all, co_await stored_files(two));
  EXPECT_EQ(all, "a=again c=b d=edited ");
  co_return Status();
}

Task<Status> read_removed(Env&, RemovingKernel& one, FakeKernel& two) {
  CO_RETURN_IF_ERROR(co_await one.remove("a"));
  const auto found = co_await two.client.files.open("/a", kRemovalTimeout);
  EXPECT(found.is(Code::not_found));
  co_return Status();
}

Task<Status> replace_removed(Env&, RemovingKernel& one, FakeKernel& two) {
  CO_RETURN_IF_ERROR(co_await one.remove("a"));
  CO_RETURN_IF_ERROR(co_await store_text(two, "/a", "later"));
  CO_RETURN_IF_ERROR(co_await one.mount.entries().store_all());
  CO_ASSIGN_OR_RETURN(const std::string all, co_await stored_files(two));
  EXPECT_EQ(all, "a=later b=b c=c d=d ");
  co_return Status();
}

Task<Status> make_removed(Env&, RemovingKernel& one, FakeKernel& two) {
  CO_RETURN_IF_ERROR(co_await one.remove("a"));
  const Attributes usual;
  CO_RETURN_IF_ERROR(co_await two.client.names.make_symlink("b", "/a", usual, kRemovalTimeout));
  co_return Status();
}

Task<Status> list_own(Env&, RemovingKernel& one, FakeKernel&) {
  CO_RETURN_IF_ERROR(co_await one.remove("a"));
  const std::unique_ptr<DirectoryStream> stream = one.mount.open_directory(one.mount.root());
  CO_ASSIGN_OR_RETURN(const DirectoryStream::Listed first, co_await stream->read(0));
  EXPECT_EQ(first.entry->name, "b");
  EXPECT(one.mount.entries().leases().is_open(one.mount.root()));
  co_return Status();
}

Task<Status> remove_open_elsewhere(Env& env, RemovingKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(const OpenFiles::Descriptor file, co_await two.open("d"));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(1200)));
  for (const std::string name : {"a", "b", "d"}) {
    CO_RETURN_IF_ERROR(co_await one.remove(name));
  }
  EXPECT(!one.mount.root().lease->pending.empty());
  CO_ASSIGN_OR_RETURN(const FileStatus status, co_await two.mount.status(file->inode()));
  CO_ASSIGN_OR_RETURN(const std::string text, co_await two.read(*file, 0, 10));
  EXPECT((status.links == 0 && text == "d"));
  co_return Status();
}

// The lease ends, and the mount is not told.
Task<Status> remove_after_revocation(Env& env, RemovingKernel& one, FakeKernel& two) {
  CO_RETURN_IF_ERROR(co_await one.remove("a"));
  CO_RETURN_IF_ERROR(co_await one.remove("b"));
  CO_RETURN_IF_ERROR(co_await one.rename("c", "d"));
  const WriteLease lease = one.mount.leases().held(one.mount.root().id).lease;
  net::ReturnWriteLeaseRequest end;
  end.session = lease.session;
  end.lease.file = one.mount.root().id;
  end.lease.hold = lease.hold;
  CO_RETURN_IF_ERROR(co_await two.client.files.call<net::ReturnWriteLease>(end, true, kRemovalTimeout));
  for (const std::string name : {"/b", "/d"}) {
    CO_RETURN_IF_ERROR(co_await store_text(two, name, "newer"));
  }
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
  CO_ASSIGN_OR_RETURN(const std::string all, co_await stored_files(two));
  EXPECT_EQ(all, "b=newer c=c d=newer ");
  const Status reported = co_await one.mount.sync(one.mount.root());
  EXPECT(!reported.ok());
  EXPECT_EQ(one.mount.entries().losses(), 2u);
  co_return Status();
}

Task<Status> expect_lease_kept(RemovingKernel& one, Id hold) {
  const MountedInode& root = one.mount.root();
  EXPECT((one.mount.entries().leases().is_open(root) && root.lease->hold == hold));
  CO_RETURN_IF_ERROR(co_await one.mount.sync(one.mount.root()));
  co_return Status();
}

Task<Status> change_covered_files(Env&, RemovingKernel& one, FakeKernel& two) {
  const Id hold = one.mount.root().lease->hold;
  CO_RETURN_IF_ERROR(co_await one.rename("a", "e"));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await one.kernel.open("e"));
  CO_RETURN_IF_ERROR(co_await one.kernel.write(*file, 1, std::string(5000, 'x')));
  CO_RETURN_IF_ERROR(co_await one.kernel.store(*file));
  file.reset();
  CO_ASSIGN_OR_RETURN(MountedInode * other, co_await one.kernel.find("b"));
  AttributeChange change;
  change.mode = 0600;
  CO_RETURN_IF_ERROR(co_await one.mount.set(*other, change, std::nullopt));
  CO_ASSIGN_OR_RETURN(const Mount::Entry changed, co_await one.mount.look_up(one.mount.root(), "b"));
  CO_ASSIGN_OR_RETURN(const Mount::Entry written, co_await one.mount.look_up(one.mount.root(), "e"));
  EXPECT((changed.status.mode == 0600 && written.status.size == 5001));
  CO_RETURN_IF_ERROR(co_await one.remove("b"));
  CO_RETURN_IF_ERROR(co_await one.remove("e"));
  CO_RETURN_IF_ERROR(co_await expect_lease_kept(one, hold));
  CO_ASSIGN_OR_RETURN(const std::string all, co_await stored_files(two));
  EXPECT_EQ(all, "c=c d=d ");
  co_return Status();
}

Task<Status> change_names_by_request(Env& env, RemovingKernel& one, FakeKernel& two) {
  MountedInode& root = one.mount.root();
  const Id hold = root.lease->hold;
  CO_RETURN_IF_ERROR(co_await one.remove("b"));
  CO_ASSIGN_OR_RETURN(MountedInode * file, co_await one.kernel.find("a"));
  CO_RETURN_IF_ERROR(co_await one.mount.link(*file, root, "b"));
  // This changes nothing.
  CO_RETURN_IF_ERROR(co_await one.rename("a", "b"));
  CO_RETURN_IF_ERROR(co_await one.mount.rename(root, "c", root, "d", RenameMode::exchange));
  CO_RETURN_IF_ERROR(co_await one.rename("a", "e"));
  CO_RETURN_IF_ERROR(co_await one.kernel.find("b"));
  const Instant began = env.now();
  const auto gone = co_await one.kernel.find("a");
  CO_ASSIGN_OR_RETURN(const FileStatus shown, co_await one.mount.status(root));
  EXPECT((gone.is(Code::not_found) && env.now() == began));
  CO_RETURN_IF_ERROR(co_await expect_lease_kept(one, hold));
  CO_ASSIGN_OR_RETURN(const Inode stored, co_await two.client.names.stat("/", false, kRemovalTimeout));
  EXPECT_EQ(shown.modified, stored.attributes.modified);
  CO_ASSIGN_OR_RETURN(const std::string all, co_await stored_files(two));
  EXPECT_EQ(all, "b=a c=d d=c e=a ");
  co_return Status();
}

Task<Status> keep_version(Env& env, RemovingKernel& one, FakeKernel& two) {
  CO_RETURN_IF_ERROR(co_await two.client.names.make_directory("/bucket", false, Attributes(), kRemovalTimeout));
  DirectorySettings settings;
  settings.versioning = Versioning::enabled;
  CO_RETURN_IF_ERROR(
      co_await two.client.names.change_settings("/bucket", SettingsChange::of(settings), kRemovalTimeout));
  CO_RETURN_IF_ERROR(co_await store_text(two, "/bucket/object", "text"));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
  CO_ASSIGN_OR_RETURN(MountedInode * bucket, co_await one.kernel.find("bucket"));
  CO_RETURN_IF_ERROR(co_await one.mount.make(*bucket, "new", NewInode()));
  EXPECT(bucket->lease != nullptr);
  CO_RETURN_IF_ERROR(co_await one.mount.remove(*bucket, "object", RemoveWhat::file));
  CO_RETURN_IF_ERROR(co_await one.mount.look_up(*bucket, std::string(kVersionsDirectory)));
  co_return Status();
}

Task<Status> use_former_handle(Env& env, RemovingKernel& one, FakeKernel& two) {
  const std::string former = one.mount.root().handle;
  CO_RETURN_IF_ERROR(co_await stored_files(two));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
  CO_RETURN_IF_ERROR(co_await one.put("new", "buffered"));
  EXPECT(!one.mount.root().lease->pending.empty());
  const auto made = co_await two.client.names.make_symlink("a", former + "/new", Attributes(), kRemovalTimeout);
  EXPECT(made.is(Code::exists));
  co_return Status();
}

Task<Status> store_copy_elsewhere(Env&, RemovingKernel& one, FakeKernel&) {
  NewInode made;
  made.type = FileType::directory;
  CO_ASSIGN_OR_RETURN(const Mount::Entry other, co_await one.mount.make(one.mount.root(), "other", made));
  CO_ASSIGN_OR_RETURN(const Mount::Entry copy, co_await one.mount.make(*other.inode, "copy", NewInode()));
  EXPECT(copy.inode->buffered != nullptr);
  CO_RETURN_IF_ERROR(co_await one.remove("a"));
  EXPECT(copy.inode->buffered == nullptr);
  co_return Status();
}

// As gzip does.
Task<Status> store_copy_first(Env&, RemovingKernel& one, FakeKernel&) {
  CO_RETURN_IF_ERROR(co_await one.put("copy", "a"));
  CO_RETURN_IF_ERROR(co_await one.remove("a"));
  CO_RETURN_IF_ERROR(co_await one.put("last", "text"));
  CO_ASSIGN_OR_RETURN(MountedInode * last, co_await one.kernel.find("last"));
  CO_RETURN_IF_ERROR(co_await one.mount.entries().store(*last));
  EXPECT(one.mount.root().lease->pending.empty());
  co_return Status();
}

Task<Status> send_hostile_changes(Env&, FakeKernel& kernel) {
  const std::vector<std::vector<NameChange>> batches = {
      {{"a", 1, "b"}, {"b", 1}}, {{"a", 1, "a"}}, {{"a", 1, "../b"}}, {{"a", 1, ".snapshots"}}, {{"", 1}}};
  for (const std::vector<NameChange>& changes : batches) {
    op::ChangeEntries batch;
    batch.changes = changes;
    const FileChange request("/", batch, kernel.client.names.change(kRemovalTimeout));
    const auto result = co_await kernel.client.files.apply(request);
    EXPECT((result.is(Code::invalid_argument) || result.is(Code::invalid_path)));
  }
  co_return Status();
}

// The first one is a request, and the others are buffered.
Task<Status> create_near(Env& env, MountedCluster cluster) {
  MountOptions options = RemovingKernel::options();
  options.entries.lease_after = 2;
  RemovingKernel one(env, cluster, std::move(options));
  CO_RETURN_IF_ERROR(co_await one.kernel.start());
  for (int i = 0; i < 10; ++i) CO_RETURN_IF_ERROR(co_await one.put(std::to_string(i), "text"));
  CO_ASSIGN_OR_RETURN(const DetailedListing page, co_await one.kernel.client.names.list("/", "", 100, kRemovalTimeout));
  EXPECT_EQ(page.entries.size(), 10);
  const std::uint32_t partitions = cluster.plan.partitions;
  for (const ListedInode& entry : page.entries)
    EXPECT_EQ(dht::partition_of(entry.inode.id, partitions), dht::partition_of(kRootDirectory, partitions));
  co_return co_await one.kernel.stop();
}

// Returns /top/dir, with the files a and b.
Task<Result<MountedInode*>> make_with_files(RemovingKernel& one, FakeKernel& two) {
  CO_RETURN_IF_ERROR(co_await two.client.names.make_directory("/top/dir", true, Attributes(), kRemovalTimeout));
  CO_RETURN_IF_ERROR(co_await store_text(two, "/top/dir/a", "a"));
  CO_RETURN_IF_ERROR(co_await store_text(two, "/top/dir/b", "b"));
  CO_ASSIGN_OR_RETURN(MountedInode * top, co_await one.kernel.find("top"));
  CO_ASSIGN_OR_RETURN(const Mount::Entry directory, co_await one.mount.look_up(*top, "dir"));
  co_return directory.inode;
}

// The directory has a snapshot, so it stays.
Task<Status> remove_kept_directory(Env&, RemovingKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(MountedInode * directory, co_await make_with_files(one, two));
  CO_RETURN_IF_ERROR(co_await two.client.names.create_snapshot("/top/dir", "then", kRemovalTimeout));
  for (const std::string name : {"a", "b"}) {
    CO_RETURN_IF_ERROR(co_await one.mount.look_up(*directory, name));
    CO_RETURN_IF_ERROR(co_await one.mount.remove(*directory, name, RemoveWhat::file));
  }
  EXPECT_EQ(directory->lease->pending.size(), 2);
  const Status removed = co_await one.mount.remove(*directory->names->directory, "dir", RemoveWhat::directory);
  EXPECT(removed.is(Code::precondition_failed));
  CO_ASSIGN_OR_RETURN(const DetailedListing page, co_await two.client.names.list("/top/dir", "", 9, kRemovalTimeout));
  EXPECT((page.entries.empty() && one.mount.entries().losses() == 0));
  co_return Status();
}

Task<Status> remove_with_wrong_files(Env&, RemovingKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(MountedInode * directory, co_await make_with_files(one, two));
  CO_ASSIGN_OR_RETURN(const Inode a, co_await two.client.names.stat("/top/dir/a", false, kRemovalTimeout));
  CO_ASSIGN_OR_RETURN(const Inode b, co_await two.client.names.stat("/top/dir/b", false, kRemovalTimeout));
  const NameChange first{"a", a.version}, second{"b", b.version}, outdated{"b", b.version - 1}, above{"..", 1};
  const Id id = directory->id;
  const std::vector<DirectoryRemoval> removals{{"dir", id, Id(), {first}},
                                               {"dir", id, Id(), {first, outdated}},
                                               {"dir", id, Id(), {first, second, first}},
                                               {"dir", id, Id(), {above, first}},
                                               {"dir", a.id, Id(), {first, second}},
                                               {"dir", id, Id(), {first, second}}};
  for (const DirectoryRemoval& removal : removals) {
    op::ChangeEntries batch;
    batch.directories.push_back(removal);
    const FileChange request(directory->names->directory->handle, batch, two.client.names.change(kRemovalTimeout));
    CO_ASSIGN_OR_RETURN(const ChangeResult result, co_await two.client.files.apply(request));
    const auto left = co_await two.client.names.stat("/top/dir/a", false, kRemovalTimeout);
    EXPECT_EQ(result.added.lost, &removal == &removals.back() ? 0u : 1u);
    EXPECT_EQ(left.ok(), &removal != &removals.back());
  }
  co_return Status();
}

// Returns /top/dir, whose removal is buffered.
Task<Result<MountedInode*>> remove_directory(RemovingKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(MountedInode * directory, co_await make_with_files(one, two));
  for (const std::string name : {"a", "b"}) {
    CO_RETURN_IF_ERROR(co_await one.mount.look_up(*directory, name));
    CO_RETURN_IF_ERROR(co_await one.mount.remove(*directory, name, RemoveWhat::file));
  }
  CO_RETURN_IF_ERROR(co_await one.mount.remove(*directory->names->directory, "dir", RemoveWhat::directory));
  EXPECT((directory->lease && directory->lease->removal));
  co_return directory;
}

Task<Status> find_removed_directory(Env&, RemovingKernel& one, FakeKernel& two) {
  CO_RETURN_IF_ERROR(co_await remove_directory(one, two));
  const auto found = co_await two.client.names.stat("/top/dir", false, kRemovalTimeout);
  EXPECT(found.is(Code::not_found));
  co_return Status();
}

Task<Status> create_in_removed_directory(Env&, RemovingKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(MountedInode * directory, co_await remove_directory(one, two));
  const auto made = co_await one.mount.make(*directory, "late", NewInode());
  EXPECT((!made.ok() && one.mount.entries().losses() == 0));
  co_return Status();
}

Task<Status> make_removed_directory(Env&, RemovingKernel& one, FakeKernel& two) {
  CO_RETURN_IF_ERROR(co_await remove_directory(one, two));
  CO_ASSIGN_OR_RETURN(MountedInode * top, co_await one.kernel.find("top"));
  NewInode made;
  made.type = FileType::directory;
  CO_RETURN_IF_ERROR(co_await one.mount.make(*top, "dir", std::move(made)));
  CO_ASSIGN_OR_RETURN(const DetailedListing page, co_await two.client.names.list("/top/dir", "", 9, kRemovalTimeout));
  EXPECT((page.entries.empty() && one.mount.entries().losses() == 0));
  co_return Status();
}

Task<Status> remove_hidden_directory(Env& env, RemovingKernel& one, FakeKernel& two) {
  const std::string name(kEscapedDirectory);
  CO_RETURN_IF_ERROR(co_await two.client.names.make_directory("/" + name, false, Attributes(), kRemovalTimeout));
  CO_RETURN_IF_ERROR(co_await store_text(two, "/" + name + "/a", "a"));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
  const Instant began = env.now();
  CO_ASSIGN_OR_RETURN(MountedInode * directory, co_await one.kernel.find(name));
  CO_RETURN_IF_ERROR(co_await one.mount.look_up(*directory, "a"));
  CO_RETURN_IF_ERROR(co_await one.mount.remove(*directory, "a", RemoveWhat::file));
  CO_RETURN_IF_ERROR(co_await one.mount.remove(one.mount.root(), name, RemoveWhat::directory));
  CO_RETURN_IF_ERROR(co_await one.mount.sync(one.mount.root()));
  EXPECT(env.now() < began + kWriteLeaseTrusted);
  co_return Status();
}

Task<Status> link_without_requests(Env& env, RemovingKernel& one, FakeKernel& two) {
  MountedInode& root = one.mount.root();
  const Instant began = env.now();
  for (const std::string name : {"e", "f"}) {
    CO_RETURN_IF_ERROR(co_await one.put("new-" + name, name));
    CO_ASSIGN_OR_RETURN(MountedInode * file, co_await one.kernel.find("new-" + name));
    CO_ASSIGN_OR_RETURN(const Mount::Entry linked, co_await one.mount.link(*file, root, name));
    EXPECT_EQ(linked.status.links, 2u);
  }
  CO_RETURN_IF_ERROR(co_await one.remove("new-e"));
  EXPECT(env.now() == began);
  CO_ASSIGN_OR_RETURN(const std::string all, co_await stored_files(two));
  EXPECT_EQ(all, "a=a b=b c=c d=d e=e f=f new-f=f ");
  CO_ASSIGN_OR_RETURN(const Inode single, co_await two.client.names.stat("/e", false, kRemovalTimeout));
  CO_ASSIGN_OR_RETURN(const Inode first, co_await two.client.names.stat("/new-f", false, kRemovalTimeout));
  CO_ASSIGN_OR_RETURN(const Inode second, co_await two.client.names.stat("/f", false, kRemovalTimeout));
  EXPECT((single.links == 1 && first.links == 2 && first.id == second.id));
  co_return Status();
}

Task<Status> read_covered_file(Env& env, RemovingKernel& one, FakeKernel&) {
  CO_RETURN_IF_ERROR(co_await one.kernel.read_all("a"));
  const Instant began = env.now();
  CO_RETURN_IF_ERROR(co_await one.put("lock", ""));
  CO_ASSIGN_OR_RETURN(const std::string text, co_await one.kernel.read_all("a"));
  CO_RETURN_IF_ERROR(co_await one.remove("a"));
  EXPECT((text == "a" && env.now() == began));
  co_return Status();
}

}  // namespace

TEST_CASE("files are removed although their directory cannot be") {
  MountRig().run(with_exclusive<remove_kept_directory>);
}

TEST_CASE("a member checks the files that are to be removed with their directory") {
  MountRig().run(with_exclusive<remove_with_wrong_files>);
}

TEST_CASE("a directory whose removal is buffered is gone for everyone") {
  MountRig().run(with_exclusive<find_removed_directory>);
  MountRig().run(with_exclusive<create_in_removed_directory>);
  MountRig().run(with_exclusive<make_removed_directory>);
}

TEST_CASE("a mount does not wait for its own lease when it removes a hidden directory of S3") {
  MountRig().run(with_exclusive<remove_hidden_directory>);
}

TEST_CASE("a mount gives a new file a second name without a request") {
  MountRig().run(with_exclusive<link_without_requests>);
}

TEST_CASE("a file that is read stays covered by the lease on its directory") {
  MountRig().run(with_exclusive<read_covered_file>);
}

TEST_CASE("the files of a mount are in the partition of their directory") { MountRig().run(create_near); }

TEST_CASE("a mount removes, renames and replaces files without a request, and others find what it has shown") {
  MountRig().run(with_exclusive<change_without_requests>);
}

TEST_CASE("other clients do not find a file whose removal is buffered") {
  MountRig().run(with_exclusive<read_removed>);
  MountRig().run(with_exclusive<make_removed>);
}

TEST_CASE("a buffered removal does not take what another client stores afterwards") {
  MountRig().run(with_exclusive<replace_removed>);
}

TEST_CASE("a mount keeps its lease when it lists the directory") { MountRig().run(with_exclusive<list_own>); }

TEST_CASE("a file whose removal is buffered stays for another mount that has it open") {
  MountRig().run(with_exclusive<remove_open_elsewhere>);
}

TEST_CASE("after a revocation, only files that no other client has changed are removed or replaced") {
  MountRig().run(with_exclusive<remove_after_revocation>);
}

TEST_CASE("a removal is stored after what preceded it, and before what followed") {
  MountRig().run(with_exclusive<store_copy_first>);
}

TEST_CASE("a file is removed after the new files of other directories are stored") {
  MountRig().run(with_exclusive<store_copy_elsewhere>);
}

TEST_CASE("the requests of a mount keep its lease on their directory, which then shows what they have changed") {
  MountRig().run(with_exclusive<change_covered_files>);
  MountRig().run(with_exclusive<change_names_by_request>);
}

TEST_CASE("a mount finds the directory of versions that its request has made") {
  MountRig().run(with_exclusive<keep_version>);
}

TEST_CASE("the handle of a lease that has ended does not pass the next one") {
  MountRig().run(with_exclusive<use_former_handle>);
}

TEST_CASE("a member checks the removals and renames that a client has buffered") {
  MountRig().run(send_hostile_changes);
}

}  // namespace vnetfs::node
