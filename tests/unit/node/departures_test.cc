// A file that a mount has just opened stays usable whatever other clients do to its name.
#include "node/client/remote/remote_trash.h"
#include "node/model/schema/departure.h"
#include "tests/scenarios/access_keys.h"
#include "tests/scenarios/deep_check.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

constexpr Duration kDepartureTimeout = seconds(30);

Task<Status> store_closed(FakeKernel& kernel, std::string path, std::string text) {
  MemorySource source(as_bytes(text));
  StoreOptions options;
  options.change = kernel.client.names.change(kDepartureTimeout);
  CO_RETURN_IF_ERROR(co_await kernel.client.storer.store(std::move(path), source, std::move(options)));
  co_return Status();
}

enum class NameLoss { moved_twice, exchanged, replaced, removed, trashed, purged, restored, linked_and_removed };

Task<Status> suffer(Env& env, FakeKernel& other, NameLoss fate) {
  RemoteNamespace& names = other.client.names;
  RemoteTrash trash(env, other.client.files, names, kDepartureTimeout);
  if (fate == NameLoss::moved_twice) {
    CO_RETURN_IF_ERROR(co_await names.make_directory("/away", false, Attributes(), kDepartureTimeout));
    CO_RETURN_IF_ERROR(co_await names.rename("/file", "/away/one", false, kDepartureTimeout));
    CO_RETURN_IF_ERROR(co_await names.rename("/away/one", "/two", false, kDepartureTimeout));
    co_return co_await names.remove("/away", RemoveWhat::directory, kDepartureTimeout);
  }
  CO_RETURN_IF_ERROR(co_await store_closed(other, "/other", "other"));
  if (fate == NameLoss::exchanged) co_return co_await names.exchange("/other", "/file", kDepartureTimeout);
  if (fate == NameLoss::replaced) co_return co_await names.rename("/other", "/file", false, kDepartureTimeout);
  if (fate == NameLoss::linked_and_removed)
    CO_RETURN_IF_ERROR(co_await names.link("/file", "/link", kDepartureTimeout));
  CO_RETURN_IF_ERROR(co_await names.remove("/file", RemoveWhat::file, kDepartureTimeout));
  if (fate == NameLoss::linked_and_removed)
    co_return co_await names.remove("/link", RemoveWhat::file, kDepartureTimeout);
  if (fate == NameLoss::purged) CO_RETURN_IF_ERROR(co_await trash.empty("/"));
  if (fate == NameLoss::restored) CO_RETURN_IF_ERROR(co_await trash.restore("/file", TrashFilter(), "/back"));
  CO_ASSIGN_OR_RETURN(const auto items, co_await trash.list("/", TrashFilter()));
  EXPECT_EQ(items.size(), fate == NameLoss::trashed ? 1 : 0);
  co_return Status();
}

struct UseAfter {
  NameLoss fate;
  std::size_t size;

  Task<Status> operator()(Env& env, FakeKernel& one, FakeKernel& two) const { return run(env, one, two, *this); }
  static Task<Status> run(Env& env, FakeKernel& one, FakeKernel& two, UseAfter how) {
    const std::string text(how.size, 'a');
    CO_RETURN_IF_ERROR(co_await store_closed(two, "/file", text));
    CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await one.open("file"));
    CO_RETURN_IF_ERROR(co_await suffer(env, two, how.fate));
    EXPECT(!(*file)->pinned);
    CO_RETURN_IF_ERROR(co_await one.write(*file, 0, "b", true));
    CO_RETURN_IF_ERROR(co_await one.store(*file));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, 2 * kDepartedKept));
    CO_ASSIGN_OR_RETURN(const FileStatus status, co_await one.mount.status(file->inode()));
    const bool named =
        how.fate == NameLoss::moved_twice || how.fate == NameLoss::exchanged || how.fate == NameLoss::restored;
    EXPECT_EQ(status.links, named ? 1 : 0);
    CO_ASSIGN_OR_RETURN(const std::string read, co_await one.read(*file, 0, UINT32_MAX));
    EXPECT(read == text + "b");
    co_return Status();
  }
};

void expect_sound(MountRig& rig, std::uint64_t files) {
  rig.world.run_for(3 * kDepartedKept);
  auto report = rig.world.run(rig.world.add_machine(), sim::deep_check, rig.cluster.plan, rig.cluster.key);
  REQUIRE(report.ok());
  EXPECT_EQ(report->defects, 0);
  EXPECT_EQ(report->pending_cleanups, 0);
  EXPECT_EQ(report->files, files);
}

