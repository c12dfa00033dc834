#include "node/server/namespace/snapshots.h"

#include <algorithm>

#include "node/managers/maintenance/small_file_collector.h"
#include "node/managers/maintenance/snapshot_indexer.h"
#include "node/model/schema/temporary_snapshot.h"
#include "tests/unit/node/file_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

struct SnapshotRig : FileRig {
  Result<std::optional<Inode>> take(const std::string& path, Caller caller = Caller::root(), Change change = Change()) {
    return run([&](Env&) { return service.make_snapshot(caller, path, change); });
  }
  Result<bool> drop(const std::string& path, Caller caller = Caller::root(), Change change = Change()) {
    return run([&](Env&) { return service.remove_snapshot(caller, path, true, change); });
  }
  Result<Inode> stat(const std::string& path, Caller caller = Caller::root()) {
    auto file = run([&](Env&) { return service.open(caller, path, FollowSymlinks::no, false, seconds(1)); });
    if (!file.ok()) return file.error();
    return std::move(file->inode);
  }
  // The names in the directory, separated by spaces.
  std::string list(const std::string& path, Caller caller = Caller::root()) {
    auto listing = run([&](Env&) { return service.list_details(caller, path, std::string(), 1000, seconds(1)); });
    if (!listing.ok()) return listing.error().to_string();
    std::string text;
    for (const ListedInode& entry : listing->entries) text += (text.empty() ? "" : " ") + entry.name;
    return text;
  }
  Result<Inode> mkdir(const std::string& path) {
    return run([&](Env&) { return names.mkdir(root, path, Attributes(), Change()); });
  }
  Status rmdir(const std::string& path) {
    return run([&](Env&) { return names.rmdir(root, path, Change()); });
  }
  Status symlink(const std::string& target, const std::string& path) {
    auto made = run([&](Env&) { return names.symlink(root, target, path, Attributes(), Change()); });
    return made.ok() ? Status() : Status(made.error());
  }
  // With the rights of such rules as "rw:/photos".
  static Caller caller_with(const std::vector<std::string>& rules) {
    std::vector<AccessRule> parsed;
    for (const std::string& rule : rules) parsed.push_back(*parse_access_rule(rule));
    Caller caller;
    caller.key = "key";
    caller.rights = std::make_shared<Rights>(std::move(parsed));
    return caller;
  }
  std::size_t copies() const {
    std::size_t copies = 0;
    for (const auto& [id, node] : holders.all()) copies += node.copies.size();
    return copies;
  }
};

}  // namespace

