// Storing and fetching files in a single process.
#include <array>

#include "chunker/pack.h"
#include "node/client/transfer/file_reader.h"
#include "tests/sim/dice.h"
#include "tests/unit/node/file_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

// Some data, a long hole, and data again.
class SparseSource final : public ByteSource {
 public:
  SparseSource(ByteVector first, std::uint64_t hole, ByteVector last)
      : first_(std::move(first)), hole_(hole), last_(std::move(last)) {}
  Task<Result<Piece>> read(MutableBytes room) override {
    Piece piece;
    ByteVector& from = first_.empty() ? last_ : first_;
    if (first_.empty() && hole_ > 0) {
      piece.hole = std::exchange(hole_, 0);
    } else {
      piece.bytes = std::min(room.size(), from.size());
      std::copy_n(from.begin(), piece.bytes, room.begin());
      from.erase(from.begin(), from.begin() + static_cast<std::ptrdiff_t>(piece.bytes));
    }
    co_return piece;
  }

 private:
  ByteVector first_;
  std::uint64_t hole_;
  ByteVector last_;
};

}  // namespace

TEST_CASE("a small file is copied in chunks when its metadata do not have enough replicas") {
  FileRig rig;
  auto stored = rig.store("/f", as_bytes("small"));
  REQUIRE(stored.ok());
  REQUIRE(stored->small());
  rig.durable = 1;
  auto copied = rig.copy("/f", "/g");
  REQUIRE(copied.ok());
  EXPECT(!copied->small());
  EXPECT_EQ(as_text(*rig.fetch("/g")), "small");
  rig.run_background_jobs();
  EXPECT_EQ(rig.deep_check().defects, 0);
}

TEST_CASE("files of all sizes are fetched completely and in ranges") {
  FilePolicy policy;
  FileRig rig(4, policy);
  for (std::size_t size : {std::size_t(0), std::size_t(1), 64 * kKiB - 1, 64 * kKiB, 64 * kKiB + 1, 4 * kMiB - 1,
                           4 * kMiB, 4 * kMiB + 1, 9 * kMiB}) {
    CAPTURE(size);
    ByteVector content = random_bytes(size, size);
    auto stored = rig.store("/f", content);
    REQUIRE(stored.ok());
    EXPECT_EQ(stored->size, size);
    EXPECT_EQ(stored->small(), size <= 64 * kKiB);
    REQUIRE(*rig.fetch("/f") == content);
    sim::Dice dice(size);
    for (int i = 0; i < 5; ++i) {
      std::uint64_t offset = dice.below(size + 10), length = dice.below(size + 10);
      std::uint64_t begin = std::min<std::uint64_t>(offset, size), end = std::min<std::uint64_t>(begin + length, size);
      ByteVector expected(content.begin() + static_cast<std::ptrdiff_t>(begin),
                          content.begin() + static_cast<std::ptrdiff_t>(end));
      REQUIRE(*rig.fetch("/f", offset, length) == expected);
    }
  }
  rig.run_background_jobs();
  EXPECT_EQ(rig.deep_check().pending_cleanups, 0);
}

