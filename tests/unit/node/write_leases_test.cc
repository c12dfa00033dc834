// Write leases: which files get one, who waits for it, and what becomes of changes when it is lost.
#include "tests/scenarios/access_keys.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

bool holds_lease(OpenFiles::Use& use) { return use->lease.state == FileLease::State::held && use->unsaved(); }

// A file that has been open for long enough, with this text in its buffer.
Task<Result<OpenFiles::Descriptor>> leased_file(Env& env, FakeKernel& kernel, std::string name, std::string text) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await kernel.create(std::move(name)));
  const OpenFilesOptions usual;
  CO_RETURN_IF_ERROR(co_await sleep_for(env, usual.lease_after));
  CO_RETURN_IF_ERROR(co_await kernel.write(*file, 0, std::move(text)));
  EXPECT(holds_lease(*file));
  co_return file;
}

Task<Status> lease_only_if_open(Env& env, FakeKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor brief, co_await one.create("brief"));
  const Instant before = env.now();
  CO_RETURN_IF_ERROR(co_await one.write(*brief, 0, "text"));
  EXPECT((env.now() == before && !holds_lease(*brief)));

  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await leased_file(env, one, "long", "buffered"));
  // Neither the holder's own requests nor changes of names recall the lease.
  CO_RETURN_IF_ERROR(co_await one.find("long"));
  CO_RETURN_IF_ERROR(co_await one.read_all("long"));
  CO_RETURN_IF_ERROR(co_await two.client.names.rename("/long", "/moved", false, seconds(5)));
  EXPECT(holds_lease(*file));
  CO_ASSIGN_OR_RETURN(const auto listing, co_await two.client.names.list("/", "long", 10, seconds(5)));
  EXPECT_EQ(listing.entries.at(0).inode.size, 8);

  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(2)));
  CO_RETURN_IF_ERROR(co_await one.write(*file, 0, "B"));
  EXPECT(holds_lease(*file));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(7)));
  EXPECT(((*file)->lease.state == FileLease::State::none));
  co_return Status();
}

Task<Status> remove_leased(Env& env, FakeKernel& kernel) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await leased_file(env, kernel, "file", "text"));
  const Instant before = env.now();
  CO_RETURN_IF_ERROR(co_await kernel.mount.remove(kernel.mount.root(), "file", RemoveWhat::file));
  EXPECT((env.now() - before < seconds(1)));
  CO_ASSIGN_OR_RETURN(const std::string text, co_await kernel.read(*file, 0, 10));
  EXPECT_EQ(text, "text");
  co_return Status();
}

// It acquires leases, and ignores their recalls.
struct DeafHolder {
  DeafHolder(Env& env, FakeKernel& with)
      : kernel(with), leases(env, kernel.session, kernel.client.files, [](const Id&) {}) {}
  // Returns the handle for changes.
  Task<Result<std::string>> acquire(OpenFiles::Descriptor file) {
    CO_RETURN_IF_ERROR(co_await kernel.mount.files().pins().pin(*file));
    std::string handle = (*file)->handle;
    CO_ASSIGN_OR_RETURN(auto granted, co_await leases.acquire(file->inode().id, std::move(handle)));
    co_return std::move(granted.handle);
  }
  FakeKernel& kernel;
  HeldLeases leases;
};

Task<Result<Inode>> store_text(FakeKernel& kernel, std::string path, std::string text) {
  MemorySource source(as_bytes(text));
  StoreOptions options;
  options.change = kernel.client.names.change(seconds(30));
  co_return co_await kernel.client.storer.store(std::move(path), source, std::move(options));
}

Task<Status> ignore_recall(Env& env, FakeKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await one.create("file"));
  DeafHolder holder(env, one);
  CO_ASSIGN_OR_RETURN(const std::string handle, co_await holder.acquire(std::move(file)));
  CO_RETURN_IF_ERROR(co_await store_text(one, handle, "in time"));
  const Instant began = env.now();
  CO_RETURN_IF_ERROR(co_await two.client.names.list("/", "", 10, seconds(30)));
  EXPECT((env.now() - began < seconds(2)));
  CO_RETURN_IF_ERROR(co_await store_text(two, "/file", "new"));
  EXPECT((env.now() - began > seconds(10) && env.now() - began < seconds(20)));
  auto late = co_await store_text(one, handle, "late");
  EXPECT(late.is(Code::expired));
  co_await holder.leases.stop();
  co_return Status();
}

Task<Status> lease_read_only(Env& env, MountedCluster cluster) {
  FakeKernel owner(env, cluster);
  CO_RETURN_IF_ERROR(co_await owner.start());
  CO_RETURN_IF_ERROR(co_await store_text(owner, "/file", "text"));
  CO_ASSIGN_OR_RETURN(cluster.key, co_await sim::make_key(owner.client, "r:/"));
  FakeKernel reader(env, cluster);
  CO_RETURN_IF_ERROR(co_await reader.start());
  DeafHolder holder(env, reader);
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await reader.open("file"));
  auto handle = co_await holder.acquire(std::move(file));
  EXPECT(handle.is(Code::permission_denied));
  co_await holder.leases.stop();
  CO_RETURN_IF_ERROR(co_await reader.stop());
  co_return co_await owner.stop();
}

// Two objects of one session do not know of each other's leases, so only the member can refuse.
Task<Status> lease_too_many(Env& env, FakeKernel& kernel) {
  DeafHolder first(env, kernel), second(env, kernel);
  Result<std::string> last = std::string();
  std::size_t number = 0;
  for (; last.ok() && number <= WriteLease::kOfSessionMax; ++number) {
    CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await kernel.create(std::to_string(number)));
    DeafHolder& holder = number == 0 ? first : second;
    last = co_await holder.acquire(std::move(file));
  }
  EXPECT_EQ(number, WriteLease::kOfSessionMax + 1);
  EXPECT(last.is(Code::too_large));
  co_await first.leases.stop();
  co_await second.leases.stop();
  co_return Status();
}

Task<Status> overwrite_later(Env& env, MountedCluster cluster) {
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  CO_RETURN_IF_ERROR(co_await store_text(kernel, "/changed", "other"));
  co_return co_await kernel.stop();
}

Task<Status> lose_leases(Env& env, MountedCluster cluster) {
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor changed, co_await leased_file(env, kernel, "changed", "early"));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor alone, co_await leased_file(env, kernel, "alone", "late"));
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
  const Status refused = co_await kernel.store(*changed);
  EXPECT(refused.is(Code::expired));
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

TEST_CASE("a mount has write leases only on files that stay open and are being written") {
  MountRig().run(lease_only_if_open);
}

TEST_CASE("a mount removes a file without waiting for its own write lease") { MountRig().run(remove_leased); }

TEST_CASE("a write lease that is not returned is revoked, and does not block listings") {
  MountRig().run(ignore_recall);
}

TEST_CASE("a key that may only read gets no write lease") { MountRig().run(lease_read_only); }

TEST_CASE("a session gets a limited number of write leases") { MountRig().run(lease_too_many); }

TEST_CASE("changes under a lost write lease are stored only if no other client has changed the file") {
  MountRig().run(lose_leases);
}

}  // namespace vnetfs::node
