// What reads of a mount return and cost while the file is being written.
#include "node/client/mount/read_ahead.h"
#include "node/client/transfer/chunk_cache.h"
#include "tests/scenarios/access_keys.h"
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kTablePage = 4 * kKiB, kTableSize = 20 * kMiB;
constexpr std::size_t kTablePages = kTableSize / kTablePage;

std::uint64_t bytes_received(Env& env) { return env.metrics().counter("vortex_net_received_bytes_total", "").value(); }
std::uint64_t bytes_sent(Env& env) { return env.metrics().counter("vortex_net_sent_bytes_total", "").value(); }
std::uint64_t calls_made(Env& env) { return env.metrics().counter("vortex_net_calls_total", "").value(); }

std::string random_text(Env& env, std::size_t size) {
  ByteVector bytes(size);
  env.random().fill(bytes);
  return std::string(as_text(bytes));
}

// The file of a database, and what it must contain.
struct MountedTable {
  MountedTable(Env& environment, FakeKernel& mounted) : env(environment), kernel(mounted) {}

  // With the usual policy. Afterwards the file is open, and pinned.
  Task<Status> create(bool compressible, std::size_t size = kTableSize) {
    AttributeChange usual;
    usual.policy.emplace();
    CO_RETURN_IF_ERROR(co_await kernel.client.names.set("/", true, usual, seconds(30)));
    model = random_text(env, size);
    for (std::size_t at = 0; compressible && at < size; at += 256) model.replace(at, 192, 192, ' ');
    CO_ASSIGN_OR_RETURN(file, co_await kernel.create("table"));
    CO_RETURN_IF_ERROR(co_await kernel.write(*file, 0, model));
    CO_RETURN_IF_ERROR(co_await kernel.store(*file));
    co_return co_await sleep_for(env, 2 * OpenFilesOptions().pin_after);
  }
  Task<Status> commit(std::size_t page) {
    model.replace(page * kTablePage, kTablePage, random_text(env, kTablePage));
    CO_RETURN_IF_ERROR(co_await kernel.write(*file, page * kTablePage, model.substr(page * kTablePage, kTablePage)));
    ++commits;
    co_return co_await kernel.store(*file);
  }
  // Asks for the attributes first, like the kernel.
  Task<Status> check(FakeKernel& reader, OpenFiles::Use& use, std::size_t offset, std::size_t length) {
    CO_RETURN_IF_ERROR(co_await reader.mount.status(use.inode()));
    const std::string expected = model.substr(offset, length);
    CO_ASSIGN_OR_RETURN(const std::string text, co_await reader.read(use, offset, length));
    co_return text == expected ? Status() : Error(Code::damaged, "other bytes at " + std::to_string(offset));
  }
  Task<Status> check(std::size_t offset, std::size_t length) { return check(kernel, *file, offset, length); }

  Env& env;
  FakeKernel& kernel;
  OpenFiles::Descriptor file;
  std::string model;
  std::size_t commits = 0;
};

Task<void> commit_until(MountedTable& table, const bool& ended) {
  while (!ended && table.commits < 1000) {
    const Status committed = co_await table.commit(table.env.random().below(kTablePages));
    EXPECT(committed.ok());
  }
  EXPECT(ended);
}

Task<Status> read_beside_writer(Env& env, FakeKernel& kernel) {
  constexpr std::size_t kRead = 128 * kKiB;
  MountedTable table(env, kernel);
  CO_RETURN_IF_ERROR(co_await table.create(false));
  CO_RETURN_IF_ERROR(co_await table.commit(0));
  bool ended = false;
  TaskGroup writer(env.loop());
  writer.spawn(commit_until(table, ended));
  const std::uint64_t before = bytes_received(env);
  Status read;
  for (std::size_t at = 0; read.ok() && at < kTableSize; at += kRead) {
    read = co_await table.check(at, kRead);
    if (read.ok()) read = co_await sleep_for(env, milliseconds(5));
  }
  const std::uint64_t fetched = bytes_received(env) - before;
  ended = true;
  co_await writer.join();
  CAPTURE(fetched);
  CAPTURE(table.commits);
  EXPECT(table.commits > 50);
  EXPECT(fetched <= kTableSize * 12 / 10);
  co_return read;
}

