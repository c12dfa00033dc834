// Several clients change the same names concurrently, over records that are slow, busy and return unknown outcomes.
// VORTEX_CONCURRENT_SEEDS=N tries N seeds.
#include <cstdlib>
#include <memory>

#include "tests/checkers/tree_history.h"
#include "tests/sim/dice.h"
#include "tests/unit/node/file_rig.h"
#include "tests/unit/node/register_history.h"
#include "tests/unit/node/tree_rig.h"

using namespace vnetfs;
using namespace vnetfs::node;

namespace {

std::uint64_t seeds() {
  const char* wanted = std::getenv("VORTEX_CONCURRENT_SEEDS");
  return wanted ? std::strtoull(wanted, nullptr, 10) : 12;
}

dht::LocalRecordsOptions troubled() {
  dht::LocalRecordsOptions options;
  options.delay_max = milliseconds(5);
  options.busy = 0.01;
  options.unknown_done = 0.02;
  options.unknown_not_done = 0.02;
  return options;
}

TreeOptions tiny_parts() {
  TreeOptions options;
  options.partitions_near = [](const Id&) { return 16; };
  options.parts.entries_max = 4;
  options.parts.count_one_in = 2;
  return options;
}

// A node's namespace, with its own client of the records.
struct NamespaceClient {
  NamespaceClient(Env& env, dht::LocalPartitions& partitions, dht::LocalRecordsOptions options)
      : records(env, partitions, options), tree(env, records, tiny_parts()), names(tree) {}
  dht::LocalRecords records;
  Tree tree;
  Namespace names;
  Caller root = Caller::root();
};

// Also stores and copies files.
struct FilesClient : NamespaceClient {
  FilesClient(Env& env, dht::LocalPartitions& partitions, dht::LocalRecordsOptions options)
      : NamespaceClient(env, partitions, options),
        chunks(env, records),
        sealer([] { return std::vector<Id>(1); }),
        service(env, names, chunks, no_nodes, sealer) {}
  Task<void> stop() {
    co_await service.stop();
    co_await tree.stop();
  }
  ChunkRecords chunks;
  NoNodes no_nodes;
  ReceiptSealer sealer;
  FileService service;
};

struct ConcurrentTest {
  sim::World* world = nullptr;
  dht::LocalPartitions* partitions = nullptr;
  std::vector<std::vector<RegisterOperation>> histories;
  std::uint64_t done = 0, refused = 0, unknown = 0, values = 0;
};

Change named(Env& env) {
  Change change;
  env.random().fill(change.operation.emplace());
  change.timeout = milliseconds(500);
  return change;
}

// Whether the result guarantees that nothing has happened.
bool had_no_chance(const Status& outcome) { return outcome.is(Code::busy) || outcome.is(Code::timed_out); }

Task<void> use_registers(Env& env, ConcurrentTest* stage, unsigned steps) {
  NamespaceClient gate(env, *stage->partitions, troubled());
  for (unsigned i = 0; i < steps; ++i) {
    std::size_t name = env.random().below(stage->histories.size());
    std::string path = "/r" + std::to_string(name);
    RegisterOperation operation;
    operation.begun = stage->world->now().count();
    std::uint64_t kind = env.random().below(5);
    Status outcome;
    if (kind < 2) {
      operation.kind = kind == 0 ? RegisterOperation::Kind::put : RegisterOperation::Kind::put_absent;
      operation.value = ++stage->values;
      Change change = named(env);
      change.only_if.absent = kind == 1;
      std::string text = std::to_string(operation.value);
      auto put = co_await gate.names.put(gate.root, path, NewContent::of(as_bytes(text)), Attributes(), change);
      if (!put.ok()) outcome = put.error();
    } else if (kind == 2) {
      operation.kind = RegisterOperation::Kind::remove;
      outcome = co_await gate.names.unlink(gate.root, path, named(env));
    } else {
      auto file = co_await gate.names.read_small(gate.root, path, seconds(1));
      if (!file.ok() && !file.is(Code::not_found)) continue;
      if (file.ok()) operation.value = std::strtoull(std::string(as_text(file->bytes)).c_str(), nullptr, 10);
    }
    if (had_no_chance(outcome)) continue;
    operation.ended = stage->world->now().count();
    if (outcome.is(Code::outcome_unknown)) {
      operation.known = false;
      ++stage->unknown;
    } else if (!outcome.ok()) {
      operation.refused = true;
      bool expected = outcome.is(Code::exists) || outcome.is(Code::not_found);
      if (!expected) stage->world->violation(sim::FailureKind::safety, outcome.error().to_string());
      ++stage->refused;
    }
    ++stage->done;
    stage->histories[name].push_back(operation);
  }
  co_await gate.tree.stop();
}

std::string some_path(Env& env, std::uint64_t depth) {
  std::string path;
  for (std::uint64_t i = 1 + env.random().below(depth); i > 0; --i)
    path += "/" + std::string(1, static_cast<char>('a' + env.random().below(4)));
  return path;
}

// Random operations, except that files named t… are only renamed, and never onto an existing name.
Task<void> random_operations(Env& env, ConcurrentTest* stage, unsigned steps, std::size_t tokens) {
  NamespaceClient gate(env, *stage->partitions, troubled());
  Attributes attributes;
  for (unsigned i = 0; i < steps; ++i) {
    Status outcome;
    Change change = named(env);
    std::string path = some_path(env, 3), other = some_path(env, 3);
    switch (env.random().below(9)) {
      case 0: {
        auto made = co_await gate.names.mkdir(gate.root, path, attributes, change);
        if (!made.ok()) outcome = made.error();
        break;
      }
      case 1:
        outcome = co_await gate.names.rmdir(gate.root, path, change);
        break;
      case 2: {
        auto put = co_await gate.names.put(gate.root, path, NewContent::of(as_bytes(path)), attributes, change);
        if (!put.ok()) outcome = put.error();
        break;
      }
      case 3: {
        auto linked = co_await gate.names.link(gate.root, path, other, change);
        if (!linked.ok()) outcome = linked.error();
        break;
      }
      case 4:
        outcome = co_await gate.names.unlink(gate.root, path, change);
        break;
      case 5:
      case 6:
        outcome = co_await gate.names.rename(gate.root, path, other, RenameOptions(), change);
        break;
      default: {
        std::string token = "/t" + std::to_string(env.random().below(tokens));
        RenameOptions options;
        options.no_replace = true;
        std::string from = token, to = token;
        if (env.random().chance(0.7)) from = some_path(env, 2) + token;
        if (env.random().chance(0.7)) to = some_path(env, 2) + token;
        outcome = co_await gate.names.rename(gate.root, from, to, options, change);
      }
    }
    if (outcome.is(Code::damaged) || outcome.is(Code::internal))
      stage->world->violation(sim::FailureKind::safety, outcome.error().to_string());
    if (outcome.is(Code::cancelled)) break;
    ++(outcome.ok() ? stage->done : stage->refused);
  }
  co_await gate.tree.stop();
}

Task<Status> count_tokens(Namespace* names, std::string path, std::map<std::string, int>* found) {
  std::string after;
  Caller root = Caller::root();
  if (path.empty()) path = "/";
  std::string above = path;
  if (above == "/") above.clear();
  while (true) {
    CO_ASSIGN_OR_RETURN(Listing listing, co_await names->list(root, path, after, 3, seconds(5)));
    for (const Listed& listed : listing.entries) {
      if (listed.name[0] == 't') ++(*found)[listed.name];
      if (listed.entry.kind == EntryKind::directory)
        CO_RETURN_IF_ERROR(co_await count_tokens(names, above + "/" + listed.name, found));
    }
    if (!listing.more) co_return Status();
    after = listing.entries.back().name;
  }
}

// The path of a directory that may be anywhere below `above`; empty if it is not found.
Task<Status> find_directory(Namespace* names, std::string above, std::string name, std::string* found) {
  const Caller root = Caller::root();
  std::string after, directory = above;
  if (above.empty()) directory = "/";
  auto listing = co_await names->list(root, std::move(directory), std::move(after), 100, seconds(5));
  if (!listing.ok()) co_return listing.error();
  for (const Listed& listed : listing->entries) {
    const std::string path = above + "/" + listed.name;
    if (listed.name == name) *found = path;
    // It may have been moved meanwhile.
    if (found->empty()) (void)(co_await find_directory(names, path, name, found)).ok();
  }
  co_return Status();
}

template <class T>
Status outcome_of(const Result<T>& result) {
  return result.ok() ? Status() : Status(result.error());
}

Task<Status> execute(FilesClient& client, sim::TreeOperation& operation, Change change) {
  using Kind = sim::TreeOperation::Kind;
  Attributes attributes;
  attributes.mode = static_cast<std::uint32_t>(sim::kNewFileMode);
  RenameOptions options;
  options.no_replace = operation.kind == Kind::rename_absent;
  options.exchange = operation.kind == Kind::exchange;
  switch (operation.kind) {
    case Kind::put_absent:
      change.only_if.absent = true;
      [[fallthrough]];
    case Kind::put: {
      ByteVector text = to_vector(as_bytes(std::to_string(operation.value)));
      co_return outcome_of(
          co_await client.service.store_small(client.root, operation.path, std::move(text), attributes, change));
    }
    case Kind::copy:
      co_return outcome_of(co_await client.service.copy(client.root, operation.path, operation.to, change));
    case Kind::mkdir:
      attributes.mode = static_cast<std::uint32_t>(sim::kNewDirectoryMode);
      co_return outcome_of(co_await client.names.mkdir(client.root, operation.path, attributes, change));
    case Kind::link:
      co_return outcome_of(co_await client.names.link(client.root, operation.path, operation.to, change));
    case Kind::rename:
    case Kind::rename_absent:
    case Kind::exchange:
      co_return co_await client.names.rename(client.root, operation.path, operation.to, options, change);
    case Kind::unlink:
      co_return co_await client.names.unlink(client.root, operation.path, change);
    case Kind::rmdir:
      co_return co_await client.names.rmdir(client.root, operation.path, change);
    case Kind::write: {
      const EditRequest order = sim::order_to_write(operation.value);
      co_return outcome_of(co_await client.service.edit(client.root, operation.path, order, change));
    }
    case Kind::chmod: {
      AttributeChange mode;
      mode.mode = static_cast<std::uint32_t>(operation.value);
      co_return outcome_of(co_await client.names.set(client.root, operation.path, FollowSymlinks::no, mode, change));
    }
    case Kind::read: {
      auto file = co_await client.names.read_small(client.root, operation.path, change.timeout);
      if (file.ok()) operation.value = std::strtoull(std::string(as_text(file->bytes)).c_str(), nullptr, 10);
      co_return outcome_of(file);
    }
    case Kind::stat: {
      auto inode = co_await client.names.stat(client.root, operation.path, FollowSymlinks::no, change.timeout);
      if (inode.ok()) operation.value = inode->attributes.mode;
      if (inode.ok()) operation.links = inode->links;
      co_return outcome_of(inode);
    }
  }
  co_return Code::internal;
}

struct TreeTest {
  sim::World* world = nullptr;
  dht::LocalPartitions* partitions = nullptr;
  std::vector<sim::TreeOperation> history;
  std::uint64_t values = 0;
  std::string latest;  // the last path that a client used
};

Task<void> use_tree(Env& env, TreeTest* test, unsigned steps) {
  FilesClient client(env, *test->partitions, troubled());
  for (unsigned i = 0; i < steps; ++i) {
    sim::TreeOperation operation = sim::draw_operation(env.random(), ++test->values);
    if (i > 0 && env.random().chance(0.4)) operation.path = test->latest;
    test->latest = operation.path;
    operation.begun = test->world->now().count();
    Status outcome = co_await execute(client, operation, named(env));
    operation.ended = test->world->now().count();
    if (had_no_chance(outcome)) continue;
    operation.known = !outcome.is(Code::outcome_unknown);
    if (operation.known && !outcome.ok()) operation.refused = outcome.error().code();
    test->history.push_back(operation);
  }
  co_await client.stop();
}

// Two clients rename one file at the same time, again and again.
Task<void> rename_at_once(Env& env, dht::LocalPartitions* partitions, int client, std::vector<int>* renamed) {
  dht::LocalRecordsOptions slow;
  slow.delay_max = milliseconds(2);
  NamespaceClient names(env, *partitions, slow);
  for (std::size_t round = 0; round < renamed->size(); ++round) {
    (void)(co_await sleep_until(env, Instant(seconds(1) * static_cast<int>(round + 10)))).ok();
    const std::string file = "/f" + std::to_string(round);
    const std::string to = client == 2 ? "/same" : "/d/" + std::to_string(client);
    Status moved = co_await names.names.rename(names.root, file, to, RenameOptions(), named(env));
    if (moved.ok()) ++(*renamed)[round];
  }
  co_await names.tree.stop();
}

dht::LocalRecordsOptions slow_records() {
  dht::LocalRecordsOptions slow;
  slow.delay_max = milliseconds(5);
  return slow;
}

// Moves a directory of its own between two others, all the time.
Task<void> move_constantly(Env& env, dht::LocalPartitions* partitions, std::string own, const bool* over) {
  NamespaceClient client(env, *partitions, slow_records());
  std::string from = own + "/a/moved", to = own + "/b/moved";
  while (!*over) {
    Status moved = co_await client.names.rename(client.root, from, to, RenameOptions(), named(env));
    EXPECT(moved.ok());
    std::swap(from, to);
  }
  co_await client.tree.stop();
}

Task<Result<std::size_t>> move_deep(Env& env, dht::LocalPartitions* partitions, std::string deep, bool* over) {
  NamespaceClient client(env, *partitions, slow_records());
  std::size_t moved = 0;
  std::string from = deep + "/moved", to = "/moved";
  for (int i = 0; i < 20; ++i) {
    Status done = co_await client.names.rename(client.root, from, to, RenameOptions(), named(env));
    if (!done.ok()) continue;
    ++moved;
    std::swap(from, to);
  }
  *over = true;
  co_await client.tree.stop();
  co_return moved;
}

// Moves directories into each other. A move into itself is refused.
Task<void> nest(Env& env, dht::LocalPartitions* partitions, std::size_t directories, std::size_t* moved) {
  NamespaceClient client(env, *partitions, slow_records());
  for (int i = 0; i < 60; ++i) {
    const std::string name = "d" + std::to_string(env.random().below(directories));
    const std::string into = "d" + std::to_string(env.random().below(directories));
    std::string from, to, top;
    (void)(co_await find_directory(&client.names, top, name, &from)).ok();
    (void)(co_await find_directory(&client.names, top, into, &to)).ok();
    if (from.empty() || to.empty()) continue;
    if (env.random().chance(0.3)) to.clear();
    const std::string target = to + "/" + name;
    Status done = co_await client.names.rename(client.root, from, target, RenameOptions(), named(env));
    if (done.ok()) ++*moved;
  }
  co_await client.tree.stop();
}

}  // namespace

