// Several clients of a cluster change the same few names at the same time (create, rename, exchange, copy, link,
// remove, also directories that paths lead through) while nodes fail. Every history must be linearizable.
#include "net/messages/names.h"
#include "tests/checkers/tree_history.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kClients = 4, kOperationsInRound = 14;
constexpr Duration kRound = seconds(4), kNameTimeout = seconds(3);

// Each round uses a directory of its own, so that histories stay short enough to be checked.
struct Rounds {
  Instant begun{};
  std::vector<std::vector<TreeOperation>> histories;
  std::uint64_t values = 0, unknown = 0, unavailable = 0;
  std::string latest;  // the last path that a client used
};

// Every request is sent once, so that its operation is executed at most once. (A repeated request is executed again if
// another directory has the path by then.)
template <class Method>
Task<Status> send(FullClient& client, typename Method::Request request) {
  client.env.random().fill(request.conditions.operation.emplace());
  auto response = co_await client.files.call<Method>(std::move(request), false, kNameTimeout);
  if (!response.ok()) co_return response.error();
  co_return Status();
}

template <class Method>
Task<Status> send_two(FullClient& client, std::string path, std::string to) {
  typename Method::Request request;
  request.path = std::move(path);
  request.to = std::move(to);
  co_return co_await send<Method>(client, std::move(request));
}

ByteVector attributes_with(std::uint64_t mode) {
  node::Attributes attributes;
  attributes.mode = static_cast<std::uint32_t>(mode);
  return encode(attributes);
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

Task<Status> change_one(FullClient& client, std::string path, TreeOperation::Kind kind, std::uint64_t value) {
  using Kind = TreeOperation::Kind;
  if (kind == Kind::put || kind == Kind::put_absent) {
    net::StoreFileRequest request;
    request.path = std::move(path);
    request.content = to_vector(as_bytes(std::to_string(value)));
    request.attributes = attributes_with(kNewFileMode);
    request.conditions.absent = kind == Kind::put_absent;
    co_return co_await send<net::StoreFile>(client, std::move(request));
  }
  if (kind == Kind::mkdir) {
    net::MakeDirectoryRequest request;
    request.path = std::move(path);
    request.attributes = attributes_with(kNewDirectoryMode);
    co_return co_await send<net::MakeDirectory>(client, std::move(request));
  }
  if (kind == Kind::chmod) {
    node::AttributeChange mode;
    mode.mode = static_cast<std::uint32_t>(value);
    net::SetAttributesRequest request;
    request.path = std::move(path);
    request.change = encode(mode);
    co_return co_await send<net::SetAttributes>(client, std::move(request));
  }
  net::RemoveFileRequest request;
  request.path = std::move(path);
  if (kind == Kind::rmdir) request.what = net::RemoveWhat::directory;
  co_return co_await send<net::RemoveFile>(client, std::move(request));
}

Task<Status> execute_on(FullClient& client, std::string base, TreeOperation& operation) {
  using Kind = TreeOperation::Kind;
  std::string path = base + operation.path, to = base + operation.to;
  switch (operation.kind) {
    case Kind::copy:
      co_return co_await send_two<net::CopyFile>(client, std::move(path), std::move(to));
    case Kind::link:
      co_return co_await send_two<net::LinkFile>(client, std::move(path), std::move(to));
    case Kind::exchange:
      co_return co_await send_two<net::ExchangeNames>(client, std::move(path), std::move(to));
    case Kind::rename:
    case Kind::rename_absent: {
      net::RenameFileRequest request;
      request.path = std::move(path);
      request.to = std::move(to);
      request.no_replace = operation.kind == Kind::rename_absent;
      co_return co_await send<net::RenameFile>(client, std::move(request));
    }
    case Kind::read:
      co_return co_await read_name(client, std::move(path), operation);
    case Kind::stat:
      co_return co_await stat_name(client, std::move(path), operation);
    default:
      co_return co_await change_one(client, std::move(path), operation.kind, operation.value);
  }
}

// A refusal that says something about the names. Other errors mean that nothing was changed.
bool refuses(Code code) {
  return code == Code::not_found || code == Code::exists || code == Code::is_directory || code == Code::not_directory ||
         code == Code::not_empty || code == Code::invalid_argument;
}

Task<void> use_names(Env& env, World* world, ClusterPlan plan, node::AccessKeyText key, Rounds* rounds) {
  FullClient client(env, plan, key);
  Status status = co_await client.session.connect(seconds(30));
  for (std::size_t round = 0; round < rounds->histories.size() && !status.is(Code::cancelled); ++round) {
    const Instant begin = rounds->begun + kRound * static_cast<int>(round);
    status = co_await sleep_until(env, env.now() + std::max(begin - Instant(world->now()), Duration(0)));
    const std::string base = "/r" + std::to_string(round);
    auto made = co_await client.names.make_directory(base, true, node::Attributes(), kRound / 4);
    for (std::size_t i = 0; i < kOperationsInRound && made.ok(); ++i) {
      if (Instant(world->now()) >= begin + kRound) break;
      TreeOperation operation = draw_operation(env.random(), ++rounds->values);
      if (i > 0 && env.random().chance(0.4)) operation.path = rounds->latest;
      rounds->latest = operation.path;
      operation.begun = world->now().count();
      status = co_await execute_on(client, base, operation);
      operation.ended = world->now().count();
      if (status.is(Code::cancelled)) break;
      operation.known = !status.is(Code::outcome_unknown);
      rounds->unknown += operation.known ? 0 : 1;
      const bool refused = !status.ok() && refuses(status.error().code());
      if (refused) operation.refused = status.error().code();
      if (status.ok() || refused || !operation.known) {
        rounds->histories[round].push_back(operation);
      } else {
        ++rounds->unavailable;
      }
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
  Rounds rounds;
  rounds.begun = Instant(world.now());
  rounds.histories.resize(10);
  KilledAtEnd killed(world);
  for (std::size_t client = 0; client < kClients; ++client)
    world.add_machine("client-" + std::to_string(client)).start(program(use_names, &world, plan, key, &rounds));
  world.run_for(kRound);
  FaultInjectorOptions faults;
  for (std::size_t number = 1; number <= plan.nodes; ++number) faults.machines.push_back(world.machine(number).name());
  run.inject_faults(faults);
  world.run_for(kRound * 6);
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
  run.measure("operations", operations);
  run.measure("unknown", rounds.unknown);
  run.measure("unavailable", rounds.unavailable);
  run.measure("undecided", undecided);
  run.expect(operations >= 100, FailureKind::liveness, "too few operations succeeded");
}

const Registration names_registration("names", "all operations on names are linearizable under all faults", names);

}  // namespace

}  // namespace vnetfs::sim
