// Complete nodes repair themselves, in both topologies. A node dies and is evicted, another joins: each time the
// cluster reports when all chunks are on their owners. Then a disk fails to read parts of its data: its node drains,
// and others take over. All files stay complete.
#include <algorithm>

#include "base/hash.h"
#include "net/messages/repair.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/drive.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kTimeout = seconds(15);
constexpr std::size_t kFiles = 20, kFileBytes = 200'000, kVictim = 2;

struct ClusterFiles {
  std::vector<Id> contents;
  bool draining = false, done = false;
  std::string token;
  net::ChunkCounts counts;
  std::uint32_t partitions_seen = 0, partitions_complete = 0;
  Status failed;
};

Task<Status> store_files(Env& env, FullClient& client, ClusterFiles& state) {
  CO_RETURN_IF_ERROR(co_await client.session.connect(kTimeout));
  for (std::size_t i = 0; i < kFiles; ++i) {
    ByteVector content(kFileBytes);
    env.random().fill(content);
    node::MemorySource source(content);
    node::StoreOptions options;
    options.record_timeout = kTimeout;
    auto stored = co_await client.storer.store("/f" + std::to_string(i), source, options);
    if (!stored.ok()) co_return stored.error();
    state.contents.push_back(sha256(content));
  }
  co_return Status();
}

Task<Status> read_back(Env&, FullClient& client, ClusterFiles& state) {
  CO_RETURN_IF_ERROR(co_await client.session.connect(kTimeout));
  for (std::size_t i = 0; i < state.contents.size(); ++i) {
    node::MemorySink sink;
    node::FetchOptions options;
    options.record_timeout = kTimeout;
    auto fetched = co_await client.fetcher.fetch("/f" + std::to_string(i), sink, options);
    if (!fetched.ok()) co_return fetched.error();
    if (sha256(sink.take()) != state.contents[i]) co_return Error(Code::damaged, "wrong content");
  }
  co_return Status();
}

Task<Status> read_and_scrub(Env& env, FullClient& client, ClusterFiles& state) {
  CO_RETURN_IF_ERROR(co_await read_back(env, client, state));
  // The scrub finds damage that no read has met.
  net::ControlManagersRequest scrub;
  scrub.what = net::ManagerCommand::start_scrub;
  scrub.everywhere = true;
  auto begun = co_await client.session.ask<net::ControlManagers>(scrub, kTimeout);
  if (!begun.ok()) co_return begun.error();
  CO_RETURN_IF_ERROR(co_await client.session.refresh(kTimeout));
  const std::string victim = "m" + std::to_string(kVictim);
  for (const net::Member& member : client.session.members().members)
    if (member.address.host == victim) state.draining = member.state == net::MembershipState::draining;
  co_return Status();
}

Task<Status> get_token(Env&, FullClient& client, ClusterFiles& state) {
  CO_RETURN_IF_ERROR(co_await client.session.connect(kTimeout));
  net::CreateTokenRequest request;
  request.life_s = 3600;
  CO_ASSIGN_OR_RETURN(net::CreateTokenResponse made, co_await client.session.ask<net::CreateToken>(request, kTimeout));
  state.token = made.token;
  co_return Status();
}

// The request behind `vortex status`.
Task<Status> count(Env&, FullClient& client, ClusterFiles& state) {
  CO_RETURN_IF_ERROR(co_await client.session.connect(kTimeout));
  CO_ASSIGN_OR_RETURN(net::StatusReport reports, co_await client.session.report(net::status::kMaintenance, kTimeout));
  state.counts = net::ChunkCounts();
  state.partitions_seen = 0;
  for (const net::MaintenanceReport& report : reports.maintenance) {
    state.partitions_seen += report.partitions_seen;
    state.counts.chunks += report.counts.chunks;
    state.counts.under += report.counts.under;
    state.counts.misplaced += report.counts.misplaced;
  }
  // A node whose vote a group needs must not be removed.
  CO_ASSIGN_OR_RETURN(net::StatusReport groups, co_await client.session.report(net::status::kPartitions, kTimeout));
  state.partitions_complete = 0;
  for (const net::PartitionReport& group : groups.partitions)
    if (std::ranges::count_if(group.members, &net::PartitionReplica::voter) >= 3) ++state.partitions_complete;
  co_return Status();
}