TEST_CASE("constant moves of directories elsewhere do not prevent a move") {
  TreeRig rig;
  std::string deep;
  for (int i = 0; i < 10; ++i) REQUIRE(rig.mkdir(deep += "/deep").ok());
  REQUIRE(rig.mkdir(deep + "/moved").ok());
  bool over = false;
  for (int client = 0; client < 8; ++client) {
    const std::string own = "/" + std::to_string(client);
    for (const char* below : {"", "/a", "/b", "/a/moved"}) REQUIRE(rig.mkdir(own + below).ok());
    rig.machine.spawn(move_constantly(rig.machine.env(), &rig.partitions, own, &over));
  }
  auto moved = rig.world.run(rig.machine, move_deep, &rig.partitions, deep, &over);
  REQUIRE(moved.ok());
  EXPECT_EQ(*moved, 20);
  rig.world.run_for(seconds(5));
}

TEST_CASE("directories that are moved into each other at the same time never end up below themselves") {
  constexpr std::size_t kDirectories = 5;
  std::size_t moved = 0;
  for (std::uint64_t seed = 1; seed <= 5 * seeds(); ++seed) {
    CAPTURE(seed);
    TreeRig rig(TreeOptions(), seed);
    for (std::size_t i = 0; i < kDirectories; ++i) REQUIRE(rig.mkdir("/d" + std::to_string(i)).ok());
    for (int client = 0; client < 4; ++client)
      rig.machine.spawn(nest(rig.machine.env(), &rig.partitions, kDirectories, &moved));
    rig.world.run_for(seconds(300));
    // What is below itself cannot be reached from the root.
    for (std::size_t i = 0; i < kDirectories; ++i) {
      std::string found;
      REQUIRE(rig.run([&](Env&) { return find_directory(&rig.names, "", "d" + std::to_string(i), &found); }).ok());
      EXPECT(!found.empty());
    }
  }
  EXPECT_GT(moved, 50 * seeds());
}

