// Several clients of a cluster change the same few names at the same time (create, rename, exchange, copy, link,
// write, truncate, remove, also directories that paths lead through) while nodes fail, join and are drained. Every
// history must be linearizable.
#include "node/model/protocol/change_messages.h"
#include "tests/checkers/tree_history.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/join_and_drain.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kClients = 4, kOperationsInRound = 14;
constexpr Duration kRound = seconds(4), kNameTimeout = seconds(3);
// Every other round consists of races.
constexpr std::size_t kRacesInRound = 9;
constexpr Duration kRace = milliseconds(350), kRaceAccuracy = std::chrono::microseconds(40);

// Each round uses a directory of its own, so that histories stay short enough to be checked.
struct Rounds {
  Instant begun{};
  std::vector<std::vector<TreeOperation>> histories;
  std::uint64_t values = 0, unknown = 0, unavailable = 0;
  std::string latest;  // the last path that a client used
};

node::Attributes attributes_with(std::uint64_t mode) {
  node::Attributes attributes;
  attributes.mode = static_cast<std::uint32_t>(mode);
  return attributes;
}

Task<Status> read_name(FullClient& client, std::string path, TreeOperation& operation) {
  node::MemorySink sink;
  node::FetchOptions options;
  options.record_timeout = kNameTimeout;
  auto fetched = co_await client.fetcher.fetch(std::move(path), sink, options);
  if (!fetched.ok()) co_return fetched.error();
  const ByteVector bytes = sink.take();
  operation.value = std::strtoull(std::string(as_text(bytes)).c_str(), nullptr, 10);
  co_return Status();
}

Task<Status> stat_name(FullClient& client, std::string path, TreeOperation& operation) {
  auto inode = co_await client.names.stat(std::move(path), false, kNameTimeout);
  if (!inode.ok()) co_return inode.error();
  operation.value = inode->attributes.mode;
  operation.links = inode->links;
  co_return Status();
}

node::FileOperation file_operation(TreeOperation::Kind kind, std::string to, std::uint64_t value) {
  using Kind = TreeOperation::Kind;
  namespace op = node::op;
  if (kind == Kind::put || kind == Kind::put_absent)
    return op::Store{to_vector(as_bytes(std::to_string(value))), attributes_with(kNewFileMode), {}};
  if (kind == Kind::write) return order_to_write(value);
  if (kind == Kind::mkdir) return op::MakeDirectory{attributes_with(kNewDirectoryMode)};
  if (kind == Kind::copy) return op::Copy{to};
  if (kind == Kind::link) return op::Link{to};
  if (kind == Kind::rename) return op::Rename{to};
  if (kind == Kind::rename_absent) return op::Rename{to, node::RenameMode::no_replace};
  if (kind == Kind::exchange) return op::Rename{to, node::RenameMode::exchange};
  if (kind == Kind::rmdir) return op::Remove{node::RemoveWhat::directory};
  if (kind != Kind::chmod) return op::Remove();
  op::SetAttributes set;
  set.attributes.mode = static_cast<std::uint32_t>(value);
  return set;
}

Task<Status> execute_on(FullClient& client, std::string base, TreeOperation& operation) {
  using Kind = TreeOperation::Kind;
  const std::string path = base + operation.path;
  if (operation.kind == Kind::read) co_return co_await read_name(client, path, operation);
  if (operation.kind == Kind::stat) co_return co_await stat_name(client, path, operation);
  node::Change change = client.names.change(kNameTimeout);
  change.only_if.absent = operation.kind == Kind::put_absent;
  net::ChangeFilesRequest request;
  request.changes.emplace_back(path, file_operation(operation.kind, base + operation.to, operation.value), change);
  // Every request is sent once, so that its operation is executed at most once. (A repeated request is executed again
  // if another directory has the path by then.)
  CO_RETURN_IF_ERROR(co_await client.files.call<net::ChangeFiles>(std::move(request), false, kNameTimeout));
  co_return Status();
}

// A refusal that says something about the names. Other errors mean that nothing was changed.
bool refuses(Code code) {
  return code == Code::not_found || code == Code::exists || code == Code::is_directory || code == Code::not_directory ||
         code == Code::not_empty || code == Code::invalid_argument;
}

// Executes the operation, and adds it to the history of the round unless it has had no effect.
Task<Status> execute_in(FullClient& client, World& world, Rounds& rounds, std::size_t round, TreeOperation operation) {
  operation.begun = world.now().count();
  Status status = co_await execute_on(client, "/r" + std::to_string(round), operation);
  operation.ended = world.now().count();
  if (status.is(Code::cancelled)) co_return status;
  operation.known = !status.is(Code::outcome_unknown);
  rounds.unknown += operation.known ? 0 : 1;
  const bool refused = !status.ok() && refuses(status.error().code());
  if (refused) operation.refused = status.error().code();
  if (status.ok() || refused || !operation.known) {
    rounds.histories[round].push_back(operation);
  } else {
    ++rounds.unavailable;
  }
  co_return Status();
}

// Waits for a time of the world, although the machine's clock has another rate.
Task<Status> sleep_until_world(Env& env, World& world, Instant time) {
  while (time - Instant(world.now()) > kRaceAccuracy)
    CO_RETURN_IF_ERROR(co_await sleep_for(env, (time - Instant(world.now())) * 3 / 4));
  co_return Status();
}