TEST_CASE("a snapshot stays readable after everything was changed and removed, and then returns its space") {
  SnapshotRig rig;
  REQUIRE(rig.mkdir("/d").ok());
  REQUIRE(rig.mkdir("/d/below").ok());
  const ByteVector large = random_bytes(300'000, 1), medium = random_bytes(9'000, 2);
  REQUIRE(rig.store("/d/small", as_bytes("small")).ok());
  REQUIRE(rig.store("/d/medium", medium).ok());
  REQUIRE(rig.store("/d/below/large", large).ok());
  // Small changes that are kept beside the inode.
  REQUIRE(rig.write("/d/medium", 100, as_bytes("patched")).ok());
  ByteVector patched = medium;
  std::ranges::copy(as_bytes("patched"), patched.begin() + 100);

  auto taken = rig.take("/d/.snapshots/one");
  REQUIRE(taken.ok());
  REQUIRE(*taken);
  REQUIRE(rig.store("/d/small", as_bytes("other")).ok());
  REQUIRE(rig.write("/d/medium", 50, as_bytes("more")).ok());
  REQUIRE(rig.write("/d/below/large", 5'000, random_bytes(100'000, 3)).ok());
  REQUIRE(rig.rename("/d/below", "/moved").ok());
  rig.run_background_jobs();
  rig.collect_garbage();
  REQUIRE(rig.unlink("/moved/large").ok());
  REQUIRE(rig.unlink("/d/medium").ok());
  REQUIRE(rig.unlink("/d/small").ok());
  rig.run_background_jobs();
  rig.collect_garbage();

  EXPECT_EQ(rig.list("/d/.snapshots"), "one");
  EXPECT_EQ(rig.list("/d/.snapshots/one"), "below medium small");
  EXPECT_EQ(rig.list("/d/.snapshots/one/below"), "large");
  EXPECT_EQ(as_text(*rig.fetch("/d/.snapshots/one/small")), "small");
  EXPECT(*rig.fetch("/d/.snapshots/one/medium") == patched);
  EXPECT(*rig.fetch("/d/.snapshots/one/below/large") == large);
  EXPECT_EQ(rig.deep_check().snapshots, 1);

  // Files are restored by reference.
  const std::size_t copies = rig.copies();
  REQUIRE(rig.copy("/d/.snapshots/one/below/large", "/restored").ok());
  EXPECT_EQ(rig.copies(), copies);
  EXPECT_EQ(*rig.drop("/d/.snapshots/one"), true);
  rig.run_background_jobs();
  rig.collect_garbage();
  EXPECT(*rig.fetch("/restored") == large);
  EXPECT(rig.fetch("/d/.snapshots/one/small").is(Code::not_found));
  REQUIRE(rig.unlink("/restored").ok());
  rig.run_background_jobs();
  rig.collect_garbage();
  EXPECT_EQ(rig.copies(), 0);
  EXPECT_EQ(rig.deep_check().chunks, 0);
}

TEST_CASE("a directory with snapshots cannot be removed, and snapshots cannot be changed") {
  SnapshotRig rig;
  REQUIRE(rig.mkdir("/d").ok());
  REQUIRE(rig.store("/d/f", as_bytes("text")).ok());
  REQUIRE(rig.take("/d/.snapshots/s").ok());
  EXPECT(rig.take("/d/.snapshots/s").is(Code::exists));
  EXPECT(rig.take("/d/.snapshots").is(Code::exists));
  EXPECT(rig.take("/d/.snapshots/s/sub").is(Code::unsupported));
  EXPECT(rig.take("/nowhere/.snapshots/s").is(Code::not_found));
  EXPECT(!*rig.take("/d/other"));
  EXPECT(rig.store("/d/.snapshots/s/f", as_bytes("x")).is(Code::unsupported));
  EXPECT(rig.store("/d/.snapshots", as_bytes("x")).is(Code::invalid_path));
  EXPECT(rig.mkdir("/d/.snapshots").is(Code::invalid_path));
  EXPECT(rig.rename("/d/f", "/d/.snapshots").is(Code::invalid_path));
  REQUIRE(rig.unlink("/d/f").ok());
  EXPECT(rig.rmdir("/d").is(Code::precondition_failed));
  // The directory keeps its snapshots when it is moved.
  REQUIRE(rig.rename("/d", "/e").ok());
  EXPECT_EQ(as_text(*rig.fetch("/e/.snapshots/s/f")), "text");
  EXPECT(rig.drop("/e/.snapshots/other").is(Code::not_found));
  EXPECT_EQ(*rig.drop("/e/.snapshots/s"), true);
  EXPECT(rig.rmdir("/e").ok());
}

TEST_CASE("a repeated request creates one snapshot") {
  SnapshotRig rig;
  Change change;
  rig.machine.env().random().fill(change.operation.emplace());
  auto first = rig.take("/.snapshots/s", Caller::root(), change);
  auto second = rig.take("/.snapshots/s", Caller::root(), change);
  REQUIRE(first.ok());
  REQUIRE(second.ok());
  EXPECT_EQ((*first)->attributes.modified, (*second)->attributes.modified);
  EXPECT_EQ(rig.list("/.snapshots"), "s");
}

