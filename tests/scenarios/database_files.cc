// A database in a mount overwrites and appends pages, and syncs them, so that edit records are folded and write logs
// compacted all the time. Meanwhile others read the file, copy it and take snapshots of it, and nodes fail. No page is
// ever older than its last sync, copies and snapshots never change, and in the end nothing is left over.
// The database also appends to a log, which begins as a small file, by writing its last page again and again.
// A second reader mounts again and again with a disk cache, whose disk is damaged, fills up, hangs and loses power.
#include "base/join_or_cancel.h"
#include "node/client/transfer/disk_cache.h"
#include "tests/scenarios/access_keys.h"
#include "tests/scenarios/deep_check.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/silent_client.h"
#include "tests/scenarios/simulated_mount.h"
#include "tests/sim/drive.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kDatabasePage = 2 * kKiB, kDatabasePagesMin = 512, kDatabasePagesMax = 1024;
constexpr Duration kDatabaseTimeout = seconds(30);
const std::string kDatabasePath = "/db/table", kDatabaseLogPath = "/db/log";

ByteVector page_of(std::size_t page, std::uint64_t transaction) {
  ByteVector bytes;
  Encoder encoder(bytes);
  for (std::uint64_t word = transaction; bytes.size() < kDatabasePage; word = word * 0x9e3779b97f4a7c15 + page + 1)
    encoder(word);
  return bytes;
}

// Whole pages of a log, from the one with offset `from` on. They have zeros behind its end.
ByteVector log_pages(std::size_t from, std::size_t end) {
  ByteVector bytes;
  for (std::size_t at = from - from % kDatabasePage; at < end || at % kDatabasePage != 0; ++at)
    bytes.push_back(static_cast<std::uint8_t>(at < end ? 1 + at % 251 : 0));
  return bytes;
}

// Lives outside the world.
struct Database {
  // For each page, the last transaction that has written it.
  using State = std::vector<std::uint64_t>;

  // `before`: what was synced when the read began.
  void check(const std::string& what, ByteView content, const State& before) {
    const std::size_t pages = content.size() / kDatabasePage;
    if (content.size() % kDatabasePage != 0 || pages < before.size() || pages > written.size())
      return world.violation(FailureKind::safety, what + " has " + std::to_string(content.size()) + " bytes");
    for (std::size_t page = 0; page < pages; ++page) {
      const ByteView bytes = content.subspan(page * kDatabasePage, kDatabasePage);
      const auto transaction = load_le<std::uint64_t>(bytes.data());
      const bool recent = (page >= before.size() || transaction >= before[page]) && transaction <= written[page];
      if (!recent || !equal(bytes, page_of(page, transaction)))
        return world.violation(FailureKind::safety, what + " has a wrong page " + std::to_string(page));
    }
    ++reads;
  }
  void check_log(const ByteVector& content, std::size_t synced_before) {
    const auto end = static_cast<std::size_t>(std::ranges::find(content, 0) - content.begin());
    if (end < synced_before || content != log_pages(0, end))
      world.violation(FailureKind::safety, "the log is wrong at or behind byte " + std::to_string(end));
  }
  // Only an outage may make a read fail.
  void check(const std::string& what, const Error& error) {
    if (error.is(Code::damaged) || error.is(Code::internal) || error.is(Code::too_large) || !disturbed)
      world.violation(FailureKind::safety, what + ": " + error.to_string());
  }

  World& world;
  State synced, written;
  std::size_t log_synced = 0;
  std::map<std::string, ByteVector> frozen;  // copies and files in snapshots, by path
  std::uint64_t transactions = 0, reads = 0, cache_hits = 0, cache_failures = 0;
  std::size_t running = 0;
  bool disturbed = false, stopping = false;
};

Task<Result<ByteVector>> fetch_database(FullClient& client, std::string path) {
  node::MemorySink sink;
  const node::FetchOptions options;
  CO_RETURN_IF_ERROR(co_await client.fetcher.fetch(std::move(path), sink, options));
  co_return sink.take();
}