TEST_CASE("of concurrent renames of one file exactly one succeeds") {
  TreeRig rig;
  REQUIRE(rig.mkdir("/d").ok());
  std::vector<int> renamed(300);
  for (std::size_t i = 0; i < renamed.size(); ++i) REQUIRE(rig.put("/f" + std::to_string(i), "x").ok());
  for (int client = 0; client < 4; ++client)
    rig.machine.spawn(rename_at_once(rig.machine.env(), &rig.partitions, std::min(client, 2), &renamed));
  rig.world.run_for(seconds(400));
  EXPECT_EQ(std::ranges::count(renamed, 1), 300);
}

TEST_CASE("histories of all operations on names are linearizable, also through directories that are renamed") {
  std::uint64_t operations = 0, undecided = 0;
  for (std::uint64_t seed = 1; seed <= 10 * seeds(); ++seed) {
    CAPTURE(seed);
    TreeRig rig(tiny_parts(), seed);
    TreeTest test;
    test.world = &rig.world;
    test.partitions = &rig.partitions;
    for (int client = 0; client < 4; ++client) rig.machine.spawn(use_tree(rig.machine.env(), &test, 25));
    rig.world.run_for(seconds(120));
    operations += test.history.size();
    const sim::TreeVerdict verdict = sim::check_tree_history(test.history);
    undecided += verdict.decided ? 0 : 1;
    CAPTURE(verdict.text);
    REQUIRE((verdict.holds || !verdict.decided));
  }
  EXPECT_GT(operations, 10 * seeds() * 90);
  EXPECT_LE(undecided, seeds() / 4);
}

