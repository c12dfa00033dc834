// Scattered overwrites of large files: write logs, their compaction, and series of uploads.
#include "node/model/schema/write_log.h"
#include "node/client/transfer/file_reader.h"
#include "node/client/transfer/joined_ranges.h"
#include "node/client/transfer/storer.h"
#include "node/model/access/file_layout.h"
#include "node/model/schema/patches.h"
#include "node/model/schema/upload_series.h"
#include "tests/unit/node/logged_rig.h"

namespace vnetfs::node {

namespace {

Task<void> repack_one(FileService& service, char name, Id file, std::string& order) {
  const FileService::RepackLimits everything{64 * kMiB, 1};
  const LoopClient payer{name == 'b' ? "modest/" : "busy/", ""};
  const auto done = co_await service.repack(kRootDirectory, std::string(1, name), file, everything, payer);
  if (done.ok()) order += name;
}

// The last file, "b", belongs to another tenant than the others. `order` gets the names as their work ends.
Task<Status> repack_all(Env& env, FileService& service, const std::map<char, Id>& files, std::string& order) {
  TaskGroup tasks(env.loop());
  for (const auto& file : files) tasks.spawn(repack_one(service, file.first, file.second, order));
  co_await tasks.join();
  co_return Status();
}

}  // namespace

TEST_CASE("a write log has its original bytes") {
  Patches patches;
  WriteLog& log = patches.log.emplace();
  log.manifest.fill(0xee);
  log.id = 1;
  log.base = 2;
  log.first = 3;
  log.blocks.push_back(IndexBlock{4, 5});
  log.recent.push_back(LogEntry{6, 7, 8, true});
  patches.write(9, as_bytes("x"));
  const ByteVector bytes = patches.encode();
  EXPECT_EQ(to_hex(bytes),
            "ffffffffeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee010000000000000002000000000000000300000000000000"
            "0100000004000000000000000500000000000000"
            "0100000006000000000000000700000000000000080000000000000001"
            "0100000009000000000000000100000078");
  EXPECT_EQ(bytes.size(), patches.encoded_size());
  EXPECT(Patches::decode(bytes)->log == log);
  EXPECT_EQ(encode(log.recent.front()).size(), LogEntry::kEncodedSize);
}

TEST_CASE("the index of a write log finds the latest bytes of every place") {
  constexpr std::uint64_t kSize = 200, kZeros = UINT64_MAX;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    CAPTURE(seed);
    sim::Dice dice(seed);
    WriteLog log;
    log.base = dice.below(kSize);
    log.first = 1000;
    log.recent.push_back(LogEntry{0, kSize, 0, false});  // was compacted
    std::vector<std::uint64_t> stored(kSize, kZeros);
    for (std::uint64_t at = 0; at < log.base; ++at) stored[at] = at;
    std::uint64_t size = log.base;
    for (int i = 0; i < 12; ++i) {
      const std::uint64_t offset = dice.below(kSize - 40), length = 1 + dice.below(40);
      const bool hole = dice.one_in(4);
      log.recent.push_back(LogEntry{offset, length, log.position_of(size), hole});
      for (std::uint64_t at = offset; at < offset + length; ++at) stored[at] = hole ? kZeros : size++;
    }
    LogIndex index(log, size);
    REQUIRE(index.add_block(encode(log.recent)).ok());
    for (std::uint64_t begin = 0; begin < kSize; ++begin) {
      const LogIndex::Range range = index.find(begin, kSize);
      REQUIRE(range.length > 0);
      for (std::uint64_t i = 0; i < range.length; ++i)
        REQUIRE_EQ(stored.at(begin + i), range.stored ? *range.stored + i : kZeros);
    }
    const std::vector<LogEntry> beyond(1, LogEntry{0, 1, log.position_of(size), false});
    EXPECT(index.add(beyond).is(Code::damaged));
  }
}

TEST_CASE("the layout of a file hides the bytes that its write log and its patches have replaced") {
  const std::string stored = std::string("abcdefghij") + "KL" + "MN" + "--" + "OP";
  FileLayout layout;
  layout.manifest.size = stored.size();
  WriteLog& log = layout.log.emplace();
  log.base = 10;
  log.first = 100;
  log.blocks.push_back(IndexBlock{104, 2});
  // Replace bc, then L and d, then erase f, and append behind a gap.
  log.recent = {{1, 2, 100, false}, {2, 2, 102, false}, {5, 1, 104, true}, {30, 2, 106, false}};
  layout.patched = {{8, 9}, {31, 40}};
  LogIndex index(log, stored.size());
  REQUIRE(index.add(log.recent).ok());
  ByteVector bytes(stored.begin(), stored.end());
  layout.without_log(index).erase_patched(0, bytes);
  std::ranges::replace(bytes, std::uint8_t(0), std::uint8_t('.'));
  EXPECT_EQ(std::string(bytes.begin(), bytes.end()), "a...e.gh.jK.MN--O.");
}