Task<Status> evict_victim(Env& env, FullClient& client, ClusterFiles&) {
  CO_RETURN_IF_ERROR(co_await client.session.connect(kTimeout));
  CO_RETURN_IF_ERROR(co_await client.session.refresh(kTimeout));
  net::SetMembershipStateRequest request;
  request.state = net::MembershipState::evicted;
  for (const net::Member& member : client.session.members().members)
    if (member.address.host == "m" + std::to_string(kVictim)) request.ids.assign(1, member.id);
  Status evicted;
  const Instant give_up = env.now() + seconds(60);
  do {
    auto answer = co_await client.session.ask<net::SetMembershipState>(request, kTimeout);
    evicted = answer.ok() ? Status() : Status(answer.error());
    if (evicted.ok()) break;
    // Its death is not known at once, and groups that it led have no leader for a moment.
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(1)));
  } while (env.now() < give_up);
  co_return evicted;
}

using ClientTask = Task<Status> (*)(Env&, FullClient&, ClusterFiles&);
Task<void> reader(Env& env, ClusterPlan plan, node::AccessKeyText key, ClientTask task, ClusterFiles* state) {
  FullClient end(env, plan, key);
  state->failed = co_await task(env, end, *state);
  co_await end.session.stop();
  state->done = true;
}

bool send(Run& run, const ClusterPlan& plan, const node::AccessKeyText& key, ClientTask task, ClusterFiles& state) {
  World& world = run.world();
  Machine* machine = world.find_machine("reader");
  if (!machine) machine = &world.add_machine("reader");
  state.done = false;
  machine->start(program(reader, plan, key, task, &state));
  world.run_until([&state] { return state.done; }, seconds(120));
  return run.expect(state.done && state.failed.ok(), FailureKind::liveness,
                    state.failed.ok() ? "no end" : state.failed.error().to_string());
}

ClusterPlan five_nodes(const Run& run) {
  ClusterPlan plan;
  plan.nodes = 5;
  plan.topology = run.seed() % 2 == 0 ? dht::Topology::ring : dht::Topology::all_to_all;
  return plan;
}

// Waits until every partition was counted and no chunk is under-replicated or misplaced.
bool wait_until_repaired(Run& run, const ClusterPlan& plan, const node::AccessKeyText& key, ClusterFiles& state,
                         const std::string& after) {
  World& world = run.world();
  const Duration began = world.now();
  bool in_order = false;
  while (!in_order && world.now() - began < seconds(180)) {
    world.run_for(seconds(1));
    if (!send(run, plan, key, count, state)) return false;
    in_order = state.partitions_seen == plan.partitions && state.partitions_complete == plan.partitions &&
               state.counts.chunks >= kFiles && state.counts.under == 0 && state.counts.misplaced == 0;
  }
  run.measure("seconds to order after " + after, static_cast<std::uint64_t>(to_seconds(world.now() - began)));
  return run.expect(in_order, FailureKind::liveness,
                    "not repaired after " + after + ": of " + std::to_string(state.counts.chunks) + " chunks " +
                        std::to_string(state.counts.under) + " lack copies, " + std::to_string(state.counts.misplaced) +
                        " are misplaced, " + std::to_string(state.partitions_seen) + " partitions are counted, " +
                        std::to_string(state.partitions_complete) + " complete");
}

