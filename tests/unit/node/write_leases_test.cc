// Write leases: which files get one, who waits for it, and what becomes of changes when it is lost.
#include "node/server/leases/lease_recalls.h"
#include "tests/scenarios/access_keys.h"
#include "tests/unit/node/mount_rig.h"
#include "tests/unit/node/tree_rig.h"

namespace vnetfs::node {

namespace {

bool holds_lease(OpenFiles::Use& use) { return use->lease.state == FileLease::State::held && use->unsaved(); }

Task<bool> lose_recall(FoundLease) { co_return false; }

// Returns the time that it takes. The session of the holder goes on.
Task<Result<Duration>> revoke_amid_errors(Env& env, dht::LocalRecords* records) {
  const FoundLease found = FoundLease::of_directory(kRootDirectory, {env.random().id(), env.random().id()});
  BatchPlan plan;
  plan.write(session_key(found.lease.session), ByteVector(1));
  plan.write(found.record, encode_record(found.lease));
  CO_RETURN_IF_ERROR(co_await records->commit(plan.take(), seconds(1)));
  dht::LocalRecordsOptions faults;
  faults.busy = 0.05;
  faults.unknown_not_done = 0.5;
  records->set_options(faults);
  LeaseRecalls recalls(env, *records, lose_recall);
  const Instant begun = env.now(), until = begun + 2 * kWriteLeaseRevoked;
  Status ended = Code::busy;
  while (!ended.ok() && env.now() < until) ended = co_await recalls.await_end(found, until);
  co_await recalls.stop();
  CO_RETURN_IF_ERROR(ended);
  co_return env.now() - begun;
}

// A new file with this text in its buffer.
Task<Result<OpenFiles::Descriptor>> leased_file(FakeKernel& kernel, std::string name, std::string text) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await kernel.create(std::move(name)));
  CO_RETURN_IF_ERROR(co_await kernel.write(*file, 0, std::move(text)));
  EXPECT(holds_lease(*file));
  co_return file;
}

Task<Status> lease_while_written(Env& env, FakeKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await one.create("file"));
  const Instant before = env.now();
  CO_RETURN_IF_ERROR(co_await one.write(*file, 0, "buffered"));
  CO_RETURN_IF_ERROR(co_await one.read_all("file"));
  EXPECT((env.now() == before && holds_lease(*file)));
  CO_ASSIGN_OR_RETURN(const auto listing, co_await two.client.names.list("/", "", 10, seconds(5)));
  EXPECT_EQ(listing.entries.at(0).inode.size, 8);

  CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(1100)));
  CO_RETURN_IF_ERROR(co_await one.write(*file, 8, "!"));
  EXPECT(holds_lease(*file));
  CO_RETURN_IF_ERROR(co_await two.client.names.rename("/file", "/moved", false, seconds(5)));
  EXPECT(!(*file)->unsaved());

  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
  CO_RETURN_IF_ERROR(co_await one.write(*file, 0, "B"));
  EXPECT(holds_lease(*file));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(7)));
  EXPECT(((*file)->lease.state == FileLease::State::none));
  co_return Status();
}

Task<Status> remove_leased(Env& env, FakeKernel& kernel) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await leased_file(kernel, "file", "text"));
  const Instant before = env.now();
  CO_RETURN_IF_ERROR(co_await kernel.mount.remove(kernel.mount.root(), "file", RemoveWhat::file));
  EXPECT((env.now() - before < seconds(1)));
  CO_ASSIGN_OR_RETURN(const std::string text, co_await kernel.read(*file, 0, 10));
  EXPECT_EQ(text, "text");
  co_return Status();
}

Task<Result<Inode>> store_text(FakeKernel& kernel, std::string path, std::string text,
                               std::optional<LeaseUse> lease = std::nullopt) {
  MemorySource source(as_bytes(text));
  StoreOptions options;
  options.change = kernel.client.names.change(seconds(30));
  options.change.lease = lease;
  co_return co_await kernel.client.storer.store(std::move(path), source, std::move(options));
}

// Its recalls reach no member.
Task<Result<LeaseUse>> deaf_lease(Env& env, FakeKernel& kernel) {
  LeaseUse use{.step = LeaseStep::take};
  CO_ASSIGN_OR_RETURN(use.lease.session, co_await kernel.session.session(seconds(5)));
  use.lease.hold = env.random().id();
  co_return use;
}

Task<Status> ignore_recall(Env& env, FakeKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(LeaseUse lease, co_await deaf_lease(env, one));
  CO_RETURN_IF_ERROR(co_await store_text(one, "/file", "first", lease));
  lease.step = LeaseStep::keep;
  const Instant began = env.now();
  CO_RETURN_IF_ERROR(co_await two.client.names.list("/", "", 10, seconds(30)));
  EXPECT((env.now() - began < seconds(2)));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
  CO_ASSIGN_OR_RETURN(const Inode marked, co_await store_text(one, "/file", "in time", lease));
  EXPECT((marked.lease && marked.lease->recalled));
  CO_RETURN_IF_ERROR(co_await store_text(two, "/file", "new"));
  EXPECT((env.now() - began > seconds(15) && env.now() - began < seconds(20)));
  auto late = co_await store_text(one, "/file", "late", lease);
  EXPECT(late.is(Code::expired));
  co_return Status();
}