TEST_CASE("compressed files and files with content-defined chunks keep their content") {
  FilePolicy policy = FileRig::small_chunks();
  policy.chunks.cut = chunker::CutPolicy::content(16 * kKiB);
  policy.chunks.compression = chunker::Compression::lz4;
  FileRig rig(4, policy);
  ByteVector content = random_bytes(1000, 1);
  while (content.size() < 500'000) content.insert(content.end(), content.begin(), content.begin() + 700);
  REQUIRE(rig.store("/f", content).ok());
  EXPECT(*rig.fetch("/f") == content);
  EXPECT(*rig.fetch("/f", 123'456, 1000) == ByteVector(content.begin() + 123'456, content.begin() + 124'456));
}

TEST_CASE("a range of an uncompressed file is read from copies that were compressed for another file") {
  FilePolicy policy = FileRig::small_chunks();
  policy.chunks.compression = chunker::Compression::lz4;
  FileRig compressing(4, policy);
  policy.chunks.compression = chunker::Compression::none;
  FileRig rig(4, policy);
  ByteVector content(500'000);
  for (std::size_t i = 0; i < content.size(); ++i) content[i] = static_cast<std::uint8_t>(i % 251);
  REQUIRE(compressing.store("/f", content).ok());
  REQUIRE(rig.store("/f", content).ok());
  for (std::size_t number = 1; number <= 4; ++number) {
    for (const auto& [chunk, copy] : compressing.holders.node(number).copies)
      if (copy.form != 0) rig.holders.node(number).copies[chunk] = copy;
  }
  OpenedFile file = rig.run([&](Env&) { return rig.files.open("/f", seconds(5)); }).value();
  FileReader reader(rig.machine.env(), rig.files, rig.holders, std::move(file));
  const auto bytes = rig.run([&](Env&) { return reader.read(131'000, 50); });
  REQUIRE(bytes.ok());
  EXPECT(equal(bytes->view(), ByteView(content).subspan(131'000, 50)));
}

TEST_CASE("a sparse file of a tebibyte takes only the space of its data") {
  FileRig rig;
  const std::uint64_t hole = std::uint64_t(1) << 40;
  SparseSource source(random_bytes(5000, 1), hole, random_bytes(3000, 2));
  auto stored = rig.run([&](Env&) { return rig.storer.store("/sparse", source, StoreOptions()); });
  REQUIRE(stored.ok());
  EXPECT_EQ(stored->size, hole + 8000);
  EXPECT_EQ(rig.chunks_of("/sparse").size(), 3);
  EXPECT(*rig.fetch("/sparse", hole + 5000, 3000) == random_bytes(3000, 2));
  EXPECT(*rig.fetch("/sparse", 5000 + hole / 2, 10) == ByteVector(10));
}

TEST_CASE("files are joined without sending their chunks again") {
  FileRig rig;
  const ByteVector first = random_bytes(500'000, 1), second = random_bytes(300'000, 2), small = random_bytes(700, 3);
  std::vector<SourceRange> ranges(3);
  const std::array<const ByteVector*, 3> contents = {&first, &second, &small};
  ByteVector expected;
  for (std::size_t i = 0; i < ranges.size(); ++i) {
    ranges[i].path = "/part" + std::to_string(i);
    auto stored = rig.store(ranges[i].path, *contents[i]);
    REQUIRE(stored.ok());
    ranges[i].version = stored->version;
    ranges[i].offset = i == 1 ? 1234 : 0;
    ranges[i].length = contents[i]->size() - ranges[i].offset;
    const auto begin = contents[i]->begin() + static_cast<std::ptrdiff_t>(ranges[i].offset);
    expected.insert(expected.end(), begin, contents[i]->end());
  }
  auto join = [&rig, &ranges] {
    return rig.run([&](Env&) { return rig.storer.join("/whole", ranges, StoreOptions()); });
  };
  const std::uint64_t sent = rig.holders.puts;
  REQUIRE(join().ok());
  // Nothing but the small file and the nodes of the new manifest.
  EXPECT(rig.holders.puts - sent < 40);
  for (const SourceRange& range : ranges) REQUIRE(rig.unlink(range.path).ok());
  rig.run_background_jobs();
  rig.collect_garbage();
  EXPECT(*rig.fetch("/whole") == expected);
  EXPECT_EQ(rig.deep_check().defects, 0);
  EXPECT(join().is(Code::not_found));
  REQUIRE(rig.store("/part0", first).ok());
  EXPECT(join().is(Code::stale));
  REQUIRE(rig.unlink("/whole").ok());
  REQUIRE(rig.unlink("/part0").ok());
  rig.run_background_jobs();
  rig.collect_garbage();
  EXPECT_EQ(rig.deep_check().chunks, 0);
}

TEST_CASE("a file above the maximum size is refused and leaves nothing behind") {
  FileRig rig;
  SparseSource source(random_bytes(5000, 1), chunker::kFileSizeMax, random_bytes(10, 2));
  EXPECT(rig.run([&](Env&) { return rig.storer.store("/huge", source, StoreOptions()); }).error().is(Code::too_large));
  REQUIRE(rig.store("/small", as_bytes("small")).ok());
  EXPECT(rig.write("/small", chunker::kFileSizeMax - 1, as_bytes("!!!!")).is(Code::too_large));
  EXPECT(*rig.fetch("/small") == to_vector(as_bytes(std::string_view("small"))));
  rig.run_background_jobs();
  rig.collect_garbage();
  EXPECT_EQ(rig.deep_check().chunks, 0);
}

TEST_CASE("a small file becomes a chunk if its policy requires more copies than its directory entry has") {
  FilePolicy policy = FileRig::small_chunks();
  for (bool more : {false, true}) {
    policy.replicas_min = more ? 3 : 2;
    FileRig rig(4, policy);
    auto stored = rig.store("/f", as_bytes("small"));
    REQUIRE(stored.ok());
    EXPECT_EQ(stored->manifest.has_value(), more);
    EXPECT(*rig.fetch("/f") == to_vector(as_bytes(std::string_view("small"))));
  }
}

TEST_CASE("an existing chunk is not sent again") {
  FileRig rig;
  ByteVector content = random_bytes(40'960, 1);
  REQUIRE(rig.store("/a", content).ok());
  std::uint64_t sent = rig.holders.puts;
  EXPECT_EQ(sent, 30);
  REQUIRE(rig.store("/b", content).ok());
  EXPECT_EQ(rig.holders.puts, sent);
  EXPECT_EQ(rig.chunks_of("/a"), rig.chunks_of("/b"));
  REQUIRE(rig.unlink("/a").ok());
  rig.run_background_jobs();
  rig.collect_garbage();
  EXPECT(*rig.fetch("/b") == content);
  EXPECT_EQ(rig.deep_check().defects, 0);
}

TEST_CASE("the space of removed, replaced and failed files is released") {
  FileRig rig;
  REQUIRE(rig.store("/a", random_bytes(40'960, 1)).ok());
  std::set<ChunkId> old = rig.chunks_of("/a");
  REQUIRE(rig.store("/a", random_bytes(20'480, 2)).ok());
  std::set<ChunkId> fresh = rig.chunks_of("/a");
  rig.run_background_jobs();
  rig.collect_garbage();
  for (const ChunkId& chunk : old) EXPECT_EQ(rig.holders.copies_of(chunk), 0);
  for (const ChunkId& chunk : fresh) EXPECT_EQ(rig.holders.copies_of(chunk), 3);
  REQUIRE(rig.unlink("/a").ok());
  rig.run_background_jobs();
  rig.collect_garbage();
  for (const ChunkId& chunk : fresh) EXPECT_EQ(rig.holders.copies_of(chunk), 0);
  ConsistencyReport report = rig.deep_check();
  EXPECT_EQ(report.chunks, 0);
  EXPECT_EQ(report.references, 0);
  EXPECT_EQ(report.pending_cleanups, 0);
}

TEST_CASE("writing into a file changes only the affected part and releases unused chunks") {
  FileRig rig;
  sim::Dice dice(5);
  ByteVector model = random_bytes(300'000, 1);
  REQUIRE(rig.store("/f", model).ok());
  for (std::uint64_t i = 0; i < 80; ++i) {
    std::uint64_t offset = dice.below(model.size() + 5000);
    ByteVector fresh = random_bytes(1 + dice.below(9000), i);
    if (dice.one_in(3)) offset = model.size();
    model.resize(std::max<std::size_t>(model.size(), offset + fresh.size()));
    std::copy(fresh.begin(), fresh.end(), model.begin() + static_cast<std::ptrdiff_t>(offset));
    auto written = rig.write("/f", offset, fresh);
    REQUIRE(written.ok());
    EXPECT_LE(written->uploads.size(), kUploadsMax);
  }
  EXPECT(*rig.fetch("/f") == model);
  rig.run_background_jobs();
  rig.collect_garbage();
  EXPECT(*rig.fetch("/f") == model);
  EXPECT_EQ(rig.deep_check().pending_cleanups, 0);
  REQUIRE(rig.unlink("/f").ok());
  rig.run_background_jobs();
  rig.collect_garbage();
  EXPECT_EQ(rig.deep_check().chunks, 0);
}

TEST_CASE("a small file grows into chunks, and a copy transfers no data") {
  FileRig rig;
  REQUIRE(rig.store("/f", as_bytes("small")).ok());
  REQUIRE(rig.write("/f", 7, as_bytes("!")).ok());
  EXPECT(*rig.fetch("/f") == to_vector(as_bytes(std::string_view("small\0\0!", 8))));
  ByteVector more = random_bytes(50'000, 1);
  REQUIRE(rig.write("/f", 8, more).ok());
  EXPECT_EQ(rig.fetch("/f")->size(), 50'008);
  std::uint64_t puts = rig.holders.puts;
  REQUIRE(rig.copy("/f", "/g").ok());
  EXPECT_EQ(rig.holders.puts, puts);
  REQUIRE(rig.unlink("/f").ok());
  rig.run_background_jobs();
  rig.collect_garbage();
  EXPECT_EQ(rig.fetch("/g")->size(), 50'008);
  EXPECT_EQ(rig.deep_check().defects, 0);
}

TEST_CASE("small chunks are sent without asking, and existing ones are still recognized") {
  FileRig rig;
  ByteVector content = random_bytes(10'000, 1);
  auto store = [&](const char* path) {
    MemorySource source(content);
    return rig.run([&](Env&) { return rig.storer.store(path, source, StoreOptions()); });
  };
  REQUIRE(store("/f").ok());
  EXPECT_EQ(rig.storer.stats().copies_sent, 9);
  REQUIRE(store("/g").ok());
  EXPECT_EQ(rig.storer.stats().copies_found, 9);
  EXPECT_EQ(rig.holders.touches, 0);
}

TEST_CASE("a completed copy is not repeated, even if its source is gone") {
  FileRig rig;
  REQUIRE(rig.store("/f", random_bytes(10'000, 1)).ok());
  Change change;
  change.operation.emplace()[0] = 1;
  auto copy = [&] { return rig.run([&](Env&) { return rig.service.copy(rig.root, "/f", "/g", change); }); };
  REQUIRE(copy().ok());
  REQUIRE(rig.unlink("/f").ok());
  change.is_retry = true;
  EXPECT(copy().ok());
  (*change.operation)[0] = 2;
  EXPECT(copy().is(Code::not_found));
}

TEST_CASE("a slow copy is not treated as abandoned") {
  FileRig rig;
  REQUIRE(rig.store("/f", random_bytes(std::size_t{800} * 4096, 1)).ok());
  dht::LocalRecordsOptions slow;
  slow.delay_max = seconds(2);
  rig.records.set_options(slow);
  const Duration begun = rig.world.now();
  Duration heard = begun, silence{0};
  rig.records.before_commit([&](const dht::Batch& batch) {
    silence = std::max(silence, rig.world.now() - heard);
    auto of_upload = [](const dht::Write& write) { return name_in(write.key, RecordKind::upload).has_value(); };
    if (std::ranges::any_of(batch.writes, of_upload)) heard = rig.world.now();
  });
  REQUIRE(rig.copy("/f", "/g").ok());
  EXPECT_GT(rig.world.now() - begun, seconds(40));
  EXPECT_LT(silence, seconds(20));
  rig.records.before_commit(nullptr);
  rig.records.set_options(dht::LocalRecordsOptions());
  EXPECT_EQ(rig.fetch("/g")->size(), std::size_t{800} * 4096);
}

TEST_CASE("a slow or dead owner is replaced by another node") {
  FileRig rig(5);
  rig.holders.node(1).dead = true;
  rig.holders.node(2).delay = seconds(30);
  ByteVector content = random_bytes(40'960, 1);
  REQUIRE(rig.store("/f", content).ok());
  for (const ChunkId& chunk : rig.chunks_of("/f")) {
    EXPECT_GE(rig.record(chunk).holders.size(), 3);
    EXPECT_EQ(holder_of(rig.record(chunk), MemoryHolders::id(1)), nullptr);
  }
  EXPECT(*rig.fetch("/f") == content);
}

TEST_CASE("a store fails with a clear error if there are too few nodes, and leaves nothing behind") {
  FileRig rig(3);
  rig.holders.node(1).dead = rig.holders.node(2).dead = true;
  EXPECT(rig.store("/f", random_bytes(10'000, 1)).is(Code::too_few_nodes));
  EXPECT(rig.fetch("/f").is(Code::not_found));
  rig.collect_garbage();
  EXPECT_EQ(rig.deep_check().chunks, 0);
}

TEST_CASE("a store survives a temporary lack of reachable owners") {
  FileRig rig(3);
  rig.holders.node(1).dead = rig.holders.node(2).dead = true;
  rig.world.after(seconds(4), [&rig] { rig.holders.node(1).dead = false; });
  ByteVector content = random_bytes(40'960, 1);
  REQUIRE(rig.store("/f", content).ok());
  EXPECT(*rig.fetch("/f") == content);
}

TEST_CASE("a read asks a second holder when the first is slow, and continues if a copy is damaged or missing") {
  FileRig rig(3);
  ByteVector content = random_bytes(40'960, 1);
  REQUIRE(rig.store("/f", content).ok());
  REQUIRE(*rig.fetch("/f") == content);
  rig.holders.node(1).delay = seconds(5);
  Duration before = rig.world.now();
  EXPECT(*rig.fetch("/f") == content);
  EXPECT_LT(to_ms(rig.world.now() - before), 3000);
  rig.holders.node(1).copies.clear();
  rig.holders.node(2).dead = true;
  EXPECT(*rig.fetch("/f") == content);
}

TEST_CASE("reading a range transfers only its chunks") {
  FileRig rig(3);
  REQUIRE(rig.store("/f", random_bytes(400'000, 1)).ok());
  REQUIRE(rig.fetch("/f", 100'000, 10).ok());
  std::uint64_t before = rig.holders.gets;
  REQUIRE(rig.fetch("/f", 100'000, 10).ok());
  EXPECT_LE(rig.holders.gets - before, 3);
}

TEST_CASE("bytes that were stored with another access key are compared with their id before they are shared") {
  FileRig rig(3);
  ByteVector content = random_bytes(20'000, 1);
  REQUIRE(rig.store("/a", content).ok());
  std::uint64_t puts = rig.holders.puts;
  Caller other = Caller::root();
  other.key = "another";
  LocalMetadataClient files(rig.service, other);
  Storer storer(rig.machine.env(), files, rig.holders);
  MemorySource source(content);
  StoreOptions options;
  options.send.probe_from = 0;
  REQUIRE(rig.run([&](Env&) { return storer.store("/b", source, options); }).ok());
  EXPECT_EQ(rig.holders.puts, puts);
  for (const ChunkId& chunk : rig.chunks_of("/b")) EXPECT(rig.record(chunk).checked);
  EXPECT(*rig.fetch("/b") == content);
}

TEST_CASE("a chunk is not considered lost because its record could not be read") {
  FileRig rig(3);
  ChunkId unknown;
  unknown.bytes[0] = 1;
  EXPECT(rig.run([&](Env&) { return rig.reader.load(unknown); }).is(Code::not_found));
  dht::LocalRecordsOptions busy;
  busy.busy = 1;
  rig.records.set_options(busy);
  EXPECT(rig.run([&](Env&) { return rig.reader.load(unknown); }).is(Code::busy));
  rig.records.set_options(dht::LocalRecordsOptions());
}

TEST_CASE("a small file is stored in its directory entry only if that is as durable as its policy requires") {
  for (std::size_t durable : {1, 2}) {
    FileRig rig;
    rig.durable = durable;
    const ByteVector content = random_bytes(50, 1);
    auto stored = rig.store("/f", content);
    REQUIRE(stored.ok());
    EXPECT_EQ(stored->manifest.has_value(), durable < 2);
    EXPECT(*rig.fetch("/f") == content);
  }
}

TEST_CASE("chunks that use more memory than their size do not block their own store") {
  FileRig rig;
  StoreOptions options;
  options.window_bytes = 64 * 1024;
  auto body = [](Env&, FileRig* of, StoreOptions with) -> Task<Status> {
    CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await of->files.open_upload("/f", 0, seconds(1)));
    UploadRun run(of->machine.env(), of->files, of->holders, opened, with);
    Status added;
    for (std::uint64_t i = 0; added.ok() && i < 40; ++i) {
      auto chunk = chunker::pack(chunker::ChunkBuffer::copy_of(random_bytes(2000, i)), chunker::PackOptions());
      chunk.memory = 4100;
      added = co_await run.add(std::move(chunk));
    }
    if (added.ok()) added = co_await run.finish();
    co_await run.stop();
    co_return added;
  };
  // The window has space for 15 chunks of 4,100 bytes of memory, which contain less than half a window of data.
  EXPECT(rig.world.run(rig.machine, body, &rig, options).ok());
}

TEST_CASE("the slower the holders of a large file are, the fewer syncs they get") {
  auto syncs_with = [](Duration each_chunk, Duration each_request) {
    FileRig rig(3);
    for (std::size_t node = 1; node <= 3; ++node) rig.holders.node(node).delay = each_request;
    std::size_t syncs = 0;
    const std::function<void()> count = [&] {
      ++syncs;
      rig.holders.before_sync = count;
    };
    rig.holders.before_sync = count;
    auto body = [](Env& env, FileRig* of, Duration pause) -> Task<Status> {
      CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await of->files.open_upload("/f", 3, seconds(1)));
      UploadRun run(env, of->files, of->holders, opened, StoreOptions());
      Status added;
      for (std::uint64_t i = 0; added.ok() && i < 60; ++i) {
        auto chunk = chunker::pack(chunker::ChunkBuffer::copy_of(random_bytes(100, i)), chunker::PackOptions());
        chunk.memory = 4 * kMiB + 100;
        added = co_await sleep_for(env, pause);
        if (added.ok()) added = co_await run.add(std::move(chunk));
      }
      if (added.ok()) added = co_await run.finish();
      co_await run.stop();
      co_return added;
    };
    REQUIRE(rig.world.run(rig.machine, body, &rig, each_chunk).ok());
    return syncs / 3;
  };
  EXPECT_EQ(syncs_with(milliseconds(100), Duration(0)), 20u);
  // A batch is recorded before the next one has 12 MiB, but that takes most of the time.
  EXPECT_LE(syncs_with(milliseconds(100), milliseconds(120)), 16u);
  // The window is always full, and the first batch is a small one.
  EXPECT_LE(syncs_with(milliseconds(10), milliseconds(120)), 12u);
}

TEST_CASE("the batches of a large file are recorded together, unless they are slow or a tenant's") {
  // Adds 20 batches. Returns how often the number of recorded chunks has grown, without a call of finish().
  auto body = [](Env& env, FileRig* of, Duration pause, bool has_quota) -> Task<Result<std::size_t>> {
    CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await of->files.open_upload("/f", 3, seconds(1)));
    if (has_quota) opened.bytes_max = 1024 * kMiB;
    UploadRun run(env, of->files, of->holders, opened, StoreOptions());
    std::set<ChunkId> unrecorded;
    std::size_t recordings = 0;
    Status done;
    for (std::uint64_t i = 0; done.ok() && pause * i <= pause * 60 + seconds(2); ++i) {
      auto chunk = chunker::pack(chunker::ChunkBuffer::copy_of(random_bytes(100, i)), chunker::PackOptions());
      chunk.memory = 4 * kMiB + 100;
      if (i < 60) unrecorded.insert(chunk.id);
      if (i < 60) done = co_await run.add(std::move(chunk));
      if (done.ok()) done = co_await sleep_for(env, pause);
      const std::set<ChunkId> before = unrecorded;
      for (const ChunkId& id : before) {
        const auto record = co_await of->chunk_records.get(id, seconds(1));
        if (record.ok() && *record) unrecorded.erase(id);
      }
      recordings += unrecorded.size() < before.size();
    }
    EXPECT(done.ok());
    EXPECT(unrecorded.empty());
    co_await run.stop();
    co_return recordings;
  };
  auto recordings_with = [&body](Duration pause, bool has_quota) {
    FileRig rig(3);
    return rig.world.run(rig.machine, body, &rig, pause, has_quota).value();
  };
  EXPECT_EQ(recordings_with(milliseconds(20), false), 2u);
  EXPECT_EQ(recordings_with(seconds(1), false), 20u);
  EXPECT_EQ(recordings_with(milliseconds(20), true), 20u);
}

TEST_CASE("only an administrator can require more copies than the cluster has by default") {
  FileRig rig;
  Caller caller = rig.root;
  caller.replicas_max = 3;
  auto open = [&](std::uint8_t replicas) {
    return rig.run([&](Env&) { return rig.service.open_upload(caller, "/f", replicas, seconds(1)); });
  };
  EXPECT(open(3).ok());
  EXPECT(open(4).is(Code::permission_denied));
  auto set = [&](std::uint8_t replicas) {
    AttributeChange change;
    change.policy.emplace().replicas = replicas;
    return rig.run([&](Env&) { return rig.names.set(caller, "/", FollowSymlinks::yes, change, Change()); });
  };
  EXPECT(set(3).ok());
  EXPECT(set(4).is(Code::permission_denied));
}

TEST_CASE("copies on a node are refused until its eviction has been decided and is known") {
  FileRig rig;
  const NodeId leaving = MemoryHolders::id(1);
  auto records_it = [&rig, &leaving](const std::string& path, std::uint64_t seed) {
    StoreOptions options;
    options.replicas = 4;
    REQUIRE(rig.store(path, random_bytes(4000, seed), options).ok());
    return holder_of(rig.record(*rig.chunks_of(path).begin()), leaving) != nullptr;
  };
  EXPECT(records_it("/before", 1));
  const Instant decided_by = rig.machine.env().now() + seconds(30);
  REQUIRE(rig.run([&](Env&) { return rig.service.copies().refuse_copies_on(leaving, decided_by, seconds(1)); }).ok());
  // A later attempt with less time does not end the refusal earlier.
  REQUIRE(rig.run([&](Env&) { return rig.service.copies().refuse_copies_on(leaving, Instant(), seconds(1)); }).ok());
  rig.world.run_for(seconds(35));
  EXPECT(!records_it("/during", 2));
  rig.world.run_for(seconds(6));
  EXPECT(records_it("/after", 3));
}

TEST_CASE("chunks of a slow source are recorded during the upload") {
  FileRig rig;
  auto body = [](Env& env, FileRig* of) -> Task<Status> {
    CO_ASSIGN_OR_RETURN(OpenedUpload opened, co_await of->files.open_upload("/f", 0, seconds(1)));
    StoreOptions options;
    UploadRun run(env, of->files, of->holders, opened, options);
    auto chunk = chunker::pack(chunker::ChunkBuffer::copy_of(random_bytes(2000, 1)), chunker::PackOptions());
    const ChunkId id = chunk.id;
    Status added = co_await run.add(std::move(chunk));
    if (added.ok()) added = co_await sleep_for(env, seconds(90));
    auto record = co_await of->chunk_records.get(id, seconds(1));
    co_await run.stop();
    if (!added.ok()) co_return added;
    if (!record.ok() || !record->has_value()) co_return Code::not_found;
    co_return Status();
  };
  EXPECT(rig.world.run(rig.machine, body, &rig).ok());
}

TEST_CASE("a store does not wait for a node that is known to be dead, unless it cannot do without it") {
  FileRig rig(3);
  Env& env = rig.machine.env();
  rig.holders.node(3).seems_dead = true;
  rig.holders.node(3).delay = std::chrono::hours(1);
  const Instant begun = env.now();
  REQUIRE(rig.store("/a", ByteVector(100'000, 1)).ok());
  EXPECT_LT(env.now() - begun, seconds(1));

  // It has returned, and another one is silent, or refuses connections.
  std::swap(rig.holders.node(2).delay, rig.holders.node(3).delay);
  EXPECT(rig.store("/b", ByteVector(100'000, 2)).ok());
  rig.holders.node(2).delay = Duration(0);
  rig.holders.node(2).dead = true;
  EXPECT(rig.store("/c", ByteVector(100'000, 3)).ok());
}
