// Changes, removals and collections of very large files delay those of other files only for a limited time.
#include <algorithm>
#include <memory>
#include <set>
#include <string>

#include "base/deadline.h"
#include "base/event.h"
#include "tests/unit/node/file_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

// Has so many chunks that its manifest has nodes, unlike that of a small file.
constexpr std::size_t kLarge = 400'000, kSmall = 20'000;

// Reading manifest nodes takes as long as the test wants, as if there were very many.
class HeldNodes final : public chunker::NodeSource {
 public:
  HeldNodes(Env& env, chunker::NodeSource& nodes) : nodes_(nodes), released_(env.loop()) {}
  Task<Result<ByteVector>> load(ChunkId node) override {
    while (held_ && (only_.empty() || only_.contains(node))) {
      bool woken = co_await released_.wait();
      if (!woken) co_return Code::cancelled;
    }
    co_return co_await nodes_.load(node);
  }
  // From now on, only reading these takes long.
  void release_others(std::set<ChunkId> nodes) {
    only_ = std::move(nodes);
    released_.notify_all();
  }
  void release() {
    held_ = false;
    released_.notify_all();
  }

 private:
  chunker::NodeSource& nodes_;
  bool held_ = true;
  std::set<ChunkId> only_;  // all if empty
  Event released_;
};

// A member of the same cluster that takes long to read manifest nodes.
struct HeldMember {
  explicit HeldMember(FileRig& rig)
      : env(rig.machine.env()),
        records(env, rig.partitions),
        tree(env, records),
        names(tree),
        chunk_records(env, records),
        nodes(env, rig.reader),
        service(env, names, chunk_records, nodes, rig.sealer, rig.service_options(4)) {}
  static Task<Status> stop(Env&, HeldMember* member) {
    co_await member->service.stop();
    co_await member->tree.stop();
    co_return Status();
  }

  Env& env;
  dht::LocalRecords records;
  Tree tree;
  Namespace names;
  ChunkRecords chunk_records;
  HeldNodes nodes;
  FileService service;
};

Task<Result<Inode>> write_bytes(HeldMember* member, std::string path, std::size_t size) {
  EditRequest order;
  order.create.emplace();
  order.bytes = random_bytes(size, 7);
  order.ranges.emplace_back().length = size;
  // With a hole, it needs the manifest.
  order.holes.push_back({.offset = size, .length = 1});
  Change change;
  member->env.random().fill(change.operation.emplace());
  co_return co_await member->service.edit(Caller::root(), std::move(path), std::move(order), std::move(change));
}

Task<void> write_slowly(HeldMember* member, bool* done) {
  auto written = co_await write_bytes(member, "/large", 70'000);
  *done = written.ok();
}

// Returns how many files could be changed while a change of the large file is under way.
Task<Result<std::size_t>> write_others(Env& env, HeldMember* member, std::size_t files, bool* done) {
  TaskGroup slow(env.loop());
  slow.spawn(write_slowly(member, done));
  std::size_t written = 0;
  for (std::size_t i = 0; i < files; ++i) {
    auto other = co_await with_timeout<Inode>(env, seconds(1), write_bytes(member, "/f" + std::to_string(i), 10));
    if (other.ok()) ++written;
  }
  EXPECT(!*done);
  member->nodes.release();
  co_await slow.join();
  co_return written;
}

Task<void> write_in_chunks(FileRig* rig, HeldMember* member, bool* done) {
  const ByteVector bytes = random_bytes(kLarge, 5);
  MemorySource source(bytes);
  LocalMetadataClient files(member->service, Caller::root());
  Storer storer(member->env, files, rig->holders);
  StoreOptions options;
  auto written = co_await storer.write("/large", 0, source, std::move(options));
  *done = written.ok();
}

// `kept`: the memory of a large change that has to be repeated, while another change of the file has its turn.
Task<Status> wait_in_turn(Env& env, FileRig* rig, HeldMember* member, std::size_t* kept) {
  TaskGroup changes(env.loop());
  bool large = false, small = false;
  changes.spawn(write_in_chunks(rig, member, &large));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
  changes.spawn(write_slowly(member, &small));
  // Another member replaces the file, so the large change fails to commit.
  const ByteVector content = random_bytes(kLarge, 3);
  MemorySource source(content);
  StoreOptions options;
  auto replaced = co_await rig->storer.store("/large", source, std::move(options));
  std::set<ChunkId> nodes;
  if (replaced.ok())
    for (const chunker::Record& record : replaced->manifest->records)
      nodes.insert(chunker::decode_reference(record)->node);
  member->nodes.release_others(std::move(nodes));
  const Status slept = co_await sleep_for(env, seconds(1));
  EXPECT(!large);
  EXPECT(!small);
  *kept = member->service.edit_memory().used();
  member->nodes.release();
  co_await changes.join();
  EXPECT(large);
  EXPECT(small);
  if (!replaced.ok()) co_return replaced.error();
  co_return slept;
}

std::size_t releases_in(FileRig& rig) {
  std::size_t count = 0;
  for (dht::PartitionNumber partition : rig.led.led()) {
    auto take = [&count](const dht::PackedRecord& record) {
      if (record.key().name[0] == static_cast<std::uint8_t>(RecordKind::release)) ++count;
      return true;
    };
    dht::Key first;
    rig.partitions.partition(partition).records().visit(first, take);
  }
  return count;
}

// Processes the findings of one scan over all partitions.
Task<Status> collect_all(Env& env, FileRig* rig, GarbageCollector* collector) {
  for (dht::PartitionNumber partition : rig->led.led()) {
    PartitionScanOptions terms;
    terms.now = env.now() + std::chrono::minutes(5);
    terms.history = &rig->ages[partition];
    ScanCursor& cursor = rig->looked[partition];
    CO_ASSIGN_OR_RETURN(ScanResult found,
                        co_await scan_partition(env, rig->led, partition, rig->placement, terms, cursor));
    CO_RETURN_IF_ERROR(co_await collector->collect(std::move(found.garbage)));
  }
  co_return Status();
}

Task<Status> stop_collector(Env&, GarbageCollector* collector) {
  co_await collector->stop();
  co_return Status();
}

}  // namespace