// What a client does in a race. Client 0 prepares it before the others begin. Random operations hardly ever meet in
// these ways within the time between two reads of a member.
std::vector<TreeOperation> part_in_race(std::size_t race, std::size_t client, std::uint64_t& values) {
  using Kind = TreeOperation::Kind;
  std::vector<TreeOperation> part;
  auto add = [&](Kind kind, const char* path, const char* to = "") {
    TreeOperation& operation = part.emplace_back();
    operation.kind = kind;
    operation.path = path;
    operation.to = to;
    operation.value = ++values;
  };
  if (client == 0) {
    if (race == 0) add(Kind::mkdir, "/a");
    if (race == 0) add(Kind::mkdir, "/b");
    if (race % 3 != 2) add(Kind::put, "/c");
    if (race % 3 == 1) add(Kind::put, "/a/a");
  } else if (race % 3 == 0) {
    add(Kind::rename, "/c", "/a/a");
  } else if (race % 3 == 1) {
    add(client == 1 ? Kind::exchange : Kind::copy, "/c", "/a/a");
    add(Kind::read, client == 1 ? "/c" : "/a/a");
  } else {
    if (client == 1) add(Kind::exchange, "/a", "/b");
    if (client != 1) add(Kind::put, "/a/c");
    add(Kind::read, "/b/c");
  }
  return part;
}

Task<Status> run_races(FullClient& client, World& world, Rounds& rounds, std::size_t round, std::size_t number) {
  Random& random = client.env.random();
  for (std::size_t race = 0; race < kRacesInRound; ++race) {
    Instant begin = rounds.begun + kRound * static_cast<int>(round) + kRace * static_cast<int>(race + 1);
    if (number > 0) begin += kRace / 2 + kRaceAccuracy * static_cast<int>(random.below(8u << random.below(4)));
    CO_RETURN_IF_ERROR(co_await sleep_until_world(client.env, world, begin));
    const std::vector<TreeOperation> part = part_in_race(race, number, rounds.values);
    for (const TreeOperation& operation : part) {
      if (Instant(world.now()) >= begin + kRace) break;
      CO_RETURN_IF_ERROR(co_await execute_in(client, world, rounds, round, operation));
    }
  }
  co_return Status();
}

Task<void> use_names(Env& env, World* world, ClusterPlan plan, node::AccessKeyText key, Rounds* rounds,
                     std::size_t number) {
  FullClient client(env, plan, key);
  Status status = co_await client.session.connect(seconds(30));
  for (std::size_t round = 0; round < rounds->histories.size() && !status.is(Code::cancelled); ++round) {
    const Instant begin = rounds->begun + kRound * static_cast<int>(round);
    status = co_await sleep_until_world(env, *world, begin);
    auto made =
        co_await client.names.make_directory("/r" + std::to_string(round), true, node::Attributes(), kRound / 4);
    if (!made.ok()) continue;
    if (round % 2 == 1) {
      status = co_await run_races(client, *world, *rounds, round, number);
      continue;
    }
    for (std::size_t i = 0; i < kOperationsInRound && status.ok(); ++i) {
      if (Instant(world->now()) >= begin + kRound) break;
      TreeOperation operation = draw_operation(env.random(), ++rounds->values);
      if (i > 0 && env.random().chance(0.4)) operation.path = rounds->latest;
      rounds->latest = operation.path;
      status = co_await execute_in(client, *world, *rounds, round, std::move(operation));
    }
  }
  co_await client.session.stop();
}

void names(Run& run) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.2;
  World& world = run.make_world(options);
  Dice dice = world.dice("names");
  ClusterPlan plan;
  plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(5));
  JoinAndDrain membership(run, plan, key);
  Rounds rounds;
  rounds.begun = Instant(world.now());
  rounds.histories.resize(10);
  KilledAtEnd killed(world);
  for (std::size_t client = 0; client < kClients; ++client)
    world.add_machine("client-" + std::to_string(client)).start(program(use_names, &world, plan, key, &rounds, client));
  world.run_for(kRound);
  FaultInjectorOptions faults;
  for (std::size_t number = 1; number <= plan.nodes; ++number) faults.machines.push_back(world.machine(number).name());
  faults.clock_rate = 1;
  run.inject_faults(faults);
  world.run_for(kRound);
  membership.begin();
  world.run_for(kRound * 5);
  run.stop_faults();
  world.run_for(kRound * 4);
  std::uint64_t operations = 0, undecided = 0;
  for (std::size_t round = 0; round < rounds.histories.size(); ++round) {
    operations += rounds.histories[round].size();
    const TreeVerdict verdict = check_tree_history(rounds.histories[round]);
    undecided += verdict.decided ? 0 : 1;
    if (verdict.decided && !verdict.holds)
      world.violation(FailureKind::safety, "round " + std::to_string(round) + " is not linearizable: " + verdict.text);
  }
  membership.measure();
  run.measure("operations", operations);
  run.measure("unknown", rounds.unknown);
  run.measure("unavailable", rounds.unavailable);
  run.measure("undecided", undecided);
  run.expect(operations >= 100, FailureKind::liveness, "too few operations succeeded");
}

const Registration names_registration("names", "all operations on names are linearizable under all faults", names);

}  // namespace

}  // namespace vnetfs::sim