// Reads a random page after each commit.
Task<Status> read_between_commits(Env& env, FakeKernel& kernel, bool compressible) {
  constexpr std::size_t kRounds = 100;
  MountedTable table(env, kernel);
  CO_RETURN_IF_ERROR(co_await table.create(compressible));
  CO_RETURN_IF_ERROR(co_await table.commit(0));
  // The manifest, and the index of each chunk.
  for (std::size_t at = kMiB; at < kTableSize; at += kChunkSizeDefault)
    CO_RETURN_IF_ERROR(co_await table.check(at, kTablePage));
  std::uint64_t calls = 0, fetched = 0;
  for (std::size_t round = 0; round < kRounds; ++round) {
    const std::size_t written = env.random().below(kTablePages);
    CO_RETURN_IF_ERROR(co_await table.commit(written));
    const std::uint64_t calls_before = calls_made(env), bytes_before = bytes_received(env);
    CO_RETURN_IF_ERROR(co_await table.check(written * kTablePage, kTablePage));
    CO_RETURN_IF_ERROR(co_await table.check(env.random().below(kTablePages) * kTablePage, kTablePage));
    calls += calls_made(env) - calls_before;
    fetched += bytes_received(env) - bytes_before;
  }
  CAPTURE(calls);
  CAPTURE(fetched);
  EXPECT(calls <= kRounds + 2);  // the session is renewed meanwhile
  // A compressed page comes with its block.
  EXPECT(fetched <= kRounds * (compressible ? chunker::kBlockSize / 2 : kTablePage * 12 / 10));
  co_return Status();
}

Task<Status> read_plain_pages(Env& env, FakeKernel& kernel) { return read_between_commits(env, kernel, false); }
Task<Status> read_compressed_pages(Env& env, FakeKernel& kernel) { return read_between_commits(env, kernel, true); }

// The tokens of this key do not open all chunks, and must be renewed.
Task<Status> outlive_chunks(Env& env, MountedCluster cluster) {
  FakeKernel root(env, cluster);
  CO_RETURN_IF_ERROR(co_await root.start());
  MountedTable created(env, root);
  CO_RETURN_IF_ERROR(co_await created.create(false));
  created.file.reset();
  const Attributes none;
  CO_RETURN_IF_ERROR(co_await root.client.names.make_directory("/home", false, none, seconds(30)));
  CO_RETURN_IF_ERROR(co_await root.client.names.rename("/table", "/home/table", true, seconds(30)));
  CO_ASSIGN_OR_RETURN(cluster.key, co_await sim::make_key(root.client, "rw:/home"));
  cluster.options.path = "/home";
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  MountedTable table(env, kernel);
  table.model = created.model;
  CO_ASSIGN_OR_RETURN(table.file, co_await kernel.open("table"));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, 2 * OpenFilesOptions().pin_after));
  CO_RETURN_IF_ERROR(co_await table.check(kMiB, kTablePage));
  // So many that they begin a write log.
  for (std::size_t i = 0; i < 150; ++i) {
    CO_RETURN_IF_ERROR(co_await table.commit(kTablePages - 1 - 3 * i));
    CO_RETURN_IF_ERROR(co_await table.check(i * 20 * kTablePage, kTablePage));
  }
  // A compaction follows, which frees the last chunks.
  table.model.replace(kTableSize - 8 * kMiB, 8 * kMiB, random_text(env, 8 * kMiB));
  CO_RETURN_IF_ERROR(
      co_await kernel.write(*table.file, kTableSize - 8 * kMiB, table.model.substr(kTableSize - 8 * kMiB)));
  CO_RETURN_IF_ERROR(co_await kernel.store(*table.file));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, std::chrono::minutes(7)));
  // Without asking for the attributes, as for mmap().
  CO_ASSIGN_OR_RETURN(const std::string text, co_await kernel.read(*table.file, 0, kTableSize));
  EXPECT(text == table.model);
  table.file.reset();
  CO_RETURN_IF_ERROR(co_await kernel.stop());
  co_return co_await root.stop();
}