Task<Status> lease_read_only(Env& env, MountedCluster cluster) {
  FakeKernel owner(env, cluster);
  CO_RETURN_IF_ERROR(co_await owner.start());
  CO_RETURN_IF_ERROR(co_await store_text(owner, "/file", "text"));
  CO_ASSIGN_OR_RETURN(cluster.key, co_await sim::make_key(owner.client, "r:/"));
  FakeKernel reader(env, cluster);
  CO_RETURN_IF_ERROR(co_await reader.start());
  Change change = reader.client.names.change(seconds(5));
  CO_ASSIGN_OR_RETURN(change.lease, co_await deaf_lease(env, reader));
  auto taken = co_await reader.client.files.apply_for_inode("/file", op::SetAttributes(), change);
  EXPECT(taken.is(Code::permission_denied));
  CO_RETURN_IF_ERROR(co_await reader.stop());
  co_return co_await owner.stop();
}

Task<Status> close_returns_lease(Env& env, FakeKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await leased_file(one, "file", "text"));
  CO_RETURN_IF_ERROR(co_await one.mount.files().flush(*file));
  EXPECT(!(*file)->lease.in_inode);
  const Instant closed = env.now();
  CO_ASSIGN_OR_RETURN(const Inode stored, co_await two.client.names.stat("/file", false, seconds(5)));
  EXPECT((stored.size == 4 && !stored.lease && env.now() - closed < seconds(1)));
  co_return Status();
}

Task<Status> read_open_entry(Env& env, MountedCluster cluster) {
  MountOptions options;
  options.entries.lease_after = 1;
  FakeKernel one(env, cluster, options), two(env, cluster);
  CO_RETURN_IF_ERROR(co_await one.start());
  CO_RETURN_IF_ERROR(co_await two.start());
  for (const Duration open_for : {Duration(0), Duration(milliseconds(300))}) {
    const std::string name = "log" + std::to_string(open_for.count());
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(3)));
    CO_RETURN_IF_ERROR(co_await one.create("before " + name));
    CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await one.create(name));
    EXPECT(file->inode().buffered != nullptr);
    CO_RETURN_IF_ERROR(co_await one.write(*file, 0, "one"));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, open_for));
    const Instant before = env.now();
    CO_RETURN_IF_ERROR(co_await one.write(*file, 3, " two"));
    EXPECT((env.now() == before));
    CO_ASSIGN_OR_RETURN(const std::string text, co_await two.read_all(name));
    EXPECT_EQ(text, "one two");
  }
  CO_RETURN_IF_ERROR(co_await two.stop());
  co_return co_await one.stop();
}

Task<Status> overwrite_later(Env& env, MountedCluster cluster) {
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  const Attributes usual;
  Change change = kernel.client.names.change(seconds(30));
  change.in_place = true;
  CO_RETURN_IF_ERROR(co_await kernel.client.files.store_small("/changed", to_vector(as_bytes("other")), usual, change));
  CO_RETURN_IF_ERROR(co_await kernel.read_all("alone"));
  co_return co_await kernel.stop();
}

Task<Status> lose_leases(Env& env, MountedCluster cluster) {
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor changed, co_await leased_file(kernel, "changed", "early"));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor alone, co_await leased_file(kernel, "alone", "late"));
  CO_RETURN_IF_ERROR(co_await kernel.write(*changed, 0, "late"));
  sim::World& world = *cluster.world;
  sim::Machine& own = world.machine(world.machines());
  world.after(Duration(0), [&world, &own, cluster] {
    own.pause();
    world.add_machine().start(sim::program(
        [](Env& other, MountedCluster same) -> Task<void> { (void)(co_await overwrite_later(other, same)).ok(); },
        cluster));
  });
  world.after(seconds(40), [&own] { own.resume(); });
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(45)));
  // Child processes close their copies of the descriptor.
  for (int copy = 0; copy < 3; ++copy) {
    const Status closed = co_await kernel.mount.files().flush(*changed);
    EXPECT(closed.is(Code::expired));
  }
  const Status refused = co_await kernel.store(*changed);
  EXPECT(refused.is(Code::expired));
  CO_RETURN_IF_ERROR(co_await kernel.mount.files().flush(*changed));
  CO_RETURN_IF_ERROR(co_await kernel.store(*alone));
  EXPECT_EQ((*alone)->lease.losses, 1);
  changed.reset();
  alone.reset();
  CO_ASSIGN_OR_RETURN(std::string text, co_await kernel.read_all("changed"));
  EXPECT_EQ(text, "other");
  CO_ASSIGN_OR_RETURN(text, co_await kernel.read_all("alone"));
  EXPECT_EQ(text, "late");
  co_return co_await kernel.stop();
}

}  // namespace

TEST_CASE("a mount has write leases only on files while they are being written") {
  MountRig().run(lease_while_written);
}

TEST_CASE("a mount removes a file without waiting for its own write lease") { MountRig().run(remove_leased); }

TEST_CASE("a write lease that is not returned is revoked, and does not block listings") {
  MountRig().run(ignore_recall);
}

TEST_CASE("frequent errors neither prevent nor hasten the revocation of a write lease") {
  TreeRig rig;
  EXPECT(rig.world.run(rig.machine, revoke_amid_errors, &rig.records).value() >= kWriteLeaseRevoked);
  EXPECT(!rig.partitions.get(key_of(kRootDirectory, RecordKind::write_lease)));
}

TEST_CASE("a key that may only read gets no write lease") { MountRig().run(lease_read_only); }

TEST_CASE("closing a file stores it and returns its lease with one request") { MountRig().run(close_returns_lease); }

TEST_CASE("other clients see what is written to a new file that is buffered and still open") {
  MountRig().run(read_open_entry);
}

TEST_CASE("changes under a lost write lease are stored only if no other client has changed the file") {
  MountRig().run(lose_leases);
}

}  // namespace vnetfs::node