TEST_CASE("an upload continues a series only from the number that the inode lists") {
  FileRig rig;
  Random& random = rig.machine.env().random();
  std::vector<Id> uploads(1, random.id());
  const Id first = next_in_series(uploads, random);
  REQUIRE(add_upload(uploads, first).ok());
  const Id winner = next_in_series(uploads, random), loser = next_in_series(uploads, random);
  EXPECT_LT(uploads_of(first).last, winner);
  REQUIRE(add_upload(uploads, winner).ok());
  EXPECT_EQ(uploads.size(), 2);
  EXPECT((uploads_of(winner).first <= first && first <= uploads_of(winner).last));
  EXPECT(add_upload(uploads, loser).is(Code::precondition_failed));
  const Id late = next_in_series(uploads, random);
  uploads.assign(1, random.id());
  EXPECT(add_upload(uploads, late).is(Code::precondition_failed));
}

TEST_CASE("scattered overwrites go to a write log, which is compacted for a reader without a new version") {
  LoggedRig rig;
  for (int i = 0; i < 120; ++i) rig.overwrite(16, 2000);
  rig.world.run_for(std::chrono::minutes(6));
  const OpenedFile before = rig.opened();
  EXPECT(*rig.fetch("/f") == rig.model);
  rig.run_background_jobs();
  EXPECT(!rig.log().blocks.empty());
  EXPECT_EQ(before.inode.uploads.size(), 2);
  EXPECT_EQ(rig.deep_check().defects, 0);
  rig.run([&](Env&) { return rig.service.maintain_for_reader(rig.root, "/f", before, true, seconds(1)); });
  rig.run_background_jobs();
  const Inode after = rig.opened().inode;
  EXPECT(rig.log().empty());
  EXPECT_EQ(after.version, before.inode.version);
  EXPECT(after.etag == before.inode.etag);
  EXPECT(after.attributes == before.inode.attributes);
  // Each chunk is fetched once, and the pages between its extents are together in new ones.
  const std::uint64_t gets = rig.holders.gets;
  EXPECT(*rig.fetch("/f") == rig.model);
  EXPECT_LT(rig.holders.gets - gets, 2 * rig.chunks_of("/f").size());
  rig.expect_no_leak();
}

TEST_CASE("random pages cost at most five times their bytes in chunks, and twice below a snapshot") {
  constexpr std::size_t kSize = 8 * kMiB, kPage = 4 * kKiB;
  // The last ones are too many for edit records.
  const std::vector<std::pair<std::size_t, Duration>> rates = {{16, seconds(3)}, {16, {}}, {160, seconds(1)}};
  for (const bool snapshot : {false, true}) {
    for (const auto& [pages, pause] : rates) {
      CAPTURE(snapshot);
      LoggedRig rig(kSize, FilePolicy());
      if (snapshot) REQUIRE(rig.take_snapshot().ok());
      // The garbage collector does not run.
      auto stored = [&rig] {
        std::size_t bytes = 0;
        for (const auto& [chunk, copy] : rig.holders.node(1).copies) bytes += copy.stored.size();
        return bytes;
      };
      const std::size_t before = stored();
      for (std::size_t written = pages * kPage; written <= 5 * kSize / 2; written += pages * kPage) {
        rig.overwrite(pages, kPage);
        rig.world.run_for(pause);
        // Each snapshot keeps what was written before it, apart from the manifest.
        REQUIRE(stored() - before <= written * (snapshot ? 2 : 5) + written / 20);
      }
      EXPECT(*rig.fetch("/f") == rig.model);
      rig.run_background_jobs();
      EXPECT_LE(rig.bytes_in_chunks(), kSize * (snapshot ? 3 : 2));
    }
  }
}

TEST_CASE("a few cold pages do not keep the chunks that hot ones have left") {
  constexpr std::size_t kSize = 8 * kMiB, kPage = 4 * kKiB;
  LoggedRig rig(kSize, FilePolicy());
  for (std::size_t round = 0; round < 60; ++round) {
    FileEdit change;
    for (std::size_t at = 0; at < kSize; at += 16 * kPage) {
      const std::size_t offset = at == round * 16 * kPage ? at + 4 * kPage : at;
      const ByteVector bytes = random_bytes(kPage, round * kSize + at);
      std::ranges::copy(bytes, rig.model.begin() + static_cast<std::ptrdiff_t>(offset));
      change.ranges.push_back({offset, Buffer::copy_of(bytes)});
    }
    REQUIRE(rig.edit(std::move(change)).ok());
    rig.world.run_for(seconds(10));
  }
  EXPECT_LE(rig.bytes_in_chunks(), kSize * 8 / 5);
  rig.expect_no_leak();
}