TEST_CASE("concurrent changes of the same names are linearizable") {
  std::uint64_t unknown = 0;
  for (std::uint64_t seed = 1; seed <= seeds(); ++seed) {
    CAPTURE(seed);
    TreeRig rig(tiny_parts(), seed);
    ConcurrentTest stage;
    stage.world = &rig.world;
    stage.partitions = &rig.partitions;
    stage.histories.resize(4);
    for (int client = 0; client < 5; ++client) rig.machine.spawn(use_registers(rig.machine.env(), &stage, 30));
    rig.world.run_for(seconds(120));
    EXPECT(rig.world.violations().empty());
    for (auto& history : stage.histories) {
      if (history.size() > 64) history.resize(64);
      EXPECT(RegisterHistory(history).linearizable());
    }
    unknown += stage.unknown;
  }
  CAPTURE(unknown);
}

TEST_CASE("a history that is not linearizable is detected") {
  using Kind = RegisterOperation::Kind;
  std::vector<RegisterOperation> history;
  auto add = [&history](Kind kind, std::uint64_t value, std::int64_t begun, std::int64_t ended) {
    RegisterOperation operation;
    operation.kind = kind;
    operation.value = value;
    operation.begun = begun;
    operation.ended = ended;
    history.push_back(operation);
  };
  add(Kind::put, 1, 0, 10);
  add(Kind::put, 2, 20, 30);
  add(Kind::read, 2, 40, 50);
  EXPECT(RegisterHistory(history).linearizable());
  add(Kind::read, 1, 60, 70);
  EXPECT(!RegisterHistory(history).linearizable());
}

