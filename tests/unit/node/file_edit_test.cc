// Changing files in place, by several clients through several members.
#include <algorithm>
#include <memory>

#include "node/client/transfer/file_reader.h"
#include "node/client/transfer/storer.h"
#include "tests/sim/dice.h"
#include "tests/unit/node/file_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

// Another member of the same cluster. Its access to the records takes time, so that changes overlap.
struct Member {
  explicit Member(FileRig& rig, dht::LocalRecordsOptions options = slow())
      : env(rig.machine.env()),
        records(env, rig.partitions, options),
        tree(env, records),
        names(tree),
        chunk_records(env, records),
        files(service, Caller::root()),
        reader(env, files, rig.holders),
        service(env, names, chunk_records, reader, rig.sealer, rig.service_options(4)),
        holders(rig.holders) {}
  static dht::LocalRecordsOptions slow() {
    dht::LocalRecordsOptions options;
    options.delay_max = milliseconds(2);
    return options;
  }

  Env& env;
  dht::LocalRecords records;
  Tree tree;
  Namespace names;
  ChunkRecords chunk_records;
  LocalMetadataClient files;
  ChunkReader reader;
  FileService service;
  MemoryHolders& holders;
};

struct Members {
  Members(FileRig& r, std::size_t count, dht::LocalRecordsOptions options = Member::slow()) : rig(r) {
    for (std::size_t i = 0; i < count; ++i) all.push_back(std::make_unique<Member>(rig, options));
  }
  ~Members() {
    auto stop = [](Env&, Members* members) -> Task<Status> {
      for (auto& member : members->all) {
        co_await member->service.stop();
        co_await member->tree.stop();
      }
      co_return Status();
    };
    EXPECT(rig.world.run(rig.machine, stop, this).ok());
  }
  FileRig& rig;
  std::vector<std::unique_ptr<Member>> all;
};

FileEdit write_of(std::uint64_t offset, ByteView bytes) {
  FileEdit edit;
  FileEdit::Range& range = edit.ranges.emplace_back();
  range.offset = offset;
  range.bytes = Buffer::copy_of(bytes);
  return edit;
}

// As a client does: repeats a change whose outcome is unknown, through another member.
Task<Result<Inode>> apply(Members* members, std::size_t first, std::string path, FileEdit edit, StoreOptions options) {
  members->rig.machine.env().random().fill(options.change.operation.emplace());
  for (std::size_t tries = 0;; ++tries) {
    Member& member = *members->all[(first + tries) % members->all.size()];
    Storer editor(member.env, member.files, member.holders);
    auto applied = co_await editor.apply(path, edit, options);
    const bool again = applied.is(Code::outcome_unknown) || applied.is(Code::busy) || applied.is(Code::timed_out);
    if (!again || tries == 100) co_return applied;
    options.change.is_retry = true;
  }
}

constexpr std::size_t kClients = 6, kWrites = 8, kRegion = 50'000;

Task<void> write_region(Members* members, std::size_t client, ByteVector* model, std::size_t* done) {
  sim::Dice dice(client + 100);
  for (std::size_t i = 0; i < kWrites; ++i) {
    const std::size_t size = 1 + dice.below(dice.one_in(4) ? 9000 : 500);
    const std::uint64_t offset = client * kRegion + dice.below(kRegion - size);
    const ByteVector fresh = random_bytes(size, client * 1000 + i);
    StoreOptions options;
    FileEdit edit = write_of(offset, fresh);
    auto written = co_await apply(members, client, "/f", std::move(edit), options);
    EXPECT(written.ok());
    if (written.ok()) ++*done;
    std::copy(fresh.begin(), fresh.end(), model->begin() + static_cast<std::ptrdiff_t>(offset));
  }
}

Task<Status> write_regions(Env& env, Members* members, ByteVector* model, std::size_t* done) {
  TaskGroup group(env.loop());
  for (std::size_t client = 0; client < kClients; ++client) group.spawn(write_region(members, client, model, done));
  co_await group.join();
  co_return Status();
}

std::string line_of(std::size_t client, std::size_t number) {
  return "client " + std::to_string(client) + " line " + std::to_string(number) + "\n";
}

