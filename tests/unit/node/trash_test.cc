// The trash in the directory tree, and in a simulated cluster.
#include "node/client/remote/remote_trash.h"
#include "node/managers/trash/snapshot_schedule.h"
#include "node/model/protocol/trash_messages.h"
#include "tests/scenarios/access_keys.h"
#include "tests/unit/node/file_rig.h"
#include "tests/unit/node/mount_rig.h"
#include "tests/unit/node/tree_rig.h"

namespace vnetfs::node {

namespace {

struct TrashRig : TreeRig {
  static TreeOptions with_trash() {
    TreeOptions options;
    options.trash.partitions = [] { return 16u; };
    options.trash.kept = seconds(100);
    return options;
  }
  explicit TrashRig(std::uint64_t seed = 1) : TreeRig(with_trash(), seed) {}

  std::vector<dht::Record> trashed(const std::string& path) {
    const TrashRange range = trash_range(path, true);
    std::vector<dht::Record> all;
    for (const Id& bin : tree.partition_keys().bins())
      for (dht::Record& record : partitions.scan(bin, range.begin, range.end, dht::ScanLimits()).records)
        all.push_back(std::move(record));
    return all;
  }
  dht::Record only(const std::string& path) {
    std::vector<dht::Record> all = trashed(path);
    REQUIRE(all.size() == 1);
    return all.front();
  }
  Result<Inode> restore(const dht::Record& record, const std::string& name) {
    return run([&](Env&) { return tree.restore(record, ChangeTarget::of_member(kRootDirectory, name), Change()); });
  }
  std::size_t purge(const std::vector<dht::Record>& all) {
    return *run([&](Env&) { return tree.purge(ChangeTarget::of_member(kRootDirectory), all, seconds(5)); });
  }
  ConsistencyReport deep_check() {
    AllRecords all(partitions);
    NoNodes nodes;
    ConsistencyCheck check(machine.env(), nodes);
    ConsistencyReport report = *run([&](Env&) { return check.run(all); });
    for (const std::string& finding : report.findings) EXPECT_EQ(finding, "");
    return report;
  }
  bool has_inode(const Id& file) { return partitions.get(key_of(file, RecordKind::header)).has_value(); }
};

Task<void> race_for_file(TrashRig& rig, std::vector<dht::Record> trashed, Id file, int role) {
  const std::vector<Id> sessions(1, kRootDirectory);
  const Change change;
  if (role < 2)
    (void)(co_await rig.tree.restore(trashed[role], ChangeTarget::of_member(kRootDirectory, std::to_string(role)),
                                     change))
        .ok();
  if (role == 2) EXPECT((co_await rig.tree.release_open(file, sessions, seconds(5))).ok());
  if (role == 3) std::ranges::reverse(trashed);
  if (role >= 3) EXPECT((co_await rig.tree.purge(ChangeTarget::of_member(kRootDirectory), trashed, seconds(5))).ok());
}

Task<Status> race_all_for_file(Env& env, TrashRig* rig, std::vector<dht::Record> trashed, Id file) {
  TaskGroup group(env.loop());
  for (int role = 0; role < 5; ++role) {
    group.spawn(race_for_file(*rig, trashed, file, static_cast<int>((role * 2 + file.bytes[0]) % 5)));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(env.random().below(8))));
  }
  co_await group.join();
  co_return Status();
}

}  // namespace

TEST_CASE("a removal and its record in the trash are one commit") {
  TrashRig rig;
  REQUIRE(rig.mkdir("/d").ok());
  const Inode stored = *rig.put("/d/a", "one");
  const std::uint64_t before = rig.partitions.commits();
  REQUIRE(rig.unlink("/d/a").ok());
  EXPECT_EQ(rig.partitions.commits(), before + 1);
  EXPECT_EQ(rig.deep_check().trash, 1);
  const dht::Record record = rig.only("/d");
  REQUIRE(rig.put("/taken", "other").ok());
  EXPECT(rig.restore(record, "taken").is(Code::exists));
  EXPECT(rig.restore(record, "b")->id == stored.id);
  EXPECT(rig.restore(record, "c").is(Code::expired));
  EXPECT_EQ(rig.purge({record}), 0);
  EXPECT_EQ(*rig.read("/b"), "one");
  EXPECT_EQ(rig.deep_check().trash, 0);
}