Task<Status> follow_out_of_reach(Env& env, MountedCluster cluster) {
  FakeKernel owner(env, cluster);
  CO_RETURN_IF_ERROR(co_await owner.start());
  RemoteNamespace& names = owner.client.names;
  CO_RETURN_IF_ERROR(co_await names.make_directory("/pub", false, Attributes(), kDepartureTimeout));
  CO_RETURN_IF_ERROR(co_await store_closed(owner, "/pub/file", "text"));
  CO_RETURN_IF_ERROR(co_await store_closed(owner, "/secret", "text"));
  CO_ASSIGN_OR_RETURN(const Inode file, co_await names.stat("/pub/file", false, kDepartureTimeout));
  CO_ASSIGN_OR_RETURN(const Inode secret, co_await names.link("/secret", "/second", kDepartureTimeout));
  CO_ASSIGN_OR_RETURN(cluster.key, co_await sim::make_key(owner.client, "r:/pub"));
  FakeKernel reader(env, cluster);
  CO_RETURN_IF_ERROR(co_await reader.client.session.connect(kDepartureTimeout));
  // An id grants no access.
  auto pinned = co_await reader.session.pin_open(secret.id, "/pub/file", kDepartureTimeout);
  EXPECT(pinned.is(Code::not_found));
  CO_RETURN_IF_ERROR(co_await names.rename("/pub/file", "/pub/moved", false, kDepartureTimeout));
  CO_RETURN_IF_ERROR(co_await reader.session.pin_open(file.id, "/pub/file", kDepartureTimeout));
  CO_RETURN_IF_ERROR(co_await reader.session.release_open(file.id, kDepartureTimeout));
  CO_RETURN_IF_ERROR(co_await names.rename("/pub/moved", "/away", false, kDepartureTimeout));
  pinned = co_await reader.session.pin_open(file.id, "/pub/file", kDepartureTimeout);
  EXPECT(pinned.is(Code::not_found));
  CO_RETURN_IF_ERROR(co_await names.remove("/away", RemoveWhat::file, kDepartureTimeout));
  pinned = co_await reader.session.pin_open(file.id, "/pub/file", kDepartureTimeout);
  EXPECT(pinned.is(Code::not_found));
  CO_RETURN_IF_ERROR(co_await reader.stop());
  co_return co_await owner.stop();
}

Task<Status> name_later(Env&, FakeKernel& one, FakeKernel& two) {
  Mount& mount = one.mount;
  for (const bool linked : {false, true}) {
    CO_ASSIGN_OR_RETURN(Mount::Created created, co_await mount.create_unnamed(mount.root(), NewInode()));
    EXPECT_EQ(created.entry.status.links, 0);
    CO_RETURN_IF_ERROR(co_await one.write(*created.descriptor, 0, "text"));
    CO_ASSIGN_OR_RETURN(const auto listing, co_await two.client.names.list("/", "", 10, kDepartureTimeout));
    EXPECT(listing.entries.empty());
    if (linked) CO_RETURN_IF_ERROR(co_await mount.link(*created.entry.inode, mount.root(), "named"));
  }
  CO_ASSIGN_OR_RETURN(const std::string text, co_await two.read_all("named"));
  EXPECT_EQ(text, "text");
  co_return Status();
}

}  // namespace

TEST_CASE("a file that was just opened stays usable whatever another client does to its name") {
  for (int number = 0; number <= static_cast<int>(NameLoss::linked_and_removed); ++number) {
    CAPTURE(number);
    const auto fate = static_cast<NameLoss>(number);
    sim::ClusterPlan plan;
    if (fate == NameLoss::trashed || fate == NameLoss::purged || fate == NameLoss::restored)
      plan.trash = std::chrono::hours(1);
    MountRig rig(1, plan);
    rig.run(UseAfter{fate, number % 2 == 0 ? std::size_t(10) : std::size_t(50'000)});
    expect_sound(rig, fate == NameLoss::exchanged || fate == NameLoss::restored ? 2 : 1);
  }
}

TEST_CASE("a key follows a file only through names that it may read") { MountRig().run(follow_out_of_reach); }

TEST_CASE("a file that is created without a name is removed with its descriptor, unless it has got one") {
  MountRig rig;
  rig.run(name_later);
  expect_sound(rig, 1);
}

}  // namespace vnetfs::node
