// A process ends at each named step of a store or a fetch: nodes, which restart, and clients, which do not.
// Acknowledged files must be complete, others complete or absent, and what failed operations left behind must be
// reclaimed.
#include "node/model/protocol/kill_points.h"

#include <set>

#include "tests/scenarios/full_node.h"
#include "tests/scenarios/kill_point_env.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kVictimTimeout = seconds(20);
// Each run covers one in this many of the kill points, so that this many seeds cover all.
constexpr std::size_t kShares = 4;
// The time to reclaim an abandoned upload, the chunk that it protected, and copies that no record mentions.
constexpr Duration kReclaimedWithin = std::chrono::hours(3);

// The operations of one client and their results.
struct Attempt {
  std::string name;
  ByteVector large, small;
  bool direct = false;  // the upload has no record
  bool large_stored = false, small_stored = false, ended = false;
  std::string unhelpful;  // an error that does not help the user
};

// Whether a user can act on the error.
bool is_helpful(const Error& error) {
  switch (error.code()) {
    case Code::internal:
    case Code::damaged:
    case Code::bad_message:
    case Code::not_found:
    case Code::exists:
      return false;
    default:
      return true;
  }
}

Task<Status> put(FullClient& client, std::string name, ByteView content, bool direct = false) {
  node::MemorySource bytes(content);
  node::ByteSource& source = bytes;
  node::StoreOptions options;
  if (direct) options.expected_bytes = content.size();
  options.change = client.names.change(kVictimTimeout);
  options.record_timeout = kVictimTimeout;
  auto stored = co_await client.storer.store(std::move(name), source, std::move(options));
  if (!stored.ok()) co_return stored.error();
  co_return Status();
}

Task<Result<ByteVector>> get(FullClient& client, std::string name) {
  node::MemorySink sink;
  node::FetchOptions options;
  options.record_timeout = kVictimTimeout;
  auto fetched = co_await client.fetcher.fetch(std::move(name), sink, std::move(options));
  if (!fetched.ok()) co_return fetched.error();
  co_return sink.take();
}

Task<void> work(FullClient& client, Attempt& attempt) {
  Status connected = co_await client.session.connect(kVictimTimeout);
  Status large = connected;
  if (large.ok()) large = co_await put(client, attempt.name + "-large", attempt.large, attempt.direct);
  attempt.large_stored = large.ok();
  Status small = connected;
  if (small.ok()) small = co_await put(client, attempt.name + "-small", attempt.small);
  attempt.small_stored = small.ok();
  for (const Status& status : {large, small})
    if (!status.ok() && !is_helpful(status.error())) attempt.unhelpful = status.error().to_string();
  if (attempt.large_stored) {
    // Storing the same bytes again finds the existing chunks, and a fetch passes the remaining kill points.
    (void)(co_await put(client, attempt.name + "-again", attempt.large, attempt.direct)).ok();
    auto fetched = co_await get(client, attempt.name + "-large");
    bool other = fetched.ok() && *fetched != attempt.large;
    bool unhelpful = !fetched.ok() && !is_helpful(fetched.error());
    if (other) attempt.unhelpful = "a fetch returned wrong bytes";
    if (unhelpful) attempt.unhelpful = fetched.error().to_string();
  }
}

Task<void> try_once(Env& env, std::shared_ptr<ArmedPoint> armed_point, ClusterPlan plan, node::AccessKeyText key,
                    std::shared_ptr<Attempt> attempt) {
  KillPointEnv kill_point_env(env, armed_point);
  FullClient client(kill_point_env, plan, key);
  co_await work(client, *attempt);
  co_await client.session.stop();
  attempt->ended = true;
}

Task<Status> look_at(FullClient& client, std::string name, ByteView content, bool stored) {
  Instant until = client.env.now() + seconds(60);
  while (true) {
    auto found = co_await get(client, name);
    bool absent = found.is(Code::not_found) && !stored;
    if (absent) co_return Status();
    if (found.ok()) {
      if (!equal(*found, content)) co_return Error(Code::damaged, name + " is neither complete nor absent");
      co_return Status();
    }
    bool lost = found.is(Code::not_found) || found.is(Code::damaged) || client.env.now() > until;
    if (lost) co_return found.error();
    CO_RETURN_IF_ERROR(co_await sleep_for(client.env, milliseconds(300)));
  }
}