Task<Result<node::AccessKeyText>> create_database(Env& env, ClusterPlan plan, node::AccessKeyText key, Database* db) {
  FullClient client(env, plan, key);
  CO_RETURN_IF_ERROR(co_await client.session.connect(seconds(60)));
  const node::Attributes none;
  CO_RETURN_IF_ERROR(co_await client.names.make_directory("/db", false, none, kDatabaseTimeout));
  ByteVector content;
  for (std::size_t page = 0; page < kDatabasePagesMin; ++page)
    std::ranges::copy(page_of(page, 0), std::back_inserter(content));
  db->synced = db->written = Database::State(kDatabasePagesMin);
  node::MemorySource source(content);
  const node::StoreOptions options;
  CO_RETURN_IF_ERROR(co_await client.storer.store(kDatabasePath, source, options));
  node::MemorySource nothing((ByteView()));
  CO_RETURN_IF_ERROR(co_await client.storer.store(kDatabaseLogPath, nothing, options));
  auto limited = co_await make_key(client, "r:/db");
  co_await client.session.stop();
  co_return limited;
}

Task<Result<SimulatedMount::Descriptor>> open_database(SimulatedMount& mount, std::string name) {
  CO_RETURN_IF_ERROR(co_await mount.start());
  CO_ASSIGN_OR_RETURN(const node::Mount::Entry entry, co_await mount.names().look_up(mount.names().root(), name));
  co_return co_await mount.open(*entry.inode);
}

Task<Status> write_pages(Env& env, SimulatedMount& mount, SimulatedMount::File& file, Database& db, std::size_t page,
                         ByteVector bytes) {
  while (true) {
    const Status written = co_await mount.write(file, {.offset = page * kDatabasePage}, bytes);
    if (written.ok()) co_return written;
    db.check("a write", written.error());
    CO_RETURN_IF_ERROR(co_await sleep_up_to(env, 400));
  }
}

Task<Status> sync_database(Env& env, SimulatedMount& mount, SimulatedMount::File& file, Database& db) {
  while (true) {
    const Status synced = co_await mount.files().sync(file);
    if (synced.ok()) co_return synced;
    db.check("a sync", synced.error());
    CO_RETURN_IF_ERROR(co_await sleep_up_to(env, 400));
  }
}

// Most are small. Some are checkpoints, which fill several edit records or exceed what these take.
Task<Status> run_transaction(Env& env, SimulatedMount& mount, SimulatedMount::File& file, Database& db) {
  const std::uint64_t number = ++db.transactions;
  const std::size_t pages = 1 + env.random().below(env.random().chance(0.05) ? 400 : 6);
  for (std::size_t i = 0; i < pages; ++i) {
    const bool appends = db.written.size() < kDatabasePagesMax && env.random().chance(0.05);
    if (appends) db.written.push_back(0);
    const std::size_t page = appends ? db.written.size() - 1 : env.random().below(db.written.size());
    db.written[page] = number;
    CO_RETURN_IF_ERROR(co_await write_pages(env, mount, file, db, page, page_of(page, number)));
  }
  CO_RETURN_IF_ERROR(co_await sync_database(env, mount, file, db));
  db.synced = db.written;
  co_return co_await sleep_up_to(env, 120);
}