TEST_CASE("a slow change of one file delays changes of no other file") {
  constexpr std::size_t kOthers = 2000;
  FileRig rig;
  REQUIRE(rig.store("/large", random_bytes(kLarge, 1)).ok());
  {
    HeldMember member(rig);
    bool done = false;
    auto written = rig.world.run(rig.machine, write_others, &member, kOthers, &done);
    REQUIRE(written.ok());
    EXPECT_EQ(*written, kOthers);
    EXPECT(done);
    rig.run_background_jobs();
    REQUIRE(rig.world.run(rig.machine, HeldMember::stop, &member).ok());
  }
  rig.collect_garbage();
  EXPECT_EQ(rig.deep_check().defects, 0);
}

TEST_CASE("the chunks of a removed file are released while others take long") {
  constexpr std::size_t kSlow = 8;
  FileRig rig;
  for (std::size_t i = 0; i < kSlow; ++i) REQUIRE(rig.store("/l" + std::to_string(i), random_bytes(kLarge, i)).ok());
  REQUIRE(rig.store("/small", random_bytes(kSmall, 99)).ok());
  rig.run_background_jobs();
  const ChunkId chunk = *rig.chunks_of("/small").begin();
  {
    HeldMember member(rig);
    auto unlink = [&](const std::string& path) {
      return rig.run([&](Env&) { return member.names.unlink(rig.root, path, Change()); });
    };
    for (std::size_t i = 0; i < kSlow; ++i) REQUIRE(unlink("/l" + std::to_string(i)).ok());
    REQUIRE(unlink("/small").ok());
    rig.world.run_for(std::chrono::minutes(2));
    EXPECT_NE(rig.record(chunk).unreferenced_since, 0);
    REQUIRE(rig.world.run(rig.machine, HeldMember::stop, &member).ok());
  }
  // The garbage collector completes the rest.
  EXPECT_EQ(releases_in(rig), kSlow);
  rig.collect_garbage();
  EXPECT_EQ(rig.deep_check().chunks, 0);
}