using FirstStatus = std::optional<Status>;

Task<void> look(Env& env, ClusterPlan plan, node::AccessKeyText key, std::shared_ptr<Attempt> attempt,
                std::shared_ptr<FirstStatus> seen) {
  FullClient client(env, plan, key);
  Status status = co_await client.session.connect(seconds(30));
  if (status.ok()) status = co_await look_at(client, attempt->name + "-large", attempt->large, attempt->large_stored);
  if (status.ok()) status = co_await look_at(client, attempt->name + "-small", attempt->small, attempt->small_stored);
  co_await client.session.stop();
  seen->emplace(std::move(status));
}

ByteVector some_bytes(Dice& dice, std::size_t size) {
  ByteVector bytes(size);
  for (std::uint8_t& byte : bytes) byte = static_cast<std::uint8_t>(dice.between(0, 255));
  return bytes;
}

void end_at(Run& run, World& world, Dice& dice, const ClusterPlan& plan, const node::AccessKeyText& key,
            const std::shared_ptr<ArmedPoint>& armed_point, std::string_view point) {
  // Shared, since killed clients may refer to them until the world ends.
  auto attempt = std::make_shared<Attempt>();
  attempt->name = "/" + std::to_string(world.now().count());
  attempt->large = some_bytes(dice, node::kCodedBytesMin);
  attempt->small = some_bytes(dice, 500);
  using namespace node::kill_points;
  constexpr std::array kOnlyWithRecord = {kUploadOpened, kCopiesAdded, kConfirming, kClientRecorded};
  attempt->direct = dice.one_in(2) && std::ranges::count(kOnlyWithRecord, point) == 0;
  armed_point->reached = false;
  armed_point->armed = std::string(point);
  Machine& machine = world.add_machine("client at " + std::string(point));
  machine.start(program(try_once, armed_point, plan, key, attempt));
  auto over = [&] { return attempt->ended || !machine.running(); };
  run.expect(world.run_until(over, seconds(200)), FailureKind::liveness, "a client hung after  " + std::string(point));
  run.expect(armed_point->reached, FailureKind::liveness, "no process reached the point: " + std::string(point));
  run.expect(attempt->unhelpful.empty(), FailureKind::safety, std::string(point) + ": " + attempt->unhelpful);
  armed_point->armed.clear();
  world.run_for(seconds(2));
  auto seen = std::make_shared<FirstStatus>();
  world.add_machine("reader after " + std::string(point)).start(program(look, plan, key, attempt, seen));
  world.run_until([&seen] { return seen->has_value(); }, seconds(300));
  run.expect(seen->has_value(), FailureKind::liveness, "reading hung after  " + std::string(point));
  if (*seen && !(*seen)->ok())
    run.expect(false, FailureKind::safety, std::string(point) + ": " + (*seen)->error().to_string());
}

Task<Status> code_root(Env& env, ClusterPlan plan, node::AccessKeyText key) {
  FullClient client(env, plan, key);
  node::AttributeChange change;
  change.policy.emplace().chunks.code = {2, 1};
  Status status = co_await client.session.connect(kVictimTimeout);
  if (status.ok()) {
    auto changed = co_await client.names.set("/", true, std::move(change), kVictimTimeout);
    if (!changed.ok()) status = changed.error();
  }
  co_await client.session.stop();
  co_return status;
}

Task<Status> remove_all(Env& env, ClusterPlan plan, node::AccessKeyText key) {
  FullClient client(env, plan, key);
  Status status = co_await client.session.connect(kVictimTimeout);
  while (status.ok()) {
    auto listed = co_await client.names.list("/", "", 100, kVictimTimeout);
    if (!listed.ok()) status = listed.error();
    if (!listed.ok() || listed->entries.empty()) break;
    for (const node::ListedInode& file : listed->entries)
      if (status.ok()) status = co_await client.names.remove("/" + file.name, node::RemoveWhat::file, kVictimTimeout);
  }
  co_await client.session.stop();
  co_return status;
}

