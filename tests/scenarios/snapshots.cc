// Clients move files between directories and write pairs of files in order, while snapshots of the whole tree are taken
// and nodes fail. Every snapshot must show one moment, and stay readable when everything has been changed and removed.
// After the last one was deleted, all space returns.
#include <algorithm>
#include <map>
#include <set>

#include "base/endian.h"
#include "tests/scenarios/deep_check.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/dice.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kTokens = 8, kSnapshotsOpen = 3;
constexpr Duration kFileTimeout = seconds(8), kSnapshotTimeout = seconds(20);
// A node that dies while it takes a snapshot delays the next one by 20 s (docs/design/snapshots.md), on a clock that
// may be slow.
constexpr Duration kSnapshotsResumeWithin = seconds(75);
const std::vector<std::string> kPlaces = {"/a", "/b", "/a/below", "/c"};

// Most files are in chunks of 64 KiB; the number in front determines the whole content.
ByteVector token_content(std::uint64_t token, std::uint64_t generation) {
  Dice dice(token * 1000 + generation);
  ByteVector content(dice.one_in(3) ? 500 : 150'000);
  dice.fill(content);
  store_le(content.data(), token);
  store_le(content.data() + 8, generation);
  return content;
}

struct TakenSnapshot {
  std::string name;
  std::uint64_t written_before = 0, begun_after = 0;  // numbers of the pair
};

// Lives outside the world.
struct Album {
  ClusterPlan plan;
  node::AccessKeyText key;
  std::uint64_t begun = 0, written = 0;  // by the client that writes the pair
  std::uint64_t moved = 0, replaced = 0, taken = 0, failed = 0, checked = 0;
  std::vector<TakenSnapshot> open;
  std::uint64_t next_name = 0;
  bool ready = false, done = false;
  std::string trouble;
};

Task<Status> write_file(FullClient& client, std::string path, ByteVector content) {
  node::MemorySource source(content);
  node::StoreOptions options;
  options.change = client.names.change(kFileTimeout);
  options.record_timeout = kFileTimeout;
  auto stored = co_await client.storer.store(std::move(path), source, options);
  if (!stored.ok()) co_return stored.error();
  co_return Status();
}

Task<Result<ByteVector>> read_file_at(FullClient& client, std::string path) {
  node::MemorySink sink;
  node::FetchOptions options;
  options.record_timeout = kFileTimeout;
  auto fetched = co_await client.fetcher.fetch(std::move(path), sink, options);
  if (!fetched.ok()) co_return fetched.error();
  co_return sink.take();
}

ByteVector pair_content(std::uint64_t number) {
  ByteVector content(sizeof(number));
  store_le(content.data(), number);
  return content;
}

Task<Status> found_album(FullClient& client) {
  CO_RETURN_IF_ERROR(co_await client.session.connect(seconds(30)));
  for (const std::string& place : kPlaces) {
    auto made = co_await client.names.make_directory(place, true, node::Attributes(), kFileTimeout);
    if (!made.ok()) co_return made.error();
  }
  node::AttributeChange change;
  node::FilePolicy& policy = change.policy.emplace();
  policy.inline_max = 1 * kKiB;
  policy.chunks.cut = chunker::CutPolicy::fixed(64 * kKiB);
  for (const std::string& place : kPlaces) {
    auto set = co_await client.names.set(place, true, change, kFileTimeout);
    if (!set.ok()) co_return set.error();
  }
  for (std::uint64_t token = 0; token < kTokens; ++token) {
    const std::string path = kPlaces[token % kPlaces.size()] + "/t" + std::to_string(token);
    CO_RETURN_IF_ERROR(co_await write_file(client, path, token_content(token, 0)));
  }
  CO_RETURN_IF_ERROR(co_await write_file(client, "/a/first", pair_content(0)));
  CO_RETURN_IF_ERROR(co_await write_file(client, "/c/second", pair_content(0)));
  co_return Status();
}

Task<void> founder_of_album(Env& env, Album* album) {
  if (album->ready) co_return;
  FullClient client(env, album->plan, album->key);
  Status status = co_await found_album(client);
  if (!status.ok() && !status.is(Code::cancelled)) album->trouble = "creating the files: " + status.error().to_string();
  co_await client.session.stop();
  album->ready = true;
}

// Moves a token to another directory, or replaces its content where it is.
Task<void> move_tokens(Env& env, Album* album) {
  FullClient client(env, album->plan, album->key);
  Status status = co_await client.session.connect(seconds(30));
  std::uint64_t generation = env.random().next() % 1'000'000;
  while (!status.is(Code::cancelled)) {
    const std::uint64_t token = env.random().below(kTokens);
    const std::string name = "/t" + std::to_string(token);
    const std::string from = kPlaces[env.random().below(kPlaces.size())] + name;
    const std::string to = kPlaces[env.random().below(kPlaces.size())] + name;
    if (env.random().chance(0.7)) {
      status = co_await client.names.rename(from, to, true, kFileTimeout);
      album->moved += status.ok() ? 1 : 0;
    } else {
      // Only an existing file: its version must still be the same.
      auto inode = co_await client.names.stat(from, false, kFileTimeout);
      status = inode.ok() ? Status() : Status(inode.error());
      if (inode.ok()) {
        const ByteVector content = token_content(token, ++generation);
        node::MemorySource source(content);
        node::StoreOptions options;
        options.change = client.names.change(kFileTimeout);
        options.change.only_if.version = inode->version;
        options.record_timeout = kFileTimeout;
        auto stored = co_await client.storer.store(from, source, options);
        album->replaced += stored.ok() ? 1 : 0;
        if (!stored.ok()) status = stored.error();
      }
    }
    if (!status.is(Code::cancelled)) status = co_await sleep_for(env, milliseconds(env.random().below(150)));
  }
  co_await client.session.stop();
}

// Writes each number to one file, then to the other. After a failure it repeats the same number.
Task<void> write_pair(Env& env, Album* album) {
  FullClient client(env, album->plan, album->key);
  Status status = co_await client.session.connect(seconds(30));
  while (!status.is(Code::cancelled)) {
    const std::uint64_t number = album->begun = album->written + 1;
    status = co_await write_file(client, "/a/first", pair_content(number));
    if (status.ok()) status = co_await write_file(client, "/c/second", pair_content(number));
    if (status.ok()) album->written = number;
    if (!status.is(Code::cancelled)) status = co_await sleep_for(env, milliseconds(env.random().below(100)));
  }
  co_await client.session.stop();
}

// The first deviation from one moment; empty if there is none.
Task<Result<std::string>> look_at_snapshot(FullClient& client, TakenSnapshot taken) {
  const std::string root = "/.snapshots/" + taken.name;
  std::map<std::string, std::string> places;  // by token
  for (const std::string& place : kPlaces) {
    auto listing = co_await client.names.list(root + place, std::string(), 1000, kFileTimeout);
    if (listing.is(Code::not_found) || listing.is(Code::expired)) co_return place + " is missing";
    if (!listing.ok()) co_return listing.error();
    for (const auto& entry : listing->entries)
      if (entry.name.starts_with('t') && !places.emplace(entry.name, place).second)
        co_return entry.name + " is in " + places[entry.name] + " and in " + place;
  }
  if (places.size() != kTokens)
    co_return std::to_string(places.size()) + " files instead of " + std::to_string(kTokens);
  for (const auto& [name, place] : places) {
    auto content = co_await read_file_at(client, root + place + "/" + name);
    const bool gone = content.is(Code::not_found) || content.is(Code::damaged) || content.is(Code::expired);
    if (gone) co_return name + " cannot be read: " + content.error().to_string();
    if (!content.ok()) co_return content.error();
    const auto token = load_le<std::uint64_t>(content->data()),
               generation = load_le<std::uint64_t>(content->data() + 8);
    if ("t" + std::to_string(token) != name || *content != token_content(token, generation))
      co_return name + " has wrong content";
  }
  CO_ASSIGN_OR_RETURN(ByteVector first, co_await read_file_at(client, root + "/a/first"));
  CO_ASSIGN_OR_RETURN(ByteVector second, co_await read_file_at(client, root + "/c/second"));
  const auto a = load_le<std::uint64_t>(first.data()), b = load_le<std::uint64_t>(second.data());
  if (a < b || a > b + 1 || b < taken.written_before || a > taken.begun_after)
    co_return "the pair has the numbers " + std::to_string(a) + " and " + std::to_string(b);
  co_return std::string();
}

Task<Status> check_snapshots(FullClient& client, World* world, Album* album) {
  for (const TakenSnapshot& taken : std::vector<TakenSnapshot>(album->open)) {
    auto wrong = co_await look_at_snapshot(client, taken);
    if (!wrong.ok()) co_return wrong.error();
    if (!wrong->empty()) world->violation(FailureKind::safety, "snapshot " + taken.name + ": " + *wrong);
    ++album->checked;
  }
  co_return Status();
}

Task<void> take_snapshots(Env& env, World* world, Album* album) {
  FullClient client(env, album->plan, album->key);
  Status status = co_await client.session.connect(seconds(30));
  while (!status.is(Code::cancelled)) {
    TakenSnapshot taken;
    taken.name = "s" + std::to_string(album->next_name++);
    taken.written_before = album->written;
    auto made = co_await client.names.create_snapshot("/", taken.name, kSnapshotTimeout);
    taken.begun_after = album->begun;
    if (made.ok()) album->open.push_back(taken);
    (made.ok() ? album->taken : album->failed) += 1;
    if (!made.ok()) status = made.error();
    if (!status.is(Code::cancelled)) status = co_await check_snapshots(client, world, album);
    if (album->open.size() >= kSnapshotsOpen && !status.is(Code::cancelled)) {
      const std::size_t which = env.random().below(album->open.size());
      const std::string old = album->open[which].name;
      album->open.erase(album->open.begin() + static_cast<std::ptrdiff_t>(which));
      status = co_await client.names.delete_snapshot("/", old, kFileTimeout);
    }
    if (!status.is(Code::cancelled)) status = co_await sleep_for(env, milliseconds(env.random().below(3000)));
  }
  co_await client.session.stop();
}

// Removes everything, checks the snapshots once more, and deletes them.
Task<Status> clear_album(FullClient& client, World* world, Album* album) {
  CO_RETURN_IF_ERROR(co_await client.session.connect(seconds(30)));
  for (const char* place : {"/a", "/b", "/c"}) {
    auto removed = co_await client.names.remove_tree(place, seconds(30));
    if (!removed.ok()) co_return removed.error();
  }
  // Longer than the grace period for chunks without references.
  CO_RETURN_IF_ERROR(co_await sleep_for(client.env, seconds(100)));
  CO_RETURN_IF_ERROR(co_await check_snapshots(client, world, album));
  auto left = co_await client.names.list("/.snapshots", std::string(), 1000, kFileTimeout);
  if (!left.ok()) co_return left.error();
  for (const auto& entry : left->entries)
    CO_RETURN_IF_ERROR(co_await client.names.delete_snapshot("/", entry.name, kFileTimeout));
  co_return Status();
}

Task<void> clearer_of_album(Env& env, World* world, Album* album) {
  FullClient client(env, album->plan, album->key);
  Status status = co_await clear_album(client, world, album);
  if (!status.ok()) album->trouble = "removing everything: " + status.error().to_string();
  co_await client.session.stop();
  album->done = true;
}

void snapshots(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.2;
  World& world = run.make_world(options);
  Dice dice = world.dice("snapshots");
  Album album;
  album.plan.nodes = dice.between(3, 4);
  album.plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  album.plan.reclaim_grace = seconds(20);
  album.key = start_cluster(world, album.plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(5));
  KilledAtEnd killed(world);
  world.add_machine("founder").start(program(founder_of_album, &album));
  world.run_until([&album] { return album.ready; }, seconds(60));
  if (!run.expect(album.ready && album.trouble.empty(), FailureKind::liveness, album.trouble)) return;
  for (int i = 0; i < 2; ++i) world.add_machine("mover" + std::to_string(i)).start(program(move_tokens, &album));
  world.add_machine("writer").start(program(write_pair, &album));
  world.add_machine("photographer").start(program(take_snapshots, &world, &album));
  FaultInjectorOptions faults;
  for (std::size_t number = 1; number <= album.plan.nodes; ++number)
    faults.machines.push_back(world.machine(number).name());
  world.run_for(seconds(5));
  run.inject_faults(faults);
  world.run_for(seconds(30));
  run.stop_faults();
  const std::uint64_t wanted = std::max<std::uint64_t>(album.taken + 2, 3);
  world.run_until([&] { return album.taken >= wanted && album.checked >= wanted; }, kSnapshotsResumeWithin);
  for (const char* client : {"mover0", "mover1", "writer", "photographer"}) world.find_machine(client)->kill();
  run.measure("moved", album.moved);
  run.measure("replaced", album.replaced);
  run.measure("pairs", album.written);
  run.measure("snapshots", album.taken);
  run.measure("snapshots failed", album.failed);
  run.measure("snapshots checked", album.checked);
  run.expect(album.taken >= wanted && album.checked >= wanted, FailureKind::liveness,
             "too few snapshots could be taken");
  if (world.failure() != FailureKind::none) return;

  world.add_machine("clearer").start(program(clearer_of_album, &world, &album));
  world.run_until([&album] { return album.done; }, seconds(400));
  if (!run.expect(album.done && album.trouble.empty(), FailureKind::liveness, "not removed: " + album.trouble)) return;
  world.run_for(seconds(240));
  auto report = world.run(world.add_machine("auditor"), deep_check, album.plan, album.key);
  if (!run.expect(report.ok(), FailureKind::liveness, report.ok() ? "" : report.error().to_string())) return;
  run.expect(report->sound(), FailureKind::safety,
             "the deep check reports: " + (report->findings.empty() ? std::string() : report->findings.front()));
  run.expect(report->chunks == 0 && report->references == 0, FailureKind::liveness,
             std::to_string(report->chunks) + " chunks are left after everything was removed");
}

const Registration snapshots_registration("snapshots", "each snapshot shows one moment, and stays readable", snapshots);

}  // namespace

}  // namespace vnetfs::sim