using DroppedRanges = decltype(FakeKernel::dropped_ranges);

Task<Status> drop_changed_pages(Env& env, FakeKernel& one, FakeKernel& two) {
  MountedTable table(env, one);
  CO_RETURN_IF_ERROR(co_await table.create(false));
  CO_ASSIGN_OR_RETURN(const OpenFiles::Descriptor there, co_await two.open("table"));
  CO_RETURN_IF_ERROR(co_await table.check(two, *there, kMiB, kMiB));
  for (const std::size_t page : {300u, 400u, 300u}) {
    CO_RETURN_IF_ERROR(co_await table.commit(page));
    const std::uint64_t before = bytes_received(env);
    CO_RETURN_IF_ERROR(co_await table.check(two, *there, kMiB, kMiB));
    EXPECT(bytes_received(env) - before < 2 * kTablePage);
    EXPECT(std::erase(two.dropped_ranges, std::pair(page * kTablePage, kTablePage)) > 0);
    EXPECT(two.dropped_ranges.empty());
  }
  EXPECT_EQ(two.dropped, 0);
  // This one changes the manifest.
  table.model.replace(kMiB, kMiB, random_text(env, kMiB));
  CO_RETURN_IF_ERROR(co_await one.write(*table.file, kMiB, table.model.substr(kMiB, kMiB)));
  CO_RETURN_IF_ERROR(co_await table.check(two, *there, 0, 3 * kMiB));
  EXPECT_EQ(two.dropped, 1);
  co_return Status();
}

std::uint64_t counted_by_nodes(sim::World& world, const char* name) {
  std::uint64_t sum = 0;
  for (std::size_t number = 1; number <= 3; ++number)
    sum += world.machine(number).env().metrics().counter(name, "").value();
  return sum;
}

Task<Status> sync_pages(Env& env, MountedCluster cluster) {
  constexpr std::size_t kSyncs = 1200;
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  MountedTable table(env, kernel);
  CO_RETURN_IF_ERROR(co_await table.create(false));
  auto counts = [&] {
    return std::array{calls_made(env), counted_by_nodes(*cluster.world, "vortex_raft_proposals_total"),
                      counted_by_nodes(*cluster.world, "vortex_wal_written_bytes_total"),
                      counted_by_nodes(*cluster.world, "vortex_file_folds_total")};
  };
  const auto before = counts();
  while (table.commits < kSyncs) CO_RETURN_IF_ERROR(co_await table.commit(env.random().below(kTablePages)));
  const auto after = counts();
  EXPECT_LE(after[0] - before[0], kSyncs * 102 / 100);
  const std::uint64_t commits = after[1] - before[1];
  EXPECT_LE(commits, kSyncs * 11 / 10);
  // The log is written in whole pages. The commits of a fold have the latest entries of the write log, and the
  // manifest.
  const std::uint64_t folds = after[3] - before[3];
  EXPECT_LE(folds, kSyncs / 250);
  EXPECT_LE((after[2] - before[2]) / 3, kSyncs * (kTablePage + 4 * kKiB) + folds * 48 * kKiB);
  table.file.reset();
  co_return co_await kernel.stop();
}