TEST_CASE("a repeated request deletes one snapshot") {
  SnapshotRig rig;
  REQUIRE(rig.take("/.snapshots/s").ok());
  Change change, other;
  rig.machine.env().random().fill(change.operation.emplace());
  rig.machine.env().random().fill(other.operation.emplace());
  EXPECT_EQ(*rig.drop("/.snapshots/s", rig.root, change), true);
  EXPECT(rig.drop("/.snapshots/s", rig.root, change).ok());
  EXPECT(rig.drop("/.snapshots/s", rig.root, other).is(Code::not_found));
  // Another one with the same name stays.
  REQUIRE(rig.take("/.snapshots/s").ok());
  EXPECT(rig.drop("/.snapshots/s", rig.root, change).ok());
  EXPECT_EQ(rig.list("/.snapshots"), "s");
}

TEST_CASE("snapshots are read with the permissions of the present path") {
  SnapshotRig rig;
  REQUIRE(rig.mkdir("/d").ok());
  REQUIRE(rig.mkdir("/d/open").ok());
  REQUIRE(rig.store("/d/open/f", as_bytes("1")).ok());
  REQUIRE(rig.store("/d/secret", as_bytes("2")).ok());
  REQUIRE(rig.symlink("/d/secret", "/d/open/link").ok());
  REQUIRE(rig.take("/d/.snapshots/s").ok());
  const Caller reader = rig.caller_with({"r:/d"}), writer = rig.caller_with({"w:/d"});
  EXPECT(rig.stat("/d/.snapshots/s/open/f", reader).ok());
  // A key for a part of the directory cannot try out the names of snapshots.
  const Caller of_part = rig.caller_with({"r:/d/open"});
  for (const char* path : {"/d/.snapshots/s/open/f", "/d/.snapshots/other/open/f", "/d/.snapshots/s"})
    EXPECT(rig.stat(path, of_part).is(Code::permission_denied));
  EXPECT(rig.stat("/d/.snapshots/s/open/link/", reader).is(Code::invalid_path));
  EXPECT(rig.stat("/d/.snapshots/s/secret", writer).is(Code::permission_denied));
  EXPECT(rig.drop("/d/.snapshots/s", reader).is(Code::permission_denied));
  EXPECT(rig.drop("/d/.snapshots/s", writer).is(Code::permission_denied));
  EXPECT_EQ(*rig.drop("/d/.snapshots/s", rig.caller_with({"wm:/d"})), true);
}

TEST_CASE("a symbolic link gives no access to the snapshots of its target") {
  SnapshotRig rig;
  REQUIRE(rig.mkdir("/mine").ok());
  REQUIRE(rig.mkdir("/private").ok());
  REQUIRE(rig.store("/private/f", as_bytes("1")).ok());
  REQUIRE(rig.take("/private/.snapshots/nightly").ok());
  REQUIRE(rig.symlink("/private", "/mine/link").ok());
  REQUIRE(rig.symlink("/private/missing", "/mine/dangling").ok());
  REQUIRE(rig.symlink("/private/f", "/mine/file").ok());
  const Caller limited = rig.caller_with({"rw:/mine"});
  // The same error whatever is there, and it names no other path.
  for (const std::string link : {"/mine/link", "/mine/dangling", "/mine/file"}) {
    CAPTURE(link);
    const std::string snapshots = link + "/.snapshots", nightly = snapshots + "/nightly";
    std::vector<Error> errors;
    auto denied = [&errors](const auto& result) {
      REQUIRE(!result.ok());
      errors.push_back(result.error());
    };
    denied(rig.take(snapshots + "/new", limited));
    denied(rig.take(nightly, limited));
    denied(rig.drop(nightly, limited));
    denied(rig.drop(snapshots + "/other", limited));
    denied(rig.stat(snapshots, limited));
    denied(rig.stat(nightly, limited));
    denied(rig.stat(nightly + "/f", limited));
    denied(rig.run([&](Env&) { return rig.service.list_details(limited, snapshots, std::string(), 10, seconds(1)); }));
    denied(rig.run([&](Env&) { return rig.service.list_details(limited, nightly, std::string(), 10, seconds(1)); }));
    denied(rig.run([&](Env&) { return rig.service.copy(limited, nightly + "/f", "/mine/copy", Change()); }));
    for (const Error& error : errors) {
      CAPTURE(error.to_string());
      EXPECT(error.code() == Code::permission_denied);
      EXPECT(!error.to_string().contains("/private"));
    }
  }
  EXPECT_EQ(rig.list("/private/.snapshots"), "nightly");
  // With the rights for the target, the link can be used.
  const Caller both = rig.caller_with({"rwm:/mine", "rwm:/private"});
  EXPECT_EQ(rig.list("/mine/link/.snapshots/nightly", both), "f");
  EXPECT_EQ(*rig.drop("/mine/link/.snapshots/nightly", both), true);
}