TEST_CASE("a file follows the trash policy of the place to which another member has just moved its directory") {
  TrashRig rig;
  const Id scratch = rig.mkdir("/scratch")->id;
  AttributeChange off;
  off.settings = SettingsChange::of({.trash_s = 0});
  REQUIRE(rig.run([&](Env&) { return rig.tree.set(ChangeTarget::of_member(scratch), off, Change()); }).ok());
  const Id moved = rig.mkdir("/scratch/d")->id;
  REQUIRE(
      (rig.put("/scratch/d/a", "one").ok() && rig.put("/scratch/d/b", "two").ok() && rig.unlink("/scratch/d/a").ok()));
  Tree other(rig.machine.env(), rig.records, TrashRig::with_trash());
  REQUIRE(rig.run([&](Env&) {
               return other.rename(ChangeTarget::of_member(scratch, "d"), ChangeTarget::of_member(kRootDirectory, "d"),
                                   RenameOptions(), Change());
             })
              .ok());
  SUBCASE("by its path") {
    REQUIRE(rig.unlink("/d/b").ok());
    EXPECT_EQ(rig.trashed("/").size(), 1);
  }
  SUBCASE("by its former path, below another directory") {
    const Change change;
    const RenameOptions usual;
    REQUIRE(rig.run([&](Env&) {
                 return other.rename(ChangeTarget::of_member(kRootDirectory, "scratch"),
                                     ChangeTarget::of_member(kRootDirectory, "old"), usual, change);
               })
                .ok());
    const Id fresh = rig.mkdir("/scratch")->id;
    REQUIRE(rig.run([&](Env&) {
                 return other.rename(ChangeTarget::of_member(kRootDirectory, "d"), ChangeTarget::of_member(fresh, "d"),
                                     usual, change);
               })
                .ok());
    REQUIRE(rig.unlink("/scratch/d/b").ok());
    EXPECT_EQ(rig.trashed("/").size(), 1);
  }
  SUBCASE("by a handle") {
    const auto target = rig.run([&](Env&) { return rig.tree.trash().target_for(moved, std::nullopt, seconds(1)); });
    EXPECT_EQ((*target)->directory.to_string(), "/d");
  }
}

TEST_CASE("files whose paths have become too long go to the trash with shorter ones") {
  constexpr std::size_t kDepth = 60;
  TrashRig rig;
  const Id deepest = rig.mkdir("/d")->id;
  for (std::size_t level = 0; level < kDepth; ++level) {
    REQUIRE((rig.mkdir("/top").ok() && rig.put("/top/file", "text").ok()));
    REQUIRE((rig.rename("/d", "/top/" + std::string(200, 'n')).ok() && rig.rename("/top", "/d").ok()));
  }
  EXPECT(rig.run([&](Env&) { return rig.tree.trash().target_for(deepest, std::nullopt, seconds(1)); })->has_value());
  REQUIRE(rig.run([&](Env&) { return rig.names.remove_tree(rig.root, "/d", 4000, Change()); })->done);
  std::set<std::string> files;
  for (const dht::Record& each : rig.trashed("/d")) {
    const std::string path = decode_record<TrashRecord>(each.value)->path;
    EXPECT(path.size() <= kPathMax);
    if (path.ends_with("/file")) files.insert(path);
  }
  EXPECT_EQ(files.size(), kDepth);
}

TEST_CASE("what is purged from the trash cannot be restored, and leaves nothing") {
  TrashRig rig;
  REQUIRE((rig.put("/a", "one").ok() && rig.put("/ab", "two").ok() && rig.unlink("/a").ok() && rig.unlink("/ab").ok()));
  const dht::Record record = rig.only("/a");
  EXPECT_EQ(rig.purge(rig.trashed("/")), 2);
  EXPECT(rig.restore(record, "a").is(Code::expired));
  EXPECT_EQ(rig.list("/"), "");
  EXPECT_EQ(rig.deep_check().trash, 0);
}

TEST_CASE("a file stays while one of its names is in the trash") {
  TrashRig rig;
  const Id file = rig.put("/a", "one")->id;
  REQUIRE((rig.link("/a", "/b").ok() && rig.link("/a", "/c").ok() && rig.put("/other", "two").ok()));
  REQUIRE((rig.unlink("/a").ok() && rig.unlink("/b").ok()));
  EXPECT_EQ(rig.stat("/c")->links, 1);
  REQUIRE(rig.rename("/other", "/c").ok());
  EXPECT_EQ(rig.deep_check().trash, 2);
  EXPECT_EQ(rig.purge({rig.only("/a")}), 1);
  EXPECT_EQ(rig.restore(rig.only("/b"), "b")->links, 1);
  EXPECT_EQ(*rig.read("/b"), "one");
  REQUIRE(rig.unlink("/b").ok());
  EXPECT_EQ(rig.purge(rig.trashed("/")), 1);
  EXPECT(!rig.has_inode(file));
  rig.deep_check();
}