// Writes the page with the end of a log again for each record, as PostgreSQL does.
Task<Status> sync_log_records(Env& env, MountedCluster cluster) {
  constexpr std::size_t kSyncs = 200, kRecord = 300, kPage = 8 * kKiB;
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  MountedTable log(env, kernel);
  CO_RETURN_IF_ERROR(co_await log.create(false));
  const std::uint64_t before = bytes_sent(env);
  for (std::size_t at = 0; at < kSyncs * kRecord; at += kRecord) {
    log.model.replace(at, kRecord, random_text(env, kRecord));
    const std::size_t from = at / kPage * kPage, end = (at + kRecord + kPage - 1) / kPage * kPage;
    CO_RETURN_IF_ERROR(co_await kernel.write(*log.file, from, log.model.substr(from, end - from)));
    CO_RETURN_IF_ERROR(co_await kernel.store(*log.file));
  }
  // The records, each page once, and the requests.
  EXPECT_LE(bytes_sent(env) - before, kSyncs * (2 * kRecord + 600));
  log.file.reset();
  CO_ASSIGN_OR_RETURN(log.file, co_await kernel.open("table"));
  CO_RETURN_IF_ERROR(co_await log.check(0, kMiB));
  log.file.reset();
  co_return co_await kernel.stop();
}

// The bytes are those of the mount's previous write, but the file does not have them any more.
Task<Status> write_page_again(Env& env, FakeKernel& one, FakeKernel& two) {
  MountedTable table(env, one);
  CO_RETURN_IF_ERROR(co_await table.create(false));
  CO_ASSIGN_OR_RETURN(const OpenFiles::Descriptor there, co_await two.open("table"));
  for (const bool truncates : {false, true}) {
    CO_RETURN_IF_ERROR(co_await table.commit(100));
    if (truncates) {
      CO_RETURN_IF_ERROR(co_await one.mount.set(table.file->inode(), {}, 100 * kTablePage + 5));
    } else {
      CO_RETURN_IF_ERROR(co_await two.write(*there, 100 * kTablePage + 5, "other"));
      CO_RETURN_IF_ERROR(co_await two.store(*there));
    }
    const std::string page = table.model.substr(100 * kTablePage, kTablePage);
    CO_RETURN_IF_ERROR(co_await one.write(*table.file, 100 * kTablePage, page));
    CO_RETURN_IF_ERROR(co_await one.store(*table.file));
    CO_RETURN_IF_ERROR(co_await table.check(two, *there, 100 * kTablePage, kTablePage));
  }
  co_return Status();
}

Task<Status> sync_small_file(Env& env, MountedCluster cluster) {
  constexpr std::size_t kSyncs = 100, kPages = 12;
  FakeKernel kernel(env, cluster);
  CO_RETURN_IF_ERROR(co_await kernel.start());
  MountedTable table(env, kernel);
  CO_RETURN_IF_ERROR(co_await table.create(false, kPages * kTablePage));
  CO_RETURN_IF_ERROR(co_await table.commit(0));
  CO_RETURN_IF_ERROR(co_await table.commit(1));
  EXPECT(!(*table.file)->inode.manifest);
  while (table.commits < 10) CO_RETURN_IF_ERROR(co_await table.commit(table.commits));
  const std::uint64_t before = counted_by_nodes(*cluster.world, "vortex_wal_written_bytes_total");
  for (std::size_t i = 0; i < kSyncs; ++i) CO_RETURN_IF_ERROR(co_await table.commit(i % kPages));
  const std::uint64_t logged = counted_by_nodes(*cluster.world, "vortex_wal_written_bytes_total") - before;
  EXPECT_LE(logged / 3, (kSyncs + 2) * (kTablePage + 4 * kKiB));
  CO_RETURN_IF_ERROR(co_await table.check(0, kMiB));
  table.file.reset();
  co_return co_await kernel.stop();
}

Task<Status> sync_without_chunks(Env& env, FakeKernel& kernel) {
  MountedTable table(env, kernel);
  CO_RETURN_IF_ERROR(co_await table.create(false, 8 * kTablePage));
  StoreOptions in_chunks;
  in_chunks.replicas = 3;
  for (std::size_t size = kMiB, number = 0; size >= kKiB; ++number) {
    const std::string filler = random_text(env, size);
    MemorySource source(as_bytes(filler));
    const auto stored = co_await kernel.client.storer.store("/" + std::to_string(number), source, in_chunks);
    if (!stored.ok()) size /= 2;
  }
  while (table.commits < 30) CO_RETURN_IF_ERROR(co_await table.commit(table.commits % 8));
  EXPECT(!(*table.file)->inode.manifest);
  co_return co_await table.check(0, kMiB);
}

