// Random stores, renames and removals of the same bytes, with an aggressive garbage collector, slow and restarting
// holders, and erasures that arrive late or twice. VORTEX_STRESS_SEEDS=N tries N seeds.
#include <algorithm>
#include <cstdlib>

#include "tests/unit/node/file_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

constexpr std::size_t kClients = 4, kOperations = 14, kNames = 3, kContents = 4, kHolders = 4;
// Everything seems inactive for this time; less than the time after which all nodes are assumed to know a change.
constexpr Duration kShortTimeout = std::chrono::hours(20);

std::uint64_t stress_seeds() {
  const char* wanted = std::getenv("VORTEX_STRESS_SEEDS");
  return wanted ? std::strtoull(wanted, nullptr, 10) : 200;
}

struct Drop {
  NodeId node;
  ChunkId chunk;
  CopyNumber up_to;
};

struct UploadStress {
  explicit UploadStress(FileRig& r)
      : rig(r),
        env(r.machine.env()),
        garbage_collector(
            env, r.records, r.chunk_records, r.reader, r.placement,
            [this](NodeId node, ChunkId chunk, CopyNumber up_to) { return drop(this, node, chunk, up_to); }) {
    for (std::size_t i = 0; i < kContents; ++i) contents.push_back(random_bytes(3000 + 5000 * i, i));
  }
  static Task<Status> drop(UploadStress* stress, NodeId node, ChunkId chunk, CopyNumber up_to);

  FileRig& rig;
  Env& env;
  GarbageCollector garbage_collector;
  std::vector<ByteVector> contents;          // stored by all clients
  std::map<std::string, std::size_t> files;  // acknowledged files and the index of their content
  std::vector<Drop> late;                    // never delivered, or delivered and sent once more
  std::size_t busy = kClients;
  std::uint64_t stored = 0, lost_races = 0;
};

Task<Status> UploadStress::drop(UploadStress* stress, NodeId node, ChunkId chunk, CopyNumber up_to) {
  Drop sent;
  sent.node = node;
  sent.chunk = chunk;
  sent.up_to = up_to;
  const bool lost = stress->env.random().chance(0.3);
  stress->late.push_back(sent);
  if (lost) co_return Code::timed_out;
  co_return co_await stress->rig.holders.erase(node, chunk, up_to);
}

Task<void> pause(Env& env, std::uint64_t most_ms) {
  const Duration time = milliseconds(static_cast<std::int64_t>(env.random().below(most_ms + 1)));
  (void)(co_await sleep_for(env, time)).ok();
}

Task<void> store(UploadStress* stress, std::string path) {
  const std::size_t which = stress->env.random().below(kContents);
  MemorySource source(stress->contents[which]);
  Storer storer(stress->env, stress->rig.files, stress->rig.holders);
  StoreOptions options;
  auto stored = co_await storer.store(path, source, options);
  if (stored.ok()) stress->files[path] = which;
  ++(stored.ok() ? stress->stored : stress->lost_races);
}

Task<void> read(UploadStress* stress, std::string path) {
  MemorySink sink;
  FetchOptions options;
  Fetcher fetcher(stress->env, stress->rig.files, stress->rig.holders);
  auto fetched = co_await fetcher.fetch(path, sink, options);
  auto known = stress->files.find(path);
  CAPTURE(path);
  if (known == stress->files.end()) {
    EXPECT(fetched.is(Code::not_found));
  } else if (fetched.ok()) {
    EXPECT(sink.take() == stress->contents[known->second]);
  } else {
    EXPECT_EQ(fetched.error().to_string(), "");
  }
}

Task<void> move(UploadStress* stress, std::string from, std::string to) {
  RenameOptions options;
  Change change;
  Status moved = co_await stress->rig.names.rename(stress->rig.root, from, to, options, change);
  EXPECT_EQ(moved.ok(), stress->files.contains(from));
  if (!moved.ok() || from == to) co_return;
  stress->files[to] = stress->files[from];
  stress->files.erase(from);
}

Task<void> remove(UploadStress* stress, std::string path) {
  Change change;
  Status removed = co_await stress->rig.names.unlink(stress->rig.root, path, change);
  EXPECT_EQ(removed.ok(), stress->files.erase(path) == 1);
}