Task<void> append_lines(Members* members, std::size_t client) {
  for (std::size_t i = 0; i < kWrites; ++i) {
    StoreOptions options;
    FileEdit edit = write_of(0, as_bytes(line_of(client, i)));
    edit.append = edit.create = true;
    auto appended = co_await apply(members, client, "/log", std::move(edit), options);
    CAPTURE(appended.ok() ? "" : appended.error().to_string());
    EXPECT(appended.ok());
  }
}

Task<Status> append_all(Env& env, Members* members) {
  TaskGroup group(env.loop());
  for (std::size_t client = 0; client < kClients; ++client) group.spawn(append_lines(members, client));
  co_await group.join();
  co_return Status();
}

std::size_t count(const std::string& text, const std::string& part) {
  std::size_t found = 0;
  for (std::size_t at = text.find(part); at != std::string::npos; at = text.find(part, at + 1)) ++found;
  return found;
}

}  // namespace

TEST_CASE("concurrent writers of different ranges all succeed") {
  FileRig rig;
  ByteVector model = random_bytes(kClients * kRegion, 1);
  REQUIRE(rig.store("/f", model).ok());
  std::size_t done = 0;
  {
    Members members(rig, 3);
    REQUIRE(rig.world.run(rig.machine, write_regions, &members, &model, &done).ok());
    rig.run_background_jobs();
  }
  EXPECT_EQ(done, kClients * kWrites);
  EXPECT(*rig.fetch("/f") == model);
  rig.collect_garbage();
  EXPECT(*rig.fetch("/f") == model);
  ConsistencyReport report = rig.deep_check();
  EXPECT_EQ(report.pending_cleanups, 0);
  EXPECT_EQ(report.chunks, rig.chunks_of("/f").size());
}

TEST_CASE("appends of several clients are all kept, each exactly once, even if their outcome was unknown") {
  dht::LocalRecordsOptions trouble = Member::slow();
  trouble.busy = 0.01;
  trouble.unknown_done = trouble.unknown_not_done = 0.03;
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    FilePolicy policy = FileRig::small_chunks();
    policy.inline_max = seed % 2 == 0 ? 100 : 2000;
    FileRig rig(4, policy, seed);
    {
      Members members(rig, 3, trouble);
      REQUIRE(rig.world.run(rig.machine, append_all, &members).ok());
      rig.run_background_jobs();
    }
    const ByteVector content = *rig.fetch("/log");
    const std::string text(as_text(content));
    std::size_t size = 0;
    for (std::size_t client = 0; client < kClients; ++client) {
      std::size_t before = 0;
      for (std::size_t i = 0; i < kWrites; ++i) {
        const std::string line = line_of(client, i);
        size += line.size();
        EXPECT_EQ(count(text, line), 1);
        // The lines of one client are in order.
        EXPECT_GE(text.find(line), before);
        before = text.find(line);
      }
    }
    EXPECT_EQ(text.size(), size);
    rig.collect_garbage();
    EXPECT_EQ(rig.deep_check().pending_cleanups, 0);
  }
}