TEST_CASE("creating a snapshot needs an administration key") {
  SnapshotRig rig;
  REQUIRE(rig.mkdir("/d").ok());
  for (const Caller& caller : {rig.caller_with({"rw:/"}), rig.caller_with({"rw:/d", "a:/"})}) {
    auto taken = rig.take("/d/.snapshots/s", caller);
    REQUIRE(taken.is(Code::permission_denied));
    EXPECT(taken.error().to_string().contains("needs an administration key"));
  }
  EXPECT(rig.take("/d/.snapshots/s", rig.caller_with({"rwa:/"})).ok());
}

namespace {

using Results = std::vector<std::optional<Code>>;  // nothing for success

Task<void> take_in(SnapshotRig* rig, std::string path, Results* results) {
  auto taken = co_await rig->service.make_snapshot(Caller::root(), std::move(path), Change());
  results->emplace_back();
  if (!taken.ok()) results->back() = taken.error().code();
}

// The request is cancelled while changes are paused.
Task<Status> interrupt(Env& env, SnapshotRig* rig) {
  Results results;
  TaskGroup request(env.loop());
  request.spawn(take_in(rig, "/.snapshots/first", &results));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(120)));
  EXPECT(results.empty());
  co_await request.stop();
  co_await take_in(rig, "/.snapshots/second", &results);
  EXPECT(results == Results({Code::cancelled, std::nullopt}));
  co_return Status();
}

Task<Status> take_at_once(Env& env, SnapshotRig* rig) {
  Results results;
  TaskGroup requests(env.loop());
  for (int i = 0; i < 5; ++i) requests.spawn(take_in(rig, "/.snapshots/same", &results));
  co_await requests.join();
  EXPECT_EQ(std::ranges::count(results, std::optional<Code>()), 1);
  EXPECT_EQ(std::ranges::count(results, std::optional<Code>(Code::exists)), 4);
  co_return Status();
}

}  // namespace

TEST_CASE("a snapshot whose request is interrupted does not block later ones") {
  SnapshotRig rig;
  dht::LocalPartitionClientOptions slow;
  slow.delay_max = milliseconds(50);
  rig.partition_client.set_options(slow);
  EXPECT(rig.world.run(rig.machine, interrupt, &rig).ok());
  EXPECT_EQ(rig.list("/.snapshots"), "first second");
}

TEST_CASE("changes are paused only now and then, and not for a name that exists") {
  SnapshotRig rig;
  REQUIRE(rig.take("/.snapshots/one").ok());
  const Instant before = rig.machine.env().now();
  REQUIRE(rig.take("/.snapshots/two").ok());
  EXPECT(rig.machine.env().now() - before >= seconds(2));
  // Each partition is paused once, and keeps the epoch.
  const std::uint64_t commands = rig.partition_client.commands();
  EXPECT(rig.world.run(rig.machine, take_at_once, &rig).ok());
  EXPECT_EQ(rig.partition_client.commands() - commands, 2 * rig.partitions.count());
}

