// A tree of small files is stored with many files per request while nodes are paused: one, or sometimes two of three,
// so that no group has a majority. Requests time out, but the store continues until all files exist, and no replica
// stays behind.
#include "base/semaphore.h"
#include "base/task_group.h"
#include "node/client/remote/store_with_retries.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kDirectories = 24, kFilesInEach = 96, kFilesInRequest = 32, kRequestsAtOnce = 6;
constexpr Duration kTimeout = seconds(10);

struct Tree {
  std::uint64_t stored = 0;
  std::string first_error;
  bool done = false;
};

std::string directory_name(std::size_t directory) { return "/d" + std::to_string(directory); }

ByteVector content_of(std::size_t directory, std::size_t file) {
  return ByteVector(1'000 + 37 * directory + 61 * file, static_cast<std::uint8_t>(directory + file));
}

Task<void> store_some(FullClient& client, Tree& tree, Instant& moved, std::size_t directory, std::size_t first,
                      Permit) {
  std::vector<node::FileChange> files(kFilesInRequest);
  for (std::size_t i = 0; i < files.size(); ++i) {
    files[i].path = directory_name(directory) + "/" + std::to_string(first + i);
    std::get<node::op::Store>(files[i].operation).content = content_of(directory, first + i);
    files[i].options = client.names.change(kTimeout);
    files[i].options.only_if.absent = true;
  }
  auto stored = co_await node::store_with_retries(client.env, client.files, std::move(files), kTimeout, moved);
  if (!stored.ok()) tree.first_error = "a request: " + stored.error().to_string();
  if (!stored.ok()) co_return;
  for (const Result<node::Inode>& file : *stored) {
    if (file.ok()) ++tree.stored;
    if (!file.ok()) tree.first_error = "a file: " + file.error().to_string();
  }
}

Task<void> store_tree(Env& env, ClusterPlan plan, node::AccessKeyText key, Tree* tree) {
  FullClient client(env, plan, key);
  Status connected = co_await client.session.connect(seconds(30));
  if (!connected.ok()) tree->first_error = "no node answers";
  {
    Instant moved{};
    Semaphore window(env.loop(), kRequestsAtOnce);
    TaskGroup group(env.loop());
    for (std::size_t directory = 0; directory < kDirectories && tree->first_error.empty(); ++directory) {
      auto made =
          co_await client.names.make_directory(directory_name(directory), true, node::Attributes(), 3 * kTimeout);
      if (!made.ok()) tree->first_error = "a directory: " + made.error().to_string();
      for (std::size_t first = 0; first < kFilesInEach && made.ok(); first += kFilesInRequest) {
        auto permit = co_await window.acquire(1);
        if (!permit.ok()) break;
        group.spawn(store_some(client, *tree, moved, directory, first, std::move(*permit)));
      }
    }
    co_await group.join();
  }
  co_await client.session.stop();
  tree->done = true;
}

Task<void> read_tree(Env& env, ClusterPlan plan, node::AccessKeyText key, Tree* tree) {
  FullClient client(env, plan, key);
  Status connected = co_await client.session.connect(seconds(30));
  if (!connected.ok()) tree->first_error = "no node answers";
  for (std::size_t at = 0; at < kDirectories * kFilesInEach && tree->first_error.empty(); ++at) {
    const std::size_t directory = at / kFilesInEach, file = at % kFilesInEach;
    std::string path = directory_name(directory) + "/" + std::to_string(file);
    auto opened = co_await client.files.open(path, kTimeout);
    if (!opened.ok()) tree->first_error = path + ": " + opened.error().to_string();
    if (opened.ok() && opened->content != content_of(directory, file)) tree->first_error = path + " has wrong content";
  }
  co_await client.session.stop();
  tree->done = true;
}

// Pauses one node, then another, and sometimes two at once.
void pause_nodes(World& world, Dice& dice, const Tree& tree) {
  for (std::size_t round = 0; !tree.done && round < 200; ++round) {
    const std::size_t first = dice.between(1, 3), second = first % 3 + 1;
    const bool both = dice.one_in(4);
    world.machine(first).pause();
    if (both) world.machine(second).pause();
    world.run_for(dice.between(milliseconds(200), both ? kTimeout * 7 / 10 : kTimeout));
    world.machine(first).resume();
    if (both) world.machine(second).resume();
    world.run_for(dice.between(milliseconds(100), seconds(4)));
  }
}

double lag(World& world) {
  double most = 0;
  for (std::size_t number = 1; number <= 3; ++number)
    most = std::max(most, world.machine(number).env().metrics().gauge("vortex_raft_lag_entries", "").value());
  return most;
}

void small_files(Run& run) {
  WorldOptions options;
  options.buggify_sites = 0.5;
  World& world = run.make_world(options);
  Dice dice = world.dice("small-files");
  ClusterPlan plan;
  plan.encrypted = encrypts_nodes(world);
  plan.topology = run.seed() % 2 == 0 ? dht::Topology::ring : dht::Topology::all_to_all;
  node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(5));
  Tree stored, read;
  KilledAtEnd killed(world);
  world.add_machine("client").start(program(store_tree, plan, key, &stored));
  world.run_for(milliseconds(300));
  pause_nodes(world, dice, stored);
  run.measure("stored", stored.stored);
  if (!run.expect(stored.done, FailureKind::liveness, "the store did not end")) return;
  if (!run.expect(stored.first_error.empty(), FailureKind::liveness, stored.first_error)) return;
  const bool caught_up = world.run_until([&world] { return lag(world) == 0; }, seconds(30));
  run.expect(caught_up, FailureKind::liveness, "a replica did not catch up");
  world.add_machine("reader").start(program(read_tree, plan, key, &read));
  world.run_until([&read] { return read.done; }, seconds(300));
  run.expect(read.done && read.first_error.empty(), FailureKind::safety,
             "not all files are correct:  " + read.first_error);
}

const Registration small_files_registration("small-files",
                                            "many small files per request are stored while nodes are paused",
                                            small_files);

}  // namespace

}  // namespace vnetfs::sim