namespace {

// The change that a model of the file makes.
void apply_to(ByteVector& model, const FileEdit& edit) {
  std::uint64_t size = std::max<std::uint64_t>(edit.size.value_or(model.size()), edit.size_min);
  model.resize(size);
  for (const FileRange& hole : edit.holes)
    for (std::uint64_t at = hole.offset; at < std::min(hole.offset + hole.length, size); ++at) model[at] = 0;
  for (const FileEdit::Range& range : edit.ranges) {
    const std::uint64_t offset = edit.append ? size : range.offset;
    model.resize(std::max<std::size_t>(model.size(), offset + range.bytes.size()));
    std::copy_n(range.bytes.data(), range.bytes.size(), model.begin() + static_cast<std::ptrdiff_t>(offset));
  }
}

FileEdit random_edit(sim::Dice& dice, std::uint64_t size, std::uint64_t seed) {
  FileEdit edit;
  if (dice.one_in(5)) edit.size = dice.below(dice.one_in(3) ? 200 : size + 20'000);
  if (dice.one_in(8)) edit.size_min = dice.below(size + 20'000);
  for (std::uint64_t i = dice.one_in(3) ? dice.below(4) : 0; i > 0; --i) {
    FileRange& hole = edit.holes.emplace_back();
    hole.offset = dice.below(size + 1000);
    hole.length = 1 + dice.below(20'000);
  }
  if (dice.one_in(5)) {
    edit.append = true;
    edit.ranges.emplace_back().bytes = Buffer::copy_of(random_bytes(dice.below(6000), seed));
    return edit;
  }
  std::uint64_t at = dice.below(size + 3000);
  for (std::uint64_t i = dice.below(5); i > 0; --i) {
    FileEdit::Range& range = edit.ranges.emplace_back();
    range.offset = at;
    range.bytes = Buffer::copy_of(random_bytes(1 + dice.below(dice.one_in(9) ? 70'000 : 3000), seed * 10 + i));
    at += range.bytes.size() + dice.below(5000);
  }
  return edit;
}

struct Reading {
  OpenedFile file;
  ByteVector model;
  std::uint64_t seed = 0;
};

// Reads random ranges at the same time, and finds data and holes.
Task<void> read_range(FileReader& reader, const ByteVector& model, std::uint64_t offset, std::uint64_t length) {
  auto read = co_await reader.read(offset, length);
  EXPECT(read.ok());
  if (!read.ok()) co_return;
  const std::uint64_t begin = std::min<std::uint64_t>(offset, model.size());
  const std::uint64_t count = std::min<std::uint64_t>(length, model.size() - begin);
  EXPECT(equal(read->view(), ByteView(model).subspan(begin, count)));
}

Task<Status> read_ranges(Env& env, FileRig* rig, const Reading* reading) {
  FileReader reader(env, rig->files, rig->holders, reading->file);
  const ByteVector& model = reading->model;
  sim::Dice dice(reading->seed);
  TaskGroup group(env.loop());
  for (int i = 0; i < 4; ++i) {
    const std::uint64_t offset = dice.below(model.size() + 100), length = dice.below(model.size() + 100);
    group.spawn(read_range(reader, model, offset, length));
  }
  co_await group.join();
  for (std::uint64_t at = 0; at < model.size();) {
    auto data = co_await reader.find_data(at);
    const std::uint64_t begin = data.ok() ? *data : model.size();
    EXPECT(std::all_of(model.begin() + static_cast<std::ptrdiff_t>(at),
                       model.begin() + static_cast<std::ptrdiff_t>(begin),
                       [](std::uint8_t byte) { return byte == 0; }));
    if (!data.ok()) break;
    auto hole = co_await reader.find_hole(begin);
    EXPECT(hole.ok());
    if (!hole.ok()) break;
    EXPECT_GT(*hole, begin);
    at = *hole;
  }
  co_return Status();
}

}  // namespace

TEST_CASE("resizing, punching holes and writing ranges give the same content as a model") {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    CAPTURE(seed);
    FilePolicy policy = FileRig::small_chunks();
    if (seed % 2 == 0) policy.chunks.compression = chunker::Compression::lz4;
    if (seed % 3 == 0) policy.inline_max = 3000;
    FileRig rig(4, policy, seed);
    sim::Dice dice(seed);
    ByteVector model(dice.below(100'000), 7);
    REQUIRE(rig.store("/f", model).ok());
    Storer editor(rig.machine.env(), rig.files, rig.holders);
    for (std::uint64_t i = 1; i <= 40; ++i) {
      CAPTURE(i);
      const FileEdit edit = random_edit(dice, model.size(), seed * 100 + i);
      apply_to(model, edit);
      StoreOptions options;
      auto applied = rig.run([&](Env&) { return editor.apply("/f", edit, options); });
      CAPTURE(applied.ok() ? "" : applied.error().to_string());
      REQUIRE(applied.ok());
      EXPECT_EQ(applied->size, model.size());
      Reading reading;
      reading.file = *rig.run([&](Env&) { return rig.files.open("/f", seconds(1)); });
      EXPECT_EQ(reading.file.inode.version, applied->version);
      reading.model = model;
      reading.seed = i;
      REQUIRE(rig.world.run(rig.machine, read_ranges, &rig, &reading).ok());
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
}

TEST_CASE("a truncated file becomes a small one again, and grows into chunks") {
  FileRig rig;
  Storer editor(rig.machine.env(), rig.files, rig.holders);
  ByteVector content = random_bytes(20'000, 1);
  REQUIRE(rig.store("/f", content).ok());
  FileEdit cut;
  cut.size = 50;
  auto small = rig.run([&](Env&) { return editor.apply("/f", cut, StoreOptions()); });
  REQUIRE(small.ok());
  EXPECT(small->small());
  content.resize(50);
  EXPECT(*rig.fetch("/f") == content);
  FileEdit extend;
  extend.size_min = std::uint64_t(1) << 40;
  auto large = rig.run([&](Env&) { return editor.apply("/f", extend, StoreOptions()); });
  REQUIRE(large.ok());
  EXPECT(!large->small());
  EXPECT_EQ(large->size, std::uint64_t(1) << 40);
  EXPECT(*rig.fetch("/f", 0, 50) == content);
}

TEST_CASE("the conditions of the caller apply to a change, and a missing file is only created on request") {
  FileRig rig;
  Storer editor(rig.machine.env(), rig.files, rig.holders);
  const FileEdit edit = write_of(3, as_bytes("new"));
  EXPECT(rig.run([&](Env&) { return editor.apply("/f", edit, StoreOptions()); }).is(Code::not_found));
  auto stored = rig.store("/f", as_bytes("old content"));
  REQUIRE(stored.ok());
  StoreOptions options;
  options.change.only_if.version = stored->version;
  REQUIRE(rig.run([&](Env&) { return editor.apply("/f", edit, options); }).ok());
  options.change.operation.reset();
  EXPECT(rig.run([&](Env&) { return editor.apply("/f", edit, options); }).is(Code::precondition_failed));
  EXPECT(as_text(*rig.fetch("/f")) == "oldnewntent");
  REQUIRE(rig.run([&](Env&) { return rig.names.mkdir(rig.root, "/d", Attributes(), Change()); }).ok());
  EXPECT(rig.run([&](Env&) { return editor.apply("/d", edit, StoreOptions()); }).is(Code::is_directory));
}

TEST_CASE("a repeated request returns version, size and ETag of its first execution") {
  FileRig rig;
  Storer editor(rig.machine.env(), rig.files, rig.holders);
  StoreOptions options;
  rig.machine.env().random().fill(options.change.operation.emplace());
  for (std::size_t size : {std::size_t(50), std::size_t(20'000)}) {
    rig.machine.env().random().fill(*options.change.operation);
    options.change.is_retry = false;
    const ByteVector content = random_bytes(size, size);
    auto first = rig.store("/f", content, options);
    REQUIRE(first.ok());
    options.change.is_retry = true;
    auto second = rig.store("/f", content, options);
    REQUIRE(second.ok());
    EXPECT_EQ(second->version, first->version);
    EXPECT_EQ(second->size, size);
    EXPECT(second->etag == first->etag);
    EXPECT(second->etag != chunker::Etag());

    rig.machine.env().random().fill(*options.change.operation);
    options.change.is_retry = false;
    FileEdit edit = write_of(0, as_bytes("!"));
    edit.append = true;
    auto appended = rig.run([&](Env&) { return editor.apply("/f", edit, options); });
    REQUIRE(appended.ok());
    REQUIRE(rig.write("/f", 0, as_bytes("?")).ok());
    options.change.is_retry = true;
    auto repeated = rig.run([&](Env&) { return editor.apply("/f", edit, options); });
    REQUIRE(repeated.ok());
    EXPECT_EQ(repeated->version, appended->version);
    EXPECT_EQ(repeated->size, size + 1);
    EXPECT(repeated->etag == appended->etag);
    EXPECT_EQ(rig.fetch("/f")->size(), size + 1);
  }
}

namespace {

Task<void> write_page(Members* members, std::uint64_t page, ByteView bytes) {
  StoreOptions options;
  FileEdit edit = write_of(page * bytes.size(), bytes);
  auto written = co_await apply(members, 0, "/f", std::move(edit), options);
  EXPECT(written.ok());
  if (written.ok()) EXPECT(written->patched);
}

Task<Status> write_pages(Env& env, Members* members, std::uint64_t count, ByteView bytes) {
  TaskGroup group(env.loop());
  for (std::uint64_t page = 0; page < count; ++page) group.spawn(write_page(members, 7 * page, bytes));
  co_await group.join();
  co_return Status();
}

}  // namespace

TEST_CASE("small changes cost no chunk, and those that arrive together are committed together") {
  constexpr std::uint64_t kPages = 30;
  FilePolicy policy;
  FileRig rig(4, policy);
  ByteVector model = random_bytes(kMiB, 1);
  REQUIRE(rig.store("/f", model).ok());
  rig.run_background_jobs();
  const std::uint64_t puts = rig.holders.puts, commits = rig.partitions.commits();
  const ByteVector page = random_bytes(4 * kKiB, 2);
  {
    Members members(rig, 1);
    REQUIRE(rig.world.run(rig.machine, write_pages, &members, kPages, ByteView(page)).ok());
  }
  EXPECT_EQ(rig.holders.puts, puts);
  EXPECT_LT(rig.partitions.commits() - commits, kPages / 2);
  for (std::uint64_t i = 0; i < kPages; ++i)
    std::copy(page.begin(), page.end(), model.begin() + static_cast<std::ptrdiff_t>(7 * i * page.size()));
  EXPECT(*rig.fetch("/f") == model);
  // The changes belong to the file wherever it is.
  REQUIRE(rig.copy("/f", "/copy").ok());
  REQUIRE(rig.run([&](Env&) { return rig.names.mkdir(rig.root, "/d", Attributes(), Change()); }).ok());
  REQUIRE(rig.rename("/f", "/d/g").ok());
  REQUIRE(rig.run([&](Env&) { return rig.names.link(rig.root, "/d/g", "/h", Change()); }).ok());
  for (const char* path : {"/copy", "/d/g", "/h"}) EXPECT(*rig.fetch(path) == model);
  REQUIRE(rig.write("/h", 5, as_bytes("linked")).ok());
  EXPECT(as_text(*rig.fetch("/d/g", 5, 6)) == "linked");
  EXPECT(*rig.fetch("/copy") == model);
  EXPECT_EQ(rig.deep_check().defects, 0);
  for (const char* path : {"/copy", "/d/g", "/h"}) REQUIRE(rig.unlink(path).ok());
  rig.run_background_jobs();
  rig.collect_garbage();
  EXPECT_EQ(rig.deep_check().chunks, 0);
}

TEST_CASE("after many small overwrites a file still has few extents and takes at most twice its size") {
  constexpr std::uint64_t kSize = 4 * kMiB, kPage = 4 * kKiB;
  FilePolicy policy;
  FileRig rig(4, policy);
  ByteVector model = random_bytes(kSize, 1);
  REQUIRE(rig.store("/f", model).ok());
  sim::Dice dice(3);
  for (std::uint64_t i = 0; i < 2500; ++i) {
    const std::uint64_t offset = dice.below(kSize / kPage) * kPage;
    const ByteVector fresh = random_bytes(kPage, i);
    std::copy(fresh.begin(), fresh.end(), model.begin() + static_cast<std::ptrdiff_t>(offset));
    REQUIRE(rig.write("/f", offset, fresh).ok());
    if (i % 500 == 0) rig.run_background_jobs();
  }
  rig.run_background_jobs();
  rig.collect_garbage();
  EXPECT(*rig.fetch("/f") == model);
  std::size_t stored = 0;
  for (const auto& [id, node] : rig.holders.all())
    for (const auto& [chunk, copy] : node.copies) stored += copy.stored.size();
  EXPECT_LE(stored, 2 * 3 * kSize);
  auto inode = rig.run([&](Env&) { return rig.names.stat(rig.root, "/f", FollowSymlinks::yes, seconds(1)); });
  REQUIRE(inode.ok());
  auto totals = chunker::sum_records(inode->manifest->level, inode->manifest->records);
  REQUIRE(totals.ok());
  EXPECT_LE(totals->extents, kSize / kMiB * 150);
  EXPECT_EQ(rig.deep_check().defects, 0);
}