void cluster_repair(Run& run) {
  World& world = run.make_world(WorldOptions());
  const ClusterPlan plan = five_nodes(run);
  node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  ClusterFiles state;
  KilledAtEnd killed(world);
  if (!send(run, plan, key, store_files, state) || !wait_until_repaired(run, plan, key, state, "storing")) return;
  if (!send(run, plan, key, get_token, state)) return;
  Machine& victim = world.machine(kVictim);
  victim.keep_running(std::chrono::hours(10));
  victim.kill();
  if (!send(run, plan, key, evict_victim, state) || !wait_until_repaired(run, plan, key, state, "a loss")) return;
  if (!send(run, plan, key, read_back, state)) return;
  add_node(world, plan, state.token);
  const std::size_t newcomer = world.machines();
  auto in = [&] { return is_ready(world, newcomer); };
  if (!run.expect(world.run_until(in, seconds(90)), FailureKind::liveness, "no node can join")) return;
  if (wait_until_repaired(run, plan, key, state, "a join")) (void)send(run, plan, key, read_back, state);
}

void failing_disk(Run& run) {
  World& world = run.make_world(WorldOptions());
  const ClusterPlan plan = five_nodes(run);
  node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  ClusterFiles state;
  KilledAtEnd killed(world);
  if (!send(run, plan, key, store_files, state)) return;
  world.run_for(seconds(20));
  // Half of the written data becomes unreadable.
  std::size_t lost = 0;
  for (int segment = 1; segment <= 9; ++segment) {
    std::string path = "data/chunks/segment-" + std::string(9, '0') + std::to_string(segment);
    for (std::uint64_t offset = 64 * kKiB; offset < 8 * kMiB; offset += 96 * kKiB)
      lost += world.machine(kVictim).drive().lose_block(path, offset).ok() ? 1 : 0;
  }
  run.expect(lost > 0, FailureKind::liveness, "no data became unreadable");
  // Reads and the scrub find it.
  const Duration began = world.now();
  while (!state.draining && world.now() - began < seconds(400) && world.failure() == FailureKind::none) {
    world.run_for(seconds(5));
    if (!send(run, plan, key, read_and_scrub, state)) return;
  }
  run.measure("seconds until it drains", static_cast<std::uint64_t>(to_seconds(world.now() - began)));
  if (!run.expect(state.draining, FailureKind::liveness, "a node with a failing disk did not drain")) return;
  world.run_for(seconds(60));
  // Now the node can be removed without any loss.
  world.machine(kVictim).kill();
  (void)send(run, plan, key, read_back, state);
}

void vanished_disk(Run& run) {
  World& world = run.make_world(WorldOptions());
  const ClusterPlan plan = five_nodes(run);
  node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  ClusterFiles state;
  KilledAtEnd killed(world);
  if (!send(run, plan, key, store_files, state) || !wait_until_repaired(run, plan, key, state, "storing")) return;
  Machine& victim = world.machine(kVictim);
  const Duration began = world.now();
  victim.drive().set_broken(true);
  auto ended = [&victim] { return !victim.fail_stop_reason().empty(); };
  if (!run.expect(world.run_until(ended, seconds(60)), FailureKind::liveness, "a node without a disk goes on")) return;
  run.measure("seconds until it ends", static_cast<std::uint64_t>(to_seconds(world.now() - began)));
  // After ten minutes the others replace its copies. It cannot start meanwhile.
  world.run_for(std::chrono::minutes(11));
  run.expect(!is_ready(world, kVictim), FailureKind::safety, "a node started without its disk");
  state.counts = net::ChunkCounts();
  if (!send(run, plan, key, count, state)) return;
  run.expect(state.counts.under == 0, FailureKind::liveness, "the copies on the lost disk are not replaced");
  victim.drive().set_broken(false);
  if (wait_until_repaired(run, plan, key, state, "the return of the disk"))
    (void)send(run, plan, key, read_back, state);
}

const Registration vanished_scenario("vanished-disk",
                                     "a node whose disk disappears ends, and others replace its copies", vanished_disk);
const Registration disk("failing-disk", "a node with a failing disk drains automatically", failing_disk);
const Registration cluster_repair_registration("cluster-repair",
                                               "complete nodes restore all copies after losses and joins",
                                               cluster_repair);

}  // namespace

}  // namespace vnetfs::sim