TEST_CASE("a directory with snapshots is not emptied by the removal of a tree") {
  SnapshotRig rig;
  REQUIRE(rig.mkdir("/d").ok());
  REQUIRE(rig.mkdir("/d/below").ok());
  REQUIRE(rig.store("/d/below/f", as_bytes("1")).ok());
  auto remove_tree = [&rig] {
    return rig.run([&](Env&) { return rig.names.remove_tree(rig.root, "/d", 1000, Change()); });
  };
  REQUIRE(rig.take("/d/below/.snapshots/s").ok());
  EXPECT(remove_tree().is(Code::precondition_failed));
  EXPECT_EQ(rig.list("/d/below"), "f");
  REQUIRE(rig.drop("/d/below/.snapshots/s").ok());
  EXPECT(remove_tree().ok());
}

TEST_CASE("a snapshot does not keep a chunk from being coded, and keeps its code when the files are gone") {
  SnapshotRig rig;
  const ByteVector content = random_bytes(4096, 1);
  REQUIRE(rig.store("/copies", content).ok());
  const auto coded = rig.store("/coded", content);
  const ChunkId chunk = *rig.chunks_of("/coded").begin();
  REQUIRE(rig.take("/.snapshots/s").ok());
  const Protection wanted{2, {2, 1}};
  REQUIRE(rig.run([&](Env&) {
               return rig.chunk_records.change_references(chunk, coded->uploads, wanted, std::nullopt, seconds(1));
             })
              .ok());
  EXPECT(!rig.record(chunk).code.coded());
  for (const char* path : {"/copies", "/coded"}) {
    REQUIRE(rig.unlink(path).ok());
    rig.run_background_jobs();
    rig.look(seconds(1), true);
    EXPECT(rig.record(chunk).code == wanted.code);
    EXPECT_EQ(rig.record(chunk).replicas, 3);
  }
}

TEST_CASE("a chunk keeps the number of copies that a snapshot needs") {
  SnapshotRig rig;
  const ByteVector content = random_bytes(4096, 1);
  StoreOptions three, two;
  three.replicas = 3;
  two.replicas = 2;
  REQUIRE(rig.store("/three", content, three).ok());
  REQUIRE(rig.store("/two", content, two).ok());
  const ChunkId chunk = *rig.chunks_of("/two").begin();
  REQUIRE(rig.take("/.snapshots/s").ok());
  REQUIRE(rig.unlink("/three").ok());
  rig.run_background_jobs();
  auto lower = [&] { return rig.run([&](Env&) { return rig.chunk_records.lower_replicas(chunk, seconds(1)); }); };
  REQUIRE(lower().ok());
  EXPECT_EQ(rig.record(chunk).replicas, 3);
  REQUIRE(rig.drop("/.snapshots/s").ok());
  rig.run_background_jobs();
  REQUIRE(lower().ok());
  EXPECT_EQ(rig.record(chunk).replicas, 2);
}

namespace {

// Each file has one chunk.
struct SnapshotSpaceRig : SnapshotRig {
  SnapshotSpaceRig() {
    REQUIRE(store("/home/f", content).ok());
    REQUIRE(store("/cache/f", random_bytes(4096, 2)).ok());
    inside = *chunks_of("/home/f").begin();
    outside = *chunks_of("/cache/f").begin();
  }
  // Enough rounds to index, seal, mark and erase.
  void collect(PartitionScanOptions options = PartitionScanOptions()) {
    for (int round = 0; round < 8; ++round) {
      run_background_jobs();
      look(std::chrono::hours(48), true, options);
    }
  }
  void unlink_both() {
    REQUIRE(unlink("/home/f").ok());
    REQUIRE(unlink("/cache/f").ok());
  }
  bool has(const ChunkId& chunk) const { return holders.copies_of(chunk) > 0; }
  Result<SnapshotRecord> share_with_cache() {
    const dht::EpochHold latest = *run([&](Env&) { return snapshots.latest(seconds(1)); });
    return run([&](Env&) { return snapshots.share({.directory = {.id = cache}, .name = "shared"}, latest); });
  }
  // The versions of all records of the snapshot index.
  std::vector<dht::Version> index() {
    std::vector<dht::Version> versions;
    VisitRecord visit = [&versions](const dht::PackedRecord& found) {
      versions.push_back(found.version());
      return true;
    };
    const dht::RecordRange range = section_with(RecordKind::index_by_upload);
    for (dht::PartitionNumber partition : led.led())
      REQUIRE(run([&](Env& env) { return walk_records(env, led, partition, range, visit); }).ok());
    return versions;
  }