// Counts the copies on all disks.
Task<Result<std::uint64_t>> count_copies(Env& env, ClusterPlan plan, node::AccessKeyText key) {
  FullClient client(env, plan, key);
  Result<std::uint64_t> copies = std::uint64_t(0);
  Status status = co_await client.session.connect(kVictimTimeout);
  if (status.ok()) {
    auto reports = co_await client.session.report(net::status::kNodes, kVictimTimeout);
    if (!reports.ok()) status = reports.error();
    if (reports.ok() && reports->nodes.size() < plan.nodes) status = Error(Code::too_few_nodes);
    if (reports.ok())
      for (const net::NodeReport& node : reports->nodes) *copies += node.chunks;
  }
  co_await client.session.stop();
  if (!status.ok()) copies = status.error();
  co_return copies;
}

// After all files are removed, nothing of the failed operations may be left either.
void check_reclaimed(Run& run, World& world, const ClusterPlan& plan, const node::AccessKeyText& key) {
  Machine& administrator = world.add_machine("administrator");
  auto before = world.run(administrator, count_copies, plan, key);
  if (!run.expect(before.ok(), FailureKind::liveness, before.ok() ? "" : before.error().to_string())) return;
  run.expect(*before > 0, FailureKind::liveness, "no chunks were stored");
  Status removed = world.run(administrator, remove_all, plan, key);
  if (!run.expect(removed.ok(), FailureKind::liveness, removed.ok() ? "" : removed.error().to_string())) return;
  const Duration began = world.now();
  auto left = before;
  while (world.now() - began < kReclaimedWithin && (!left.ok() || *left > 0)) {
    world.run_for(std::chrono::minutes(5));
    left = world.run(administrator, count_copies, plan, key);
  }
  run.measure("minutes until all space is free", static_cast<std::uint64_t>(to_seconds(world.now() - began)) / 60);
  const std::string how_many = left.ok() ? std::to_string(*left) : left.error().to_string();
  run.expect(left.ok() && *left == 0, FailureKind::liveness, "unreferenced copies are left: " + how_many);
}

void kill_points_scenario(Run& run) {
  World& world = run.make_world(WorldOptions());
  Dice dice = world.dice("kill points");
  auto armed_point = std::make_shared<ArmedPoint>();
  ClusterPlan plan;
  plan.nodes = 3;
  plan.topology = run.seed() % 2 == 0 ? dht::Topology::ring : dht::Topology::all_to_all;
  plan.partitions = 4;
  plan.wrap = [armed_point](Env& env) { return std::make_unique<KillPointEnv>(env, armed_point); };
  node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(5));
  std::uint64_t visited = 0;
  for (std::size_t i = run.seed() % kShares; i < node::kill_points::kAll.size(); i += kShares) {
    if (world.failure() != FailureKind::none) return;
    end_at(run, world, dice, plan, key, armed_point, node::kill_points::kAll[i]);
    ++visited;
  }
  const Status coded = world.run(world.add_machine("owner"), code_root, plan, key);
  if (!run.expect(coded.ok(), FailureKind::liveness, "the code cannot be set")) return;
  // Chunks are coded only while all nodes are alive.
  world.run_for(seconds(30));
  static_assert(node::kill_points::kOfEncoder.size() == kShares);
  end_at(run, world, dice, plan, key, armed_point, node::kill_points::kOfEncoder[run.seed() % kShares]);
  run.measure("points visited", visited + 1);
  check_reclaimed(run, world, plan, key);
}

const Registration kill_points_registration("kill-points",
                                            "nodes and clients are killed at every named step of store and fetch",
                                            kill_points_scenario);

}  // namespace

}  // namespace vnetfs::sim