// Names belong to one client; the contents are shared by all.
Task<void> run_client(UploadStress* stress, std::size_t number) {
  Random& random = stress->env.random();
  auto any_name = [number, &random] {
    return "/" + std::to_string(number) + "-" + std::to_string(random.below(kNames));
  };
  for (std::size_t operation = 0; operation < kOperations; ++operation) {
    co_await pause(stress->env, 40);
    const std::string path = any_name(), other = any_name();
    const std::uint64_t choice = random.below(10);
    if (choice < 5) {
      co_await store(stress, path);
    } else if (choice < 7) {
      co_await remove(stress, path);
    } else if (choice < 8) {
      co_await move(stress, path, other);
    }
    co_await read(stress, path);
  }
  --stress->busy;
}

Task<void> disturb(UploadStress* stress) {
  Random& random = stress->env.random();
  while (stress->busy > 0) {
    co_await pause(stress->env, 30);
    const std::size_t number = 1 + random.below(kHolders);
    const std::uint64_t choice = random.below(4);
    if (choice == 0) stress->rig.holders.restart(number);
    if (choice == 1) stress->rig.holders.node(number).delay = milliseconds(static_cast<std::int64_t>(random.below(30)));
    if (choice < 2 || stress->late.empty()) continue;
    const Drop drop = stress->late[random.below(stress->late.size())];
    (void)(co_await stress->rig.holders.erase(drop.node, drop.chunk, drop.up_to)).ok();
  }
}

Task<void> clean(UploadStress* stress) {
  FileRig& rig = stress->rig;
  while (stress->busy > 0) {
    co_await pause(stress->env, 30);
    const Duration later = stress->env.random().chance(0.5) ? kShortTimeout : Duration(0);
    for (const auto& [partition, version] : rig.led.held()) rig.ages[partition].record(stress->env.now(), version);
    for (dht::PartitionNumber partition : rig.led.led()) {
      PartitionScanOptions terms;
      terms.now = stress->env.now() + later;
      terms.history = &rig.ages[partition];
      ScanCursor& cursor = rig.looked[partition];
      auto found = co_await scan_partition(stress->env, rig.led, partition, rig.placement, terms, cursor);
      if (found.ok()) (void)(co_await stress->garbage_collector.collect(std::move(found->garbage))).ok();
    }
  }
}

Task<Status> rage(Env& env, UploadStress* stress) {
  TaskGroup group(env.loop());
  for (std::size_t number = 0; number < kClients; ++number) group.spawn(run_client(stress, number));
  group.spawn(disturb(stress));
  group.spawn(clean(stress));
  co_await group.join();
  co_await stress->garbage_collector.stop();
  co_return Status();
}

// All nodes lose power: only durable data is left.
void look_at_what_is_left(UploadStress& stress) {
  FileRig& rig = stress.rig;
  for (std::size_t number = 1; number <= kHolders; ++number) rig.holders.node(number).delay = Duration(0);
  rig.run_background_jobs();
  rig.collect_garbage();
  for (const Drop& drop : stress.late)
    REQUIRE(rig.run([&](Env&) { return rig.holders.erase(drop.node, drop.chunk, drop.up_to); }).ok());
  for (std::size_t number = 1; number <= kHolders; ++number) rig.holders.restart(number);
  std::set<ChunkId> used;
  for (const auto& [path, which] : stress.files) {
    CAPTURE(path);
    auto fetched = rig.fetch(path);
    EXPECT(fetched.ok());
    if (fetched.ok()) EXPECT(*fetched == stress.contents[which]);
    used.merge(rig.chunks_of(path));
  }
  for (const ChunkId& chunk : used) EXPECT_GE(rig.holders.copies_of(chunk), 2);
  ConsistencyReport report = rig.deep_check();
  EXPECT_EQ(report.defects, 0);
  EXPECT_EQ(report.pending_cleanups, 0);
  EXPECT_EQ(report.chunks, used.size());
}

}  // namespace

TEST_CASE(
    "acknowledged files stay complete under concurrent stores, renames and removals of the same bytes, and no space is "
    "leaked") {
  std::uint64_t stored = 0, lost_races = 0;
  for (std::uint64_t seed = 1; seed <= stress_seeds(); ++seed) {
    CAPTURE(seed);
    FileRig rig(kHolders, FileRig::small_chunks(), seed);
    UploadStress stress(rig);
    REQUIRE(rig.world.run(rig.machine, rage, &stress).ok());
    look_at_what_is_left(stress);
    stored += stress.stored;
    lost_races += stress.lost_races;
  }
  // Both must happen, otherwise the test shows nothing.
  EXPECT_GT(stored, 5 * stress_seeds());
  EXPECT_GT(lost_races, stress_seeds() / 2);
}