  const Id home = mkdir("/home")->id, cache = mkdir("/cache")->id;
  const ByteVector content = random_bytes(4096, 1);
  ChunkId inside, outside;
};

// Each directory also has two small files, which a snapshot of /home outlives.
struct SmallFilesRig : SnapshotSpaceRig {
  SmallFilesRig() {
    const auto paths = {"/home/a", "/home/b", "/cache/a", "/cache/b"};
    for (const char* path : paths) REQUIRE(store(path, as_bytes(path)).ok());
    REQUIRE(take("/home/.snapshots/s").ok());
    for (const char* path : paths) REQUIRE(unlink(path).ok());
  }
  // Runs the collector, and returns the directory of each content record that only epochs have afterwards.
  std::multiset<Id> retained() {
    for (int round = 0; round < 4; ++round) {
      world.run_for(seconds(10));
      REQUIRE(run([this](Env&) { return run_collector(); }).ok());
    }
    std::multiset<Id> found;
    const VisitRecord present = [](const dht::PackedRecord&) { return true; };
    const VisitRetained note = [&found](const dht::KeyView& key, auto, auto) { found.insert(key.partition_key); };
    const dht::RecordRange range = section_with(RecordKind::content);
    for (dht::PartitionNumber partition : led.led())
      REQUIRE(run([&](Env& env) { return walk_records(env, led, partition, range, present, note); }).ok());
    return found;
  }
  Task<Status> run_collector() {
    const JobRun done = co_await collector.run_once();
    co_return *done.status;
  }

  SmallFileCollector collector{machine.env(), led, snapshot_chunks, epochs};
};

}  // namespace

TEST_CASE("a snapshot holds only the chunks of its tree, and its epoch cannot be shared once others are gone") {
  SnapshotSpaceRig rig;
  REQUIRE(rig.take("/home/.snapshots/s").ok());
  rig.unlink_both();
  rig.collect();
  EXPECT(rig.has(rig.inside));
  EXPECT(!rig.has(rig.outside));
  EXPECT(rig.share_with_cache().is(Code::stale));
  for (const auto& [partition, cursor] : rig.looked)
    for (const auto& [number, slice] : cursor.slices) EXPECT(!slice.has_findings);
}

TEST_CASE("a snapshot holds only the small files of its tree, as soon as that is indexed") {
  SmallFilesRig rig;
  EXPECT_EQ(rig.retained().size(), 4);
  rig.collect();
  EXPECT_EQ(rig.retained().count(rig.cache), 0);
  EXPECT_EQ(rig.retained().count(rig.home), 2);
  // Two records for the upload, and two for all small files of the directory.
  EXPECT_EQ(rig.index().size(), 4);
}

TEST_CASE("small files go with the last snapshot of their tree, although its epoch stays") {
  SmallFilesRig rig;
  REQUIRE(rig.share_with_cache().ok());
  rig.collect();
  EXPECT_EQ(rig.retained().size(), 4);
  REQUIRE(rig.drop("/home/.snapshots/s").ok());
  EXPECT_EQ(rig.retained().count(rig.home), 0);
  EXPECT_EQ(rig.retained().count(rig.cache), 2);
}

TEST_CASE("a snapshot from before a recovery holds all small files") {
  SmallFilesRig rig;
  rig.unlink_both();
  rig.collect();
  rig.snapshots.recoveries = [] { return std::uint64_t(1); };
  EXPECT_EQ(rig.retained().size(), 4);
}