TEST_CASE("collecting very large files does not delay the collection of others, and continues") {
  // More than the collector works on at once.
  constexpr std::size_t kSlow = 20;
  FileRig rig;
  rig.tree.contents.released = nullptr;  // nothing is released right after the removal
  for (std::size_t i = 0; i < kSlow; ++i) REQUIRE(rig.store("/l" + std::to_string(i), random_bytes(kLarge, i)).ok());
  REQUIRE(rig.store("/small", random_bytes(kSmall, 99)).ok());
  rig.run_background_jobs();
  const ChunkId chunk = *rig.chunks_of("/small").begin();
  for (std::size_t i = 0; i < kSlow; ++i) REQUIRE(rig.unlink("/l" + std::to_string(i)).ok());
  REQUIRE(rig.unlink("/small").ok());
  rig.look(Duration(0), false);
  HeldNodes nodes(rig.machine.env(), rig.reader);
  GarbageCollector collector(
      rig.machine.env(), rig.records, rig.chunk_records, nodes, rig.placement,
      [&rig](NodeId node, ChunkId of, CopyNumber up_to) { return rig.holders.erase(node, of, up_to); });
  const Instant begun = rig.machine.env().now();
  REQUIRE(rig.world.run(rig.machine, collect_all, &rig, &collector).ok());
  EXPECT_LT(rig.machine.env().now() - begun, std::chrono::minutes(5));
  EXPECT_NE(rig.record(chunk).unreferenced_since, 0);
  EXPECT_EQ(releases_in(rig), kSlow);
  // What was begun is completed without another scan, and the next one finds the rest.
  auto release = [](Env&, HeldNodes* held) -> Task<Status> {
    held->release();
    co_return Status();
  };
  REQUIRE(rig.world.run(rig.machine, release, &nodes).ok());
  rig.world.run_for(seconds(30));
  EXPECT_LT(releases_in(rig), kSlow / 2);
  rig.world.run_for(std::chrono::minutes(2));
  REQUIRE(rig.world.run(rig.machine, collect_all, &rig, &collector).ok());
  EXPECT_EQ(releases_in(rig), 0);
  REQUIRE(rig.world.run(rig.machine, stop_collector, &collector).ok());
  rig.collect_garbage();
  EXPECT_EQ(rig.deep_check().chunks, 0);
}

TEST_CASE("changes of files share a limited memory, of which each access key leaves half to the others") {
  constexpr std::size_t kMax = 16'000;
  EditMemory memory(kMax);
  auto grow = [](EditMemory::Part& part) {
    std::size_t size = 0;
    while (part.resize(size + 100).ok()) size += 100;
    return size;
  };
  {
    EditMemory::Part first(memory, "a", false), second(memory, "a", false), other(memory, "b", false);
    EditMemory::Part late(memory, "c", false), small(memory, "d", false), administrator(memory, "e", true);
    EXPECT(first.resize(kMax / 2).is(Code::too_large));
    EXPECT_EQ(grow(first), 7500);
    EXPECT(second.resize(200).is(Code::busy));
    EXPECT_EQ(grow(other), 3700);
    EXPECT_EQ(grow(late), 1900);
    EXPECT(small.resize(kMax / 128).ok());
    EXPECT_EQ(grow(administrator), 2700);
    EXPECT(first.resize(10).ok());
    EXPECT(second.resize(200).ok());
  }
  EXPECT_EQ(memory.used(), 0);
}

TEST_CASE("a change of a file uses no memory while it waits for others") {
  FileRig rig;
  REQUIRE(rig.store("/large", random_bytes(kLarge, 1)).ok());
  {
    HeldMember member(rig);
    std::size_t kept = 1;
    REQUIRE(rig.world.run(rig.machine, wait_in_turn, &rig, &member, &kept).ok());
    EXPECT_EQ(kept, 0);
    rig.run_background_jobs();
    REQUIRE(rig.world.run(rig.machine, HeldMember::stop, &member).ok());
  }
  rig.collect_garbage();
  EXPECT_EQ(rig.deep_check().defects, 0);
}

TEST_CASE("a change with more chunks than fit the memory is refused and leaves nothing behind") {
  FileRig rig;
  const ByteVector before = random_bytes(kSmall, 1);
  REQUIRE(rig.store("/f", before).ok());
  {
    FileServiceOptions options = rig.service_options(4);
    options.edit_bytes_max = 64 * kKiB;
    FileService service(rig.machine.env(), rig.names, rig.chunk_records, rig.reader, rig.sealer, options);
    LocalMetadataClient files(service, Caller::root());
    Storer storer(rig.machine.env(), files, rig.holders);
    auto write = [&](std::size_t size) {
      const ByteVector bytes = random_bytes(size, 2);
      MemorySource source(bytes);
      return rig.run([&](Env&) { return storer.write("/f", 1000, source, StoreOptions()); });
    };
    EXPECT(write(4 * kMiB).is(Code::too_large));
    EXPECT(*rig.fetch("/f") == before);
    EXPECT(write(100'000).ok());
    auto stop = [](Env&, FileService* of) -> Task<Status> {
      co_await of->stop();
      co_return Status();
    };
    REQUIRE(rig.world.run(rig.machine, stop, &service).ok());
  }
  rig.collect_garbage();
  EXPECT_EQ(rig.deep_check().defects, 0);
  EXPECT_EQ(rig.deep_check().chunks, rig.chunks_of("/f").size());
}