// The client has no lease, and commits as fast as it can.
Task<void> patch_until(Env& env, sim::FullClient& client, const bool& ended) {
  for (std::size_t commits = 0; !ended; ++commits) {
    const ByteVector page = to_vector(as_bytes(random_text(env, kTablePage)));
    MemorySource source(page);
    const StoreOptions options;
    const auto written =
        co_await client.storer.write("/b/table", commits * 3 % kTablePages * kTablePage, source, options);
    if (!written.ok()) co_return;
    if (commits == 1000) break;
  }
  EXPECT(ended);
}

Task<Status> copy_beside_writer(Env& env, FakeKernel& one, FakeKernel& two) {
  constexpr Duration kCopiedWithin = seconds(30);
  MountedTable table(env, one);
  CO_RETURN_IF_ERROR(co_await table.create(false));
  table.file.reset();
  RemoteNamespace& names = two.client.names;
  const Attributes none;
  const SettingsChange versions = SettingsChange::of({.versioning = Versioning::enabled});
  CO_RETURN_IF_ERROR(co_await names.make_directory("/b", false, none, kCopiedWithin));
  CO_RETURN_IF_ERROR(co_await names.change_settings("/b", versions, kCopiedWithin));
  CO_RETURN_IF_ERROR(co_await names.rename("/table", "/b/table", true, kCopiedWithin));
  bool ended = false;
  TaskGroup writer(env.loop());
  writer.spawn(patch_until(env, one.client, ended));
  Status done = co_await sleep_for(env, milliseconds(500));
  if (done.ok()) done = co_await without_response(names.copy("/b/table", "/copy", seconds(1)));
  // This change keeps the content before it as a version. Like the move, it takes longer than a commit of the writer.
  StoreOptions options;
  options.change.interface = Interface::versions;
  MemorySource source(as_bytes("version"));
  if (done.ok()) done = co_await without_response(two.client.storer.write("/b/table", 0, source, options));
  if (done.ok()) done = co_await names.rename("/b/table", "/moved", true, kCopiedWithin);
  ended = true;
  co_await writer.join();
  co_return done;
}

Task<Status> move_beside_writer(Env& env, FakeKernel& one, FakeKernel& two) {
  MountedTable table(env, one);
  CO_RETURN_IF_ERROR(co_await table.create(false));
  const Attributes none;
  CO_RETURN_IF_ERROR(co_await two.client.names.make_directory("/far", false, none, seconds(30)));
  bool ended = false;
  TaskGroup writer(env.loop());
  writer.spawn(commit_until(table, ended));
  Status moved = co_await sleep_for(env, seconds(1));
  if (moved.ok()) moved = co_await two.client.names.rename("/table", "/far/table", true, seconds(30));
  ended = true;
  co_await writer.join();
  co_return moved;
}

Task<Result<bool>> has_write_log(FakeKernel& kernel) {
  CO_ASSIGN_OR_RETURN(const OpenedFile file, co_await kernel.client.files.open("/table", seconds(30)));
  co_return Patches::decode(file.content.value())->has_logged();
}

Task<Status> read_around_log(Env& env, FakeKernel& one, FakeKernel& two) {
  constexpr std::size_t kRead = 16 * kTablePage;
  MountedTable table(env, one);
  CO_RETURN_IF_ERROR(co_await table.create(false));
  while (table.commits < 1100) CO_RETURN_IF_ERROR(co_await table.commit(env.random().below(kTablePages)));
  CO_ASSIGN_OR_RETURN(const OpenFiles::Descriptor there, co_await two.open("table"));
  for (const std::size_t reads : {20u, 300u}) {
    for (std::size_t i = 0; i < reads; ++i)
      CO_RETURN_IF_ERROR(co_await table.check(two, *there, i * 37 * kRead % kTableSize, kRead));
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(10)));
    CO_ASSIGN_OR_RETURN(const bool logged, co_await has_write_log(two));
    EXPECT_EQ(logged, reads == 20);
  }
  co_return co_await table.check(two, *there, 0, kTableSize);
}

