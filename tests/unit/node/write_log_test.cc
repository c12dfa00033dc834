// Scattered overwrites of large files: write logs, their compaction, and series of uploads.
#include "node/model/schema/write_log.h"
#include "node/client/transfer/file_reader.h"
#include "node/client/transfer/joined_ranges.h"
#include "node/client/transfer/storer.h"
#include "node/model/access/file_layout.h"
#include "node/model/schema/patches.h"
#include "node/model/schema/upload_series.h"
#include "tests/sim/dice.h"
#include "tests/unit/node/file_rig.h"

namespace vnetfs::node {

namespace {

// A file that is large enough for a write log, and what it should contain.
struct LoggedRig : FileRig {
  static FilePolicy large_chunks() {
    FilePolicy policy = small_chunks();
    policy.chunks.cut = chunker::CutPolicy::fixed(256 * kKiB);
    return policy;
  }
  LoggedRig() : FileRig(3, large_chunks()), model(random_bytes(17 * kMiB, 1)) { REQUIRE(store("/f", model).ok()); }

  Result<Inode> edit(FileEdit change) {
    Storer editor(machine.env(), files, holders);
    return run([&](Env&) { return editor.apply("/f", change, StoreOptions()); });
  }
  // One change with so many ranges, spread over the file.
  void overwrite(std::size_t ranges, std::size_t length) {
    FileEdit change;
    const std::size_t share = model.size() / ranges;
    for (std::size_t i = 0; i < ranges; ++i) {
      const ByteVector bytes = random_bytes(length, dice.below(UINT32_MAX));
      FileEdit::Range& range = change.ranges.emplace_back();
      range.offset = i * share + dice.below(share - length);
      range.bytes = Buffer::copy_of(bytes);
      std::ranges::copy(bytes, model.begin() + static_cast<std::ptrdiff_t>(range.offset));
    }
    REQUIRE(edit(std::move(change)).ok());
  }
  void resize(std::size_t size) {
    FileEdit change;
    change.size = size;
    model.resize(size);
    REQUIRE(edit(std::move(change)).ok());
  }
  OpenedFile opened() {
    return run([&](Env&) { return files.open("/f", seconds(1)); }).value();
  }
  WriteLog log() {
    const OpenedFile file = opened();
    return file.content ? Patches::log_in(*file.content).value_or(WriteLog()) : WriteLog();
  }
  void expect_no_leak() {
    world.run_for(seconds(10));
    collect_garbage();
    EXPECT(*fetch("/f") == model);
    EXPECT_EQ(deep_check().defects, 0);
    EXPECT_EQ(deep_check().chunks, chunks_of("/f").size());
    REQUIRE(unlink("/f").ok());
    run_background_jobs();
    collect_garbage();
    EXPECT_EQ(deep_check().chunks, 0);
  }

  ByteVector model;
  sim::Dice dice{1};
};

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

TEST_CASE("scattered overwrites go to a write log, which is compacted without a new version") {
  LoggedRig rig;
  for (int i = 0; i < 120; ++i) rig.overwrite(16, 2000);
  const OpenedFile before = rig.opened();
  EXPECT(!rig.log().blocks.empty());
  EXPECT_EQ(before.inode.uploads.size(), 2);
  EXPECT(*rig.fetch("/f") == rig.model);
  EXPECT_EQ(rig.deep_check().defects, 0);
  rig.world.run_for(seconds(10));
  const Inode after = rig.opened().inode;
  EXPECT(rig.log().empty());
  EXPECT_EQ(after.version, before.inode.version);
  EXPECT(after.etag == before.inode.etag);
  EXPECT(after.attributes == before.inode.attributes);
  EXPECT_EQ(chunker::sum_records(after.manifest->level, after.manifest->records)->extents, 17 * 4);
  rig.expect_no_leak();
}

TEST_CASE("a file with a write log can be truncated, punched, extended and copied") {
  LoggedRig rig;
  for (int i = 0; i < 6; ++i) rig.overwrite(8, 4000);
  REQUIRE(!rig.log().empty());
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
  REQUIRE(!rig.log().empty());
  EXPECT(*rig.fetch("/f") == rig.model);
  // The copy has the log, but nothing compacts it until it is read after some minutes.
  REQUIRE(rig.copy("/f", "/copy").ok());
  REQUIRE(rig.rename("/copy", "/f").ok());
  rig.world.run_for(std::chrono::minutes(6));
  EXPECT(!rig.log().empty());
  rig.world.run_for(seconds(10));
  EXPECT(rig.log().empty());
  rig.expect_no_leak();
}

TEST_CASE("a reader that has lost the chunks of its file never takes them for a hole") {
  LoggedRig rig;
  for (int i = 0; i < 6; ++i) rig.overwrite(8, 4000);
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
  REQUIRE(
      rig.run([&](Env&) { return rig.service.repack(kRootDirectory, "f", early.inode.id, everything, LoopClient()); })
          .ok());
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
    rig.overwrite(8, 4000);
    if (i % 50 == 49) rig.overwrite(2, 3 * kMiB);
    logs.insert(rig.log().id);
    const Inode inode = rig.opened().inode;
    // Half the size of the file, and the last change.
    REQUIRE(inode.manifest->size < inode.size * 3 / 2 + 7 * kMiB);
    if (i % 100 == 0) REQUIRE(*rig.fetch("/f") == rig.model);
  }
  EXPECT_GT(logs.size(), 2);
  rig.world.run_for(seconds(60));
  rig.expect_no_leak();
}

}  // namespace vnetfs::node