Task<Status> append_to_log(Env& env, SimulatedMount& mount, SimulatedMount::File& file, Database& db) {
  const std::size_t from = db.log_synced, end = from + env.random().below(env.random().chance(0.02) ? 20'000 : 300);
  CO_RETURN_IF_ERROR(co_await write_pages(env, mount, file, db, from / kDatabasePage, log_pages(from, end + 1)));
  CO_RETURN_IF_ERROR(co_await sync_database(env, mount, file, db));
  db.log_synced = end + 1;
  co_return co_await sleep_up_to(env, 200);
}

Task<Status> read_through_mount(Env& env, SimulatedMount& mount, SimulatedMount::File& file, Database& db) {
  const Database::State before = db.synced;
  const Result<ByteVector> content = co_await mount.read(file);
  if (content.ok()) db.check("the file in a mount", *content, before);
  if (!content.ok()) db.check("a read in a mount", content.error());
  co_return co_await sleep_up_to(env, 1500);
}

using DatabaseStep = Task<Status> (*)(Env&, SimulatedMount&, SimulatedMount::File&, Database&);

Task<void> use_database(Env& env, ClusterPlan plan, node::AccessKeyText key, Database* db, std::string name,
                        DatabaseStep step) {
  ++db->running;
  node::MountOptions options;
  options.path = "/db";
  SimulatedMount mount(env, plan, key, std::move(options));
  {
    const auto file = co_await open_database(mount, std::move(name));
    if (!file.ok()) db->check("opening the file", file.error());
    for (Status alive; file.ok() && alive.ok() && !db->stopping;) alive = co_await step(env, mount, **file, *db);
  }
  co_await mount.stop();
  --db->running;
}

// Each mount begins with nothing in its memory, so it reads from the disk cache.
Task<Status> read_in_new_mount(Env& env, ClusterPlan plan, node::AccessKeyText key, Database& db,
                               node::DiskCache& cache) {
  node::MountOptions options;
  options.path = "/db";
  options.files.disk_cache = &cache;
  SimulatedMount mount(env, plan, key, std::move(options));
  {
    const auto file = co_await open_database(mount, "table");
    if (!file.ok()) db.check("opening the file", file.error());
    if (file.ok()) (void)(co_await read_through_mount(env, mount, **file, db)).ok();
  }
  co_await mount.stop();
  co_return co_await sleep_up_to(env, 100);
}

Task<void> read_with_caches(Env& env, ClusterPlan plan, std::vector<node::AccessKeyText> keys, Database* db) {
  (void)(co_await env.disk().make_directories("/cache")).ok();
  for (Status alive; alive.ok() && !db->stopping;) {
    const node::AccessKeyText& key = keys[env.random().below(keys.size())];
    node::DiskCache cache(env, "/cache", (2 + env.random().below(6)) * kMiB, key);
    alive = co_await cache.start();
    if (alive.is(Code::in_use)) db->world.violation(FailureKind::liveness, "the disk cache is still locked");
    for (int mounts = 0; alive.ok() && mounts < 2; ++mounts)
      alive = co_await read_in_new_mount(env, plan, key, *db, cache);
    co_await cache.stop();
    db->cache_hits += cache.counts().hits;
    db->cache_failures += cache.counts().failures;
  }
}

void harm_cache(Machine& machine, Dice& dice) {
  Drive& drive = machine.drive();
  drive.release();
  drive.set_capacity(dice.one_in(4) ? dice.below(3 * kMiB) : DriveOptions().capacity);
  drive.options().read_errors = drive.options().write_errors = dice.one_in(6) ? 0.2 : 0;
  const auto listed = drive.files().list("/cache");
  if (!listed.ok() || listed->empty()) return;
  auto any_file = [&] { return "/cache/" + (*listed)[dice.below(listed->size())].name; };
  const std::string file = any_file(), other = any_file();
  const std::uint64_t harm = dice.below(8);
  if (harm <= 1) drive.flip_bits(1 + dice.below(20));
  if (harm == 2) (void)drive.files().remove(file).ok();
  if (harm == 3 && file != other) (void)drive.files().rename(file, other).ok();
  if (harm == 4) {
    Content& content = (*drive.files().find(file))->content;
    content.truncate(dice.below(content.size() + 1));
  }
  if (harm == 5) drive.hang();
  if (harm == 6 && machine.running()) {
    machine.power_cut();
    machine.start();
  }
}

// Returns the path of the copy.
Task<Result<std::string>> freeze_database(Env& env, FullClient& client, bool snapshot) {
  const std::string name = "n" + std::to_string(env.random().next());
  if (!snapshot) {
    CO_RETURN_IF_ERROR(co_await client.names.copy(kDatabasePath, "/" + name, kDatabaseTimeout));
    co_return "/" + name;
  }
  CO_RETURN_IF_ERROR(co_await client.names.create_snapshot("/db", name, kDatabaseTimeout));
  co_return "/db/.snapshots/" + name + "/table";
}

Task<void> back_up_database(Env& env, ClusterPlan plan, node::AccessKeyText key, Database* db, bool snapshots) {
  ++db->running;
  FullClient client(env, plan, key);
  for (Status alive = co_await client.session.connect(seconds(60)); alive.ok() && !db->stopping;) {
    const Database::State before = db->synced;
    const bool freezes = env.random().chance(0.5), snapshot = snapshots && env.random().chance(0.5);
    Result<std::string> path = kDatabasePath;
    if (freezes) path = co_await freeze_database(env, client, snapshot);
    // A copy needs a moment without a commit.
    if (!path.ok() && !path.is(Code::busy)) db->check("a copy", path.error());
    if (path.ok()) {
      auto content = co_await fetch_database(client, *path);
      if (content.ok()) db->check(*path, *content, before);
      if (content.ok() && freezes) db->frozen[*path] = std::move(*content);
      // The chunks of a replaced version are kept for a limited time.
      if (!content.ok() && (freezes || !content.is(Code::not_found))) db->check(*path, content.error());
    }
    const std::size_t logged = db->log_synced;
    const auto log = co_await fetch_database(client, kDatabaseLogPath);
    if (log.ok()) db->check_log(*log, logged);
    if (!log.ok() && !log.is(Code::not_found)) db->check("the log", log.error());
    alive = co_await sleep_up_to(env, 4000);
  }
  co_await client.session.stop();
  --db->running;
}

Task<Status> audit_database(Env& env, ClusterPlan plan, node::AccessKeyText key, Database* db) {
  FullClient client(env, plan, key);
  CO_RETURN_IF_ERROR(co_await client.session.connect(seconds(60)));
  CO_ASSIGN_OR_RETURN(const ByteVector last, co_await fetch_database(client, kDatabasePath));
  db->check("the file in the end", last, db->synced);
  CO_ASSIGN_OR_RETURN(const ByteVector log, co_await fetch_database(client, kDatabaseLogPath));
  db->check_log(log, db->log_synced);
  for (const auto& copy : db->frozen) {
    CO_ASSIGN_OR_RETURN(const ByteVector content, co_await fetch_database(client, copy.first));
    if (content != copy.second) db->world.violation(FailureKind::safety, copy.first + " has changed");
  }
  co_await client.session.stop();
  co_return Status();
}

void database_files(Run& run) {
  WorldOptions options;
  options.buggify_sites = 0.15;
  World& world = run.make_world(options);
  Database db{world};
  KilledAtEnd killed(world);
  ClusterPlan plan;
  plan.partitions = 4;
  plan.reclaim_grace = seconds(20);
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(5));
  const auto limited = world.run(world.add_machine("creator"), create_database, plan, key, &db);
  if (!run.expect(limited.ok(), FailureKind::liveness, limited.ok() ? "" : limited.error().to_string())) return;
  Dice dice = world.dice("database");
  const node::AccessKeyText reader = dice.one_in(2) ? *limited : key;
  world.add_machine("database").start(program(use_database, plan, key, &db, "table", &run_transaction));
  world.add_machine("log").start(program(use_database, plan, key, &db, "log", &append_to_log));
  world.add_machine("reader").start(program(use_database, plan, reader, &db, "table", &read_through_mount));
  world.add_machine("backup").start(program(back_up_database, plan, key, &db, dice.one_in(2)));
  Machine& cached = world.add_machine("cached");
  cached.start(program(read_with_caches, plan, std::vector{key, *limited}, &db));
  world.run_for(seconds(10));
  FaultInjectorOptions faults;
  faults.machines = {"m1", "m2", "m3"};
  faults.pause_max = seconds(8);
  faults.disk_full = 0;
  db.disturbed = true;
  run.inject_faults(faults);
  for (int round = 0; round < 16; ++round) {
    harm_cache(cached, dice);
    world.run_for(milliseconds(2500));
  }
  cached.drive().release();
  run.stop_faults();
  world.run_for(seconds(15));
  db.stopping = true;
  world.run_until([&] { return db.running == 0 && !cached.running(); }, seconds(300));
  if (!run.expect(db.running == 0 && !cached.running(), FailureKind::liveness, "a client does not end")) return;
  run.measure("transactions", db.transactions);
  run.measure("bytes logged", db.log_synced);
  run.measure("reads", db.reads);
  run.measure("cache hits", db.cache_hits);
  run.measure("cache failures", db.cache_failures);
  run.measure("copies", db.frozen.size());
  run.expect(db.transactions >= 50 && db.reads >= 5, FailureKind::liveness, "the database has made no progress");
  cut_power_and_restart(world, plan);
  world.run_for(seconds(90));
  const Status audited = world.run(world.add_machine("auditor"), audit_database, plan, key, &db);
  if (!run.expect(audited.ok(), FailureKind::safety, audited.ok() ? "" : audited.error().to_string())) return;
  const auto report = world.run(world.add_machine("checker"), deep_check, plan, key);
  if (!run.expect(report.ok(), FailureKind::liveness, report.ok() ? "" : report.error().to_string())) return;
  run.expect(report->sound(), FailureKind::safety, report->findings.empty() ? "" : report->findings.front());
}

const Registration database_files_registration("database-files", "synced pages survive folding, compaction and faults",
                                               database_files);

}  // namespace

}  // namespace vnetfs::sim