TEST_CASE("a file with a write log can be truncated, punched, extended and copied") {
  LoggedRig rig;
  rig.begin_log();
  rig.resize(9 * kMiB + 5);
  rig.overwrite(3, 100'000);
  rig.resize(12 * kMiB);
  FileEdit punch;
  punch.holes.push_back({kMiB, 70'000});
  REQUIRE(rig.edit(punch).ok());
  std::fill_n(rig.model.begin() + kMiB, 70'000, 0);
  FileReader reader(rig.machine.env(), rig.files, rig.holders, rig.opened());
  EXPECT_EQ(*rig.run([&](Env&) { return reader.find_hole(0); }), kMiB);
  EXPECT(rig.run([&](Env&) { return reader.find_data(9 * kMiB + 5); }).is(Code::not_found));
  rig.overwrite(2, 100);
  EXPECT(*rig.fetch("/f") == rig.model);
  REQUIRE(rig.copy("/f", "/copy").ok());
  REQUIRE(rig.rename("/copy", "/f").ok());
  rig.expect_no_leak();
}

TEST_CASE("a large hole in a file with a write log frees its chunks") {
  LoggedRig rig;
  rig.begin_log();
  FileEdit punch;
  punch.holes.push_back({kMiB, 8 * kMiB});
  REQUIRE(rig.edit(punch).ok());
  std::fill_n(rig.model.begin() + kMiB, 8 * kMiB, 0);
  rig.run_background_jobs();
  EXPECT(rig.log().empty());
  EXPECT_EQ(rig.opened().inode.manifest->holes, 8 * kMiB);
  rig.expect_no_leak();
}

TEST_CASE("a reader that has lost the chunks of its file never takes them for a hole") {
  LoggedRig rig;
  rig.begin_log();
  OpenedFile early = rig.opened();
  early.path = "/f";
  const std::vector<SourceRange> all{{.path = "/f", .version = early.inode.version, .length = early.inode.size}};
  JoinedRanges copy(rig.machine.env(), rig.files, rig.holders, all, seconds(1));
  ByteVector copied(rig.model.size());
  auto copy_from = [&](std::size_t at) {
    return at + rig.run([&](Env&) { return copy.read(MutableBytes(copied).subspan(at)); }).value().bytes;
  };
  std::size_t at = copy_from(0);
  REQUIRE(!rig.log().empty());
  const FileService::RepackLimits everything{64 * kMiB, 1};
  const auto repacked =
      rig.run([&](Env&) { return rig.service.repack(kRootDirectory, "f", early.inode.id, everything, LoopClient()); });
  REQUIRE(repacked.ok());
  rig.world.run_for(std::chrono::minutes(1));
  rig.collect_garbage();

  FileReader reader(rig.machine.env(), rig.files, rig.holders, early);
  EXPECT(rig.run([&](Env&) { return reader.find_data(0); }).is(Code::stale));
  MemorySink sink;
  auto fetch = [&](Env&) { return rig.fetcher.fetch(early, sink, FetchOptions()); };
  EXPECT(rig.run(fetch).ok());
  EXPECT(sink.take() == rig.model);
  while (at < copied.size()) at = copy_from(at);
  EXPECT(copied == rig.model);

  rig.overwrite(1, 10);
  EXPECT(rig.run(fetch).is(Code::not_found));
}

TEST_CASE("the files of one tenant are not rewritten behind all those of another") {
  LoggedRig rig;
  for (int i = 0; i < 6; ++i) rig.overwrite(64, 4000);
  const std::string names = "12345678b";
  std::map<char, Id> files;
  for (const char name : names) {
    REQUIRE(rig.copy("/f", std::string("/") + name).ok());
    files[name] = rig.run([&](Env&) { return rig.files.open(std::string("/") + name, seconds(1)); })->inode.id;
  }
  for (std::size_t node = 1; node <= 3; ++node) rig.holders.node(node).delay = milliseconds(20);
  std::string order;
  REQUIRE(rig.run([&](Env& env) { return repack_all(env, rig.service, files, order); }).ok());
  EXPECT_EQ(order.size(), names.size());
  EXPECT_LE(order.find('b'), 2);
}

TEST_CASE("changes go on during compactions, and wait when the write log is full") {
  LoggedRig rig;
  for (std::size_t node = 1; node <= 3; ++node) rig.holders.node(node).delay = milliseconds(20);
  std::set<std::uint64_t> logs;
  for (int i = 0; i < 300; ++i) {
    rig.overwrite(32, 4000);
    if (i % 50 == 49) rig.overwrite(2, 3 * kMiB);
    logs.insert(rig.log().id);
    const Inode inode = rig.opened().inode;
    // The file, a full log, and the last change with the edits before it.
    REQUIRE(inode.manifest->size < 3 * inode.size + 30 * kMiB);
    if (i % 100 == 0) REQUIRE(*rig.fetch("/f") == rig.model);
  }
  EXPECT_GT(logs.size(), 2);
  rig.world.run_for(seconds(60));
  rig.expect_no_leak();
}

}  // namespace vnetfs::node