TEST_CASE("restoring, purging and closing a file in the trash at the same time keep it exactly if it has a name") {
  std::set<bool> outcomes;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    TrashRig rig(seed);
    const Id file = rig.put("/a", "one")->id;
    REQUIRE((rig.link("/a", "/b").ok() && rig.unlink("/b").ok()));
    REQUIRE(rig.run([&](Env&) { return rig.tree.pin_open(kRootDirectory, "a", kRootDirectory, Change()); }).ok());
    REQUIRE(rig.unlink("/a").ok());
    dht::LocalRecordsOptions slow;
    slow.delay_max = milliseconds(3);
    rig.records.set_options(slow);
    REQUIRE(rig.world.run(rig.machine, race_all_for_file, &rig, rig.trashed("/"), file).ok());
    EXPECT_EQ(rig.deep_check().trash, 0);
    EXPECT_EQ(rig.has_inode(file), !rig.list("/").empty());
    outcomes.insert(rig.has_inode(file));
  }
  EXPECT_EQ(outcomes.size(), 2);
}

TEST_CASE("the trash has the present path of what is removed through the handle of a renamed directory") {
  TrashRig rig;
  REQUIRE((rig.mkdir("/d").ok() && rig.mkdir("/d/e").ok() && rig.put("/d/e/a", "").ok() && rig.put("/d/e/b", "").ok()));
  const auto found = rig.run([&](Env&) { return rig.names.look_up(rig.root, "/d/e", FollowSymlinks::no, seconds(1)); });
  REQUIRE((rig.unlink(found->handle + "/a").ok() && rig.rename("/d", "/new").ok()));
  REQUIRE(rig.unlink(found->handle + "/b").ok());
  EXPECT_EQ(rig.trashed("/d/e/a").size(), 1);
  EXPECT_EQ(rig.trashed("/new/e/b").size(), 1);
}

TEST_CASE("the deep check reports a file in the trash whose content is missing") {
  TrashRig rig;
  const Id file = rig.put("/a", "one")->id;
  REQUIRE(rig.unlink("/a").ok());
  BatchPlan plan;
  plan.erase(key_of(kRootDirectory, RecordKind::content, file.bytes));
  REQUIRE(rig.partitions.commit(plan.take()).done);
  AllRecords all(rig.partitions);
  NoNodes nodes;
  ConsistencyCheck check(rig.machine.env(), nodes);
  EXPECT_EQ(rig.run([&](Env&) { return check.run(all); })->defects, 1);
}