Task<void> check_table_page(MountedTable& table, std::size_t page) {
  const Status read = co_await table.check(page * kTablePage, kTablePage);
  EXPECT(read.ok());
}

Task<Status> write_after_reads(Env&, FakeKernel& kernel) {
  constexpr int kWriter = 10, kOther = 11;
  CO_ASSIGN_OR_RETURN(const OpenFiles::Descriptor file, co_await kernel.create("file"));
  // Each write begins at another offset of the first page. Only one is after another thread's read of that page.
  const std::vector<std::pair<std::uint64_t, int>> reads = {{0, kWriter}, {0, kOther}, {kTablePage, kOther}};
  for (OpenFiles::WritePosition place{.thread = kWriter}; const auto& [offset, thread] : reads) {
    (*file)->watch.recent_reads.add({offset, kTablePage}, thread);
    CO_RETURN_IF_ERROR(co_await kernel.mount.files().write(*file, place, ByteVector(5, 'x')));
    place.offset += 5;
  }
  CO_RETURN_IF_ERROR(co_await kernel.store(*file));
  const DroppedRanges expected = {{5, 5}};
  EXPECT(kernel.dropped_ranges == expected);
  co_return Status();
}

Task<Status> write_during_read(Env& env, FakeKernel& kernel) {
  MountedTable table(env, kernel);
  CO_RETURN_IF_ERROR(co_await table.create(false));
  CO_RETURN_IF_ERROR(co_await table.commit(0));
  CO_RETURN_IF_ERROR(co_await table.check(kMiB, kTablePage));
  TaskGroup reader(env.loop());
  reader.spawn(check_table_page(table, 7));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, microseconds(1)));
  CO_RETURN_IF_ERROR(co_await kernel.write(*table.file, 8 * kTablePage, "beside"));
  CO_RETURN_IF_ERROR(co_await kernel.write(*table.file, 7 * kTablePage, "within"));
  co_await reader.join();
  const DroppedRanges expected = {{7 * kTablePage, 6}};
  EXPECT(kernel.dropped_ranges == expected);
  co_return Status();
}

struct FetchCounts {
  std::uint64_t requests = 0, bytes = 0;
};

Task<Result<Buffer>> count_fetch(Env& env, FetchCounts& counts, std::uint64_t length) {
  ++counts.requests;
  counts.bytes += length;
  CO_RETURN_IF_ERROR(co_await sleep_for(env, milliseconds(1)));
  co_return Buffer::allocate(length);
}

Task<Result<FetchCounts>> read_at(Env& env, std::uint64_t size, std::vector<std::uint64_t> offsets,
                                  std::uint64_t length) {
  FetchCounts counts;
  net::LinkMeter link(env);
  link.add_round_trip(microseconds(100));
  TaskGroup group(env.loop());
  auto fetch = [&](std::uint64_t, std::uint64_t bytes) { return count_fetch(env, counts, bytes); };
  ReadAhead reader(env, group, size, fetch, link);
  for (const std::uint64_t offset : offsets) CO_RETURN_IF_ERROR(co_await reader.read(offset, length));
  co_await group.join();
  co_return counts;
}

}  // namespace

TEST_CASE("a mount reads ahead of several programs that read parts of a file") {
  constexpr std::uint64_t kSize = 256 * kMiB, kRead = 128 * kKiB;
  sim::World world(1);
  for (const std::uint64_t readers : {1u, 4u, 8u}) {
    std::vector<std::uint64_t> offsets;
    for (std::uint64_t at = 0; at < kSize / readers; at += kRead)
      for (std::uint64_t reader = 0; reader < readers; ++reader) offsets.push_back(reader * (kSize / readers) + at);
    const Result<FetchCounts> counts = world.run(world.add_machine(), read_at, kSize, offsets, kRead);
    CAPTURE(readers);
    EXPECT_LE(counts->bytes, kSize * 11 / 10);
    EXPECT_LE(counts->requests, offsets.size() / 6);
  }
}