TEST_CASE("after any concurrent changes every entry exists once and all counts are correct") {
  for (std::uint64_t seed = 1; seed <= seeds(); ++seed) {
    CAPTURE(seed);
    TreeRig rig(tiny_parts(), seed);
    const std::size_t tokens = 12;
    for (std::size_t i = 0; i < tokens; ++i) REQUIRE(rig.put("/t" + std::to_string(i), std::to_string(i)).ok());
    ConcurrentTest stage;
    stage.world = &rig.world;
    stage.partitions = &rig.partitions;
    for (int client = 0; client < 6; ++client)
      rig.machine.spawn(random_operations(rig.machine.env(), &stage, 150, tokens));
    rig.world.run_for(seconds(600));
    EXPECT(rig.world.violations().empty());
    EXPECT_GT(stage.done, 30);
    std::map<std::string, int> found;
    REQUIRE(rig.run([&](Env&) { return count_tokens(&rig.names, "", &found); }).ok());
    EXPECT_EQ(found.size(), tokens);
    for (const auto& [token, times] : found) {
      CAPTURE(token);
      EXPECT_EQ(times, 1);
    }
    NoNodes none;
    ConsistencyCheck checker(rig.machine.env(), none);
    AllRecords all(rig.partitions);
    auto report = rig.run([&](Env&) { return checker.run(all); });
    REQUIRE(report.ok());
    std::string text;
    for (const std::string& finding : report->findings) text += finding + "\n";
    EXPECT_EQ(text, "");
    EXPECT_GT(report->directories, 1);
  }
}