TEST_CASE("the trash has its specified keys, and scheduled snapshots their specified names") {
  TrashLabel label;
  label.removed = 1;
  label.kept_s = 2;
  label.size = 3;
  label.id = 4;
  EXPECT_EQ(to_hex(trash_key(Id(), "/a", label).name),
            "602f612f0001000000000000000200000003000000000000000400000000000000");
  EXPECT_EQ(trash_bins(1).front().hex(), "766f72746578207472617368" + std::string(40, '0'));
  const std::vector<Id> bins = trash_bins(256);
  for (std::uint32_t partition = 0; partition < 256; ++partition)
    EXPECT_EQ(dht::partition_of(bins[partition], 256), partition);
  const SnapshotRule rule = parse_snapshot_rules("1h:24,1d:7")->front();
  EXPECT_EQ(scheduled_snapshot_name(rule, Duration(seconds(86'400 + 7199)).count()), "auto-1h-1970-01-02T01-00-00");
  for (const char* wrong : {"", "1h", "1h:", ":2", "1h:2,", "1h:-1", "400d:1"})
    EXPECT(!parse_snapshot_rules(wrong).ok());
}

namespace {

constexpr Duration kTrashTestTimeout = seconds(20);

Task<Status> store_in_cluster(sim::FullClient& client, std::string path, std::size_t size) {
  const ByteVector content = random_bytes(size, client.env.random().next());
  MemorySource source(content);
  StoreOptions options;
  options.change = client.names.change(kTrashTestTimeout);
  auto stored = co_await client.storer.store(std::move(path), source, options);
  if (!stored.ok()) co_return stored.error();
  co_return Status();
}

// Runs the body with a client of a cluster that keeps removed files for a day.
using TrashBody = Task<Status> (*)(sim::FullClient&, RemoteTrash&, const sim::ClusterPlan&);
Task<Status> with_trash_client(Env& env, sim::ClusterPlan plan, AccessKeyText key, TrashBody body) {
  sim::FullClient client(env, plan, key);
  RemoteTrash trash(env, client.files, client.names, kTrashTestTimeout);
  Status status = co_await client.session.connect(seconds(30));
  if (status.ok()) status = co_await body(client, trash, plan);
  co_await client.session.stop();
  co_return status;
}
void run_with_trash(sim::ClusterPlan plan, TrashBody body) {
  sim::World world(1);
  plan.partitions = 4;
  plan.trash = std::chrono::hours(24);
  const AccessKeyText key = sim::start_cluster(world, plan);
  const Status done = world.run(world.add_machine(), with_trash_client, plan, key, body);
  EXPECT_EQ(done.ok() ? std::string() : done.error().to_string(), "");
}

Task<Status> respects_rights(sim::FullClient& root, RemoteTrash& trash, const sim::ClusterPlan& plan) {
  // The names of the records contain only what these paths have in common.
  std::string deep;
  for (int i = 0; i < 4; ++i) deep += "/" + std::string(250, 'x');
  const std::string mine = deep + "/mine", other = deep + "/other";
  for (const std::string& directory : {mine, other}) {
    EXPECT((co_await root.names.make_directory(directory, true, Attributes(), kTrashTestTimeout)).ok());
    CO_RETURN_IF_ERROR(co_await store_in_cluster(root, directory + "/f", 10));
    CO_RETURN_IF_ERROR(co_await root.names.remove(directory + "/f", RemoveWhat::file, kTrashTestTimeout));
  }
  const TrashFilter all;
  CO_ASSIGN_OR_RETURN(std::vector<net::TrashItem> secret, co_await trash.list(other, all));
  CO_ASSIGN_OR_RETURN(AccessKeyText key, co_await sim::make_key(root, "rwm:" + mine));
  sim::FullClient client(root.env, plan, key);
  RemoteTrash own(root.env, client.files, client.names, kTrashTestTimeout);
  EXPECT((co_await client.session.connect(seconds(30))).ok());
  auto listed = co_await own.list(mine, all);
  EXPECT((listed.ok() && listed->size() == 1 && listed->front().path == mine + "/f"));
  EXPECT((co_await own.list(deep, all)).is(Code::permission_denied));
  EXPECT((co_await own.empty(other)).is(Code::permission_denied));
  EXPECT((co_await own.totals()).is(Code::permission_denied));
  EXPECT((co_await own.restore_item(secret.at(0).key, mine + "/stolen")).is(Code::expired));
  EXPECT((co_await own.restore_item(listed->at(0).key, other + "/planted")).is(Code::permission_denied));
  const SettingsChange no_schedule{.names = {"snapshots"}};
  EXPECT((co_await client.names.change_settings(mine, no_schedule, kTrashTestTimeout)).is(Code::permission_denied));
  auto purged = co_await own.empty(mine);
  EXPECT((purged.ok() && *purged == 1));
  co_await client.session.stop();
  EXPECT((co_await trash.restore_item(secret.at(0).key, other + "/f")).ok());
  co_return Status();
}

// Stores and removes files of this size, several times as many as fit. Whenever one is refused, space must return soon.
Task<Status> outgrow_trash(sim::FullClient& client, RemoteTrash& trash, std::size_t size, int files, Duration pause) {
  std::uint64_t most = 0;
  const TrashFilter all;
  for (int i = 0; i < files; ++i) {
    const std::string path = "/" + std::string(250, 'x');
    const Instant deadline = client.env.now() + seconds(120);
    Status stored = co_await store_in_cluster(client, path, size);
    while (!stored.ok() && client.env.now() < deadline) {
      CO_RETURN_IF_ERROR(co_await sleep_for(client.env, seconds(5)));
      stored = co_await store_in_cluster(client, path, size);
    }
    CO_RETURN_IF_ERROR(std::move(stored));
    CO_RETURN_IF_ERROR(co_await client.names.remove(path, RemoveWhat::file, kTrashTestTimeout));
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, pause));
    CO_ASSIGN_OR_RETURN(net::TrashTotals totals, co_await trash.totals());
    most = std::max(most, totals.items);
  }
  CO_ASSIGN_OR_RETURN(std::vector<net::TrashItem> left, co_await trash.list("/", all));
  EXPECT(most >= 5);
  EXPECT(left.size() < static_cast<std::size_t>(files));
  co_return Status();
}

Task<Status> outgrow_disks(sim::FullClient& client, RemoteTrash& trash, const sim::ClusterPlan&) {
  return outgrow_trash(client, trash, 2 * kMiB, 40, seconds(1));
}

Task<Status> schedule_one_by_one(sim::FullClient& client, RemoteTrash&, const sim::ClusterPlan&) {
  constexpr int kDirectories = 70;
  constexpr Duration kEvery = std::chrono::minutes(10);
  auto next_interval = [&] {
    return sleep_for(client.env, kEvery - client.env.clock().wall_now().time_since_epoch() % kEvery + seconds(30));
  };
  DirectorySettings policy;
  policy.snapshots.emplace_back().every_s = kEvery / seconds(1);
  policy.snapshots.back().kept = 2;
  CO_RETURN_IF_ERROR(co_await next_interval());
  for (int number = 0; number < kDirectories; ++number) {
    const std::string path = "/" + std::to_string(number);
    CO_RETURN_IF_ERROR(co_await client.names.make_directory(path, false, Attributes(), kTrashTestTimeout));
    CO_RETURN_IF_ERROR(co_await client.names.change_settings(path, SettingsChange::of(policy), kTrashTestTimeout));
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, seconds(5)));
  }
  CO_RETURN_IF_ERROR(co_await next_interval());
  CO_ASSIGN_OR_RETURN(const auto first, co_await client.names.list("/0/.snapshots", "", 9, kTrashTestTimeout));
  CO_ASSIGN_OR_RETURN(const auto last, co_await client.names.list("/69/.snapshots", "", 9, kTrashTestTimeout));
  EXPECT((first.entries.size() == 2 && last.entries.size() == 1));
  co_return Status();
}

Task<Status> read_snapshot_in_mount(Env&, FakeKernel& kernel) {
  Mount& mount = kernel.mount;
  CO_RETURN_IF_ERROR(co_await store_in_cluster(kernel.client, "/a", 50'000));
  CO_ASSIGN_OR_RETURN(std::string before, co_await kernel.read_all("a"));
  std::set<std::uint64_t> numbers;
  numbers.insert(inode_number((*co_await kernel.find("a"))->id));
  for (const char* name : {"one", "two"}) {
    EXPECT((co_await kernel.client.names.create_snapshot("/", name, kTrashTestTimeout)).ok());
  }
  CO_RETURN_IF_ERROR(co_await store_in_cluster(kernel.client, "/a", 10));
  // Also when the directory is kept, and has no such entry.
  while (mount.cached_directories() == 0) (void)(co_await kernel.find("missing")).ok();
  CO_ASSIGN_OR_RETURN(MountedInode * list, co_await kernel.find(".snapshots"));
  for (const char* name : {"one", "two"}) {
    CO_ASSIGN_OR_RETURN(Mount::Entry top, co_await mount.look_up(*list, name));
    CO_ASSIGN_OR_RETURN(Mount::Entry file, co_await mount.look_up(*top.inode, "a"));
    EXPECT((top.inode != &mount.root() && numbers.insert(file.status.number).second));
    std::unique_ptr<DirectoryStream> stream = mount.open_directory(*top.inode);
    CO_ASSIGN_OR_RETURN(DirectoryStream::Listed listed, co_await stream->read(0));
    EXPECT(listed.entry->inode.id == file.inode->id);
    CO_ASSIGN_OR_RETURN(OpenFiles::Opened opened, co_await mount.files().open(*file.inode, false));
    CO_ASSIGN_OR_RETURN(std::string content, co_await kernel.read(*opened.descriptor, 0, UINT32_MAX));
    EXPECT(content == before);
    EXPECT((co_await mount.remove(*top.inode, "a", RemoveWhat::file)).is(Code::unsupported));
    EXPECT((co_await mount.remove(*list, name, RemoveWhat::directory)).is(Code::unsupported));
  }
  EXPECT((co_await mount.make(*list, "three", NewInode())).is(Code::unsupported));
  co_return Status();
}

}  // namespace

TEST_CASE("a key learns and restores nothing from the trash outside its rights") {
  run_with_trash(sim::ClusterPlan(), respects_rights);
}

TEST_CASE("schedules that are set one after the other do not use up the epochs") {
  run_with_trash(sim::ClusterPlan(), schedule_one_by_one);
}

TEST_CASE("the trash gives way when the disks are full") {
  sim::ClusterPlan plan;
  plan.nodes = 1;
  plan.capacity = 48 * kMiB;
  run_with_trash(plan, outgrow_disks);
}

TEST_CASE("a mount shows snapshots read-only, with inodes of their own") { MountRig().run(read_snapshot_in_mount); }

}  // namespace vnetfs::node