TEST_CASE("a mount hardly reads ahead of random pages") {
  constexpr std::uint64_t kSize = 32 * kMiB;
  sim::World world(1);
  sim::Dice dice = world.dice("pages");
  std::vector<std::uint64_t> offsets(20'000);
  for (std::uint64_t& offset : offsets) offset = dice.below(kSize / kTablePage) * kTablePage;
  const Result<FetchCounts> counts = world.run(world.add_machine(), read_at, kSize, offsets, kTablePage);
  EXPECT_LE(counts->bytes, offsets.size() * kTablePage * 11 / 10);
}

TEST_CASE("a mount reads a file once while a program syncs it") { MountRig().run(read_beside_writer); }

TEST_CASE("a random page costs a mount one request between commits") {
  MountRig().run(read_plain_pages);
  MountRig().run(read_compressed_pages);
}

TEST_CASE("a mount reads on when the chunks of its version are erased") {
  sim::ClusterPlan plan;
  // With the latter, the records of the chunks are still there.
  for (const Duration grace : {Duration(seconds(10)), Duration(std::chrono::hours(1))}) {
    plan.reclaim_grace = grace;
    MountRig(1, plan).run(outlive_chunks);
  }
}

TEST_CASE("a mount drops only the pages that another one has patched") { MountRig().run(drop_changed_pages); }

TEST_CASE("a sync costs a mount one request and one commit, which has little more than the new bytes") {
  MountRig().run(sync_pages);
}

TEST_CASE("a mount sends only the new bytes of a page that is synced again and again") {
  MountRig().run(sync_log_records);
}

TEST_CASE("a mount sends all of a page that has changed since it has written the same bytes") {
  MountRig().run(write_page_again);
}

TEST_CASE("a small file that is synced again and again is not stored as a whole each time") {
  MountRig().run(sync_small_file);
}

TEST_CASE("a small file can be synced again and again while there is no room for chunks") {
  sim::ClusterPlan plan;
  plan.capacity = 16 * kMiB;
  MountRig(1, plan).run(sync_without_chunks);
}

TEST_CASE("a file that is edited all the time can be copied, and kept as a version") {
  MountRig().run(copy_beside_writer);
}

TEST_CASE("a file that a mount syncs all the time can be moved to another partition") {
  MountRig().run(move_beside_writer);
}

TEST_CASE("a write log is compacted when reads have paid for that") { MountRig().run(read_around_log); }

TEST_CASE("a mount drops a page that is written while it is read") { MountRig().run(write_during_read); }

TEST_CASE("a mount drops a page that another thread may have read behind a write") {
  MountRig().run(write_after_reads);
}

TEST_CASE("the chunk cache of a mount returns ranges, and scans do not evict its nodes") {
  ChunkCache cache({.content_bytes = 4 * kKiB});
  const ChunkId chunk = sha256(as_bytes("chunk")), other = sha256(as_bytes("other"));
  cache.add_node(chunk, ByteVector(100));
  cache.add_content(chunk, 12, Buffer::copy_of(as_bytes("cd")));
  cache.add_content(chunk, 10, Buffer::copy_of(as_bytes("abcdef")));
  cache.add_content(chunk, 11, Buffer::copy_of(as_bytes("b")));
  EXPECT_EQ(as_text(cache.content(chunk, 13, 3).value().view()), "def");
  EXPECT(!cache.content(chunk, 9, 2));
  EXPECT(!cache.content(chunk, 13, 4));
  EXPECT(!cache.content(other, 10, 1));
  cache.add_content(other, 0, Buffer::copy_of(ByteVector(3800)));
  EXPECT(!cache.content(chunk, 10, 1));
  EXPECT(cache.node(chunk) != nullptr);
  cache.add_content(other, 4000, Buffer::copy_of(ByteVector(3800)));
  EXPECT(!cache.content(other, 0, 1));
}

}  // namespace vnetfs::node