TEST_CASE("snapshots that share an epoch hold their chunks independently") {
  SnapshotSpaceRig rig;
  REQUIRE(rig.take("/home/.snapshots/s").ok());
  rig.unlink_both();
  for (int round = 0; round < 3; ++round) {
    rig.world.run_for(milliseconds(2500));
    rig.collect_garbage();
  }
  REQUIRE(rig.share_with_cache().ok());
  rig.collect();
  EXPECT(rig.has(rig.inside));
  REQUIRE(rig.drop("/home/.snapshots/s").ok());
  rig.collect();
  EXPECT(!rig.has(rig.inside));
  EXPECT(rig.has(rig.outside));
}

TEST_CASE("a snapshot of unchanged files writes nothing to the index, which ends with the last snapshot") {
  SnapshotSpaceRig rig;
  REQUIRE(rig.take("/home/.snapshots/one").ok());
  rig.collect();
  const auto before = rig.index();
  EXPECT_EQ(before.size(), 2);
  REQUIRE(rig.take("/home/.snapshots/two").ok());
  REQUIRE(rig.drop("/home/.snapshots/one").ok());
  rig.collect();
  EXPECT(rig.index() == before);
  REQUIRE(rig.drop("/home/.snapshots/two").ok());
  REQUIRE(rig.unlink("/home/f").ok());
  REQUIRE(rig.rmdir("/home").ok());
  rig.collect();
  EXPECT(rig.index().empty());
}

TEST_CASE("a temporary snapshot holds everything until it is indexed, which may be after later ones") {
  SnapshotSpaceRig rig;
  REQUIRE(rig.take("/home/.snapshots/" + temporary_snapshot_name(Id())).ok());
  rig.unlink_both();
  REQUIRE(rig.store("/home/later", random_bytes(4096, 3)).ok());
  REQUIRE(rig.take("/home/.snapshots/s").ok());
  REQUIRE(rig.unlink("/home/later").ok());
  PartitionScanOptions young;
  young.temporary_unindexed = std::chrono::hours(100);
  rig.collect(young);
  EXPECT(rig.has(rig.outside));
  rig.collect();
  EXPECT(!rig.has(rig.outside));
  EXPECT(rig.has(rig.inside));
  EXPECT_EQ(rig.index().size(), 4);
}

TEST_CASE("after a recovery, only new snapshots rely on the index") {
  SnapshotSpaceRig rig;
  REQUIRE(rig.take("/home/.snapshots/old").ok());
  rig.collect();
  const IndexedUpload lost{rig.stat("/home/f")->uploads.front().prefix(), rig.home};
  rig.partitions.commit({.writes = {{.key = lost.key_by_upload()}}});
  rig.snapshots.recoveries = [] { return std::uint64_t(1); };
  REQUIRE(rig.take("/home/.snapshots/new").ok());
  rig.unlink_both();
  rig.collect();
  EXPECT(rig.has(rig.outside));
  REQUIRE(rig.drop("/home/.snapshots/old").ok());
  rig.collect();
  EXPECT(!rig.has(rig.outside));
  EXPECT(rig.has(rig.inside));
}

TEST_CASE("a snapshot that lacks a record of its tree holds everything") {
  SnapshotSpaceRig rig;
  rig.partitions.commit({.writes = {{.key = key_of(rig.mkdir("/home/below")->id, RecordKind::part)}}});
  REQUIRE(rig.take("/home/.snapshots/s").ok());
  rig.unlink_both();
  rig.collect();
  EXPECT(rig.has(rig.outside));
}

TEST_CASE("a snapshot with more uploads than fit into memory or a page is indexed completely") {
  SnapshotSpaceRig rig;
  for (int i = 1; i < 1100; ++i) REQUIRE(rig.copy("/home/f", "/home/" + std::to_string(i)).ok());
  REQUIRE(rig.take("/home/.snapshots/s").ok());
  SnapshotIndexer indexer(rig.machine.env(), rig.records, rig.snapshots, rig.home, 300);
  REQUIRE(rig.run([&](Env&) { return indexer.run(false); }).ok());
  EXPECT_EQ(rig.index().size(), 2 * 1100);
}
