// Several administrators drain and evict nodes at the same moment, and another machine is lost right after an eviction;
// or one evicts running nodes by force, each as soon as the previous one is removed. Evicted machines are switched off.
// In some runs, most machines have two disks, and their nodes are evicted and lost together.
// Enough nodes must remain for all copies, every partition must keep a majority, and every file must stay readable.
#include <algorithm>
#include <iterator>
#include <map>
#include <set>

#include "base/hash.h"
#include "net/messages/repair.h"
#include "node/managers/inventory/inventory.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/whole_archive.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

// Copies of partitions, so this many nodes must remain; and copies of chunks, which are fewer.
constexpr std::size_t kPartitionCopies = 3, kChunkCopies = 2;
constexpr std::size_t kArchivedFiles = 16, kInlineBytes = 500, kChunkBytes = 3000;
constexpr Duration kRequestTimeout = seconds(10), kEvictWithin = seconds(100), kLedWithin = seconds(60);
// Administrators begin this long after their start, when all of them are connected.
constexpr Duration kConnectedAfter = seconds(1);

// Lives outside the world.
struct Evictions {
  World* world = nullptr;
  ClusterPlan plan;  // its contacts are the remaining nodes
  node::AccessKeyText key;
  std::map<std::size_t, std::size_t> second_disks;  // the number of the other node of a machine
  bool by_force = false, with_chunks = false;
  Duration spread{0};  // between the first and the last administrator
  // After this many evictions, this one of the remaining machines is lost.
  std::size_t lost_after = 0;
  std::ptrdiff_t lost_next = 0;
  bool lost = false;
  std::size_t drained = 0, evicted = 0, refused = 0, finished = 0;
  std::string first_error;  // the first unexpected error
};

// Like the command, repeats the request while the answer is "not yet".
Task<Status> decide_with_retries(FullClient& at, std::vector<NodeId> nodes, net::MembershipState state, bool force) {
  net::SetMembershipStateRequest request;
  request.ids = std::move(nodes);
  request.state = state;
  request.force = force;
  const Instant until = at.env.now() + kEvictWithin;
  while (true) {
    auto decided = co_await at.session.ask<net::SetMembershipState>(request, kRequestTimeout);
    if (decided.ok()) co_return Status();
    if (!code_info(decided.error().code()).retry_may_help || at.env.now() >= until) co_return decided.error();
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, milliseconds(200)));
  }
}

Task<Status> evict_normally(FullClient& at, std::vector<NodeId> nodes, Evictions& all) {
  CO_RETURN_IF_ERROR(co_await decide_with_retries(at, nodes, net::MembershipState::draining, false));
  ++all.drained;
  if (all.plan.nodes - all.second_disks.size() - all.drained < kPartitionCopies)
    all.world->violation(FailureKind::safety, "so many nodes are drained that too few remain for all copies");
  co_return co_await decide_with_retries(at, nodes, net::MembershipState::evicted, false);
}

// `vortex evict --force` waits for earlier evictions, too.
Task<Status> evict_by_force(FullClient& at, std::vector<NodeId> nodes) {
  Status checked = co_await decide_with_retries(at, nodes, net::MembershipState::evicted, false);
  if (!checked.is(Code::precondition_failed)) co_return checked;
  co_return co_await decide_with_retries(at, nodes, net::MembershipState::evicted, true);
}

void switch_off(Machine& machine) {
  machine.keep_running(std::chrono::hours(10));
  machine.kill();
}

// After an eviction by force, some partitions cannot lose another machine immediately.
void note_eviction(Evictions& all, Machine& machine) {
  ++all.evicted;
  std::set<std::size_t>& remaining = all.plan.contacts;
  auto remove = [&](std::size_t number) {
    remaining.erase(number);
    switch_off(all.world->machine(number));
    if (all.second_disks.contains(number)) switch_off(all.world->machine(all.second_disks[number]));
  };
  remove(machine.number());
  if (all.by_force || all.evicted != all.lost_after) return;
  remove(*std::next(remaining.begin(), all.lost_next));
  all.lost = true;
}

// A member may not have heard yet of one that has just joined.
Task<Result<NodeId>> find_node(FullClient& at, std::string host) {
  const Instant until = at.env.now() + kRequestTimeout;
  while (at.env.now() < until) {
    for (const net::Member& member : at.session.members().members)
      if (member.address.host == host) co_return member.id;
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, milliseconds(200)));
    CO_RETURN_IF_ERROR(co_await at.session.refresh(kRequestTimeout));
  }
  co_return Error(Code::not_found, host + " is not a member");
}

Task<Status> evict_machine(FullClient& at, Machine& machine, Instant start, Evictions& all) {
  CO_RETURN_IF_ERROR(co_await at.session.connect(kRequestTimeout));
  std::vector<std::string> hosts(1, machine.name());
  if (all.second_disks.contains(machine.number()))
    hosts.push_back(all.world->machine(all.second_disks[machine.number()]).name());
  std::vector<NodeId> nodes;
  for (const std::string& host : hosts) {
    CO_ASSIGN_OR_RETURN(const NodeId node, co_await find_node(at, host));
    nodes.push_back(node);
  }
  if (at.env.now() < start) CO_RETURN_IF_ERROR(co_await sleep_for(at.env, start - at.env.now()));
  if (all.by_force) co_return co_await evict_by_force(at, nodes);
  co_return co_await evict_normally(at, nodes, all);
}

// Evicts the machines one after another. Each session may lead to another node.
Task<void> evicting_administrator(Env& env, Evictions* all, std::vector<Machine*> machines) {
  const auto spread_ms = static_cast<std::uint64_t>(to_ms(all->spread));
  const Instant start = env.now() + kConnectedAfter + milliseconds(env.random().below(spread_ms + 1));
  for (Machine* machine : machines) {
    FullClient end(env, all->plan, all->key);
    Status done = co_await evict_machine(end, *machine, start, *all);
    if (done.ok()) {
      all->world->after(Duration(0), [all, machine] { note_eviction(*all, *machine); });
    } else if (done.is(Code::precondition_failed)) {
      ++all->refused;
    } else if (!done.is(Code::cancelled) && all->first_error.empty()) {
      all->first_error = machine->name() + " could not be evicted: " + done.error().to_string();
    }
    co_await end.session.stop();
  }
  ++all->finished;
}

// Waits until every partition has a leader and this many voters.
Task<Status> wait_for_partitions(FullClient& at, std::ptrdiff_t voters) {
  const Instant until = at.env.now() + kLedWithin;
  while (true) {
    auto report = co_await at.session.report(net::status::kPartitions, kRequestTimeout);
    std::size_t missing = 0;
    if (report.ok()) {
      missing = report->partitions_total -
                static_cast<std::size_t>(std::ranges::count_if(report->partitions, [voters](const auto& each) {
                  return std::ranges::count_if(each.members, &net::PartitionReplica::voter) >= voters;
                }));
      if (missing == 0) co_return Status();
    }
    if (at.env.now() >= until && !report.ok()) co_return report.error();
    if (at.env.now() >= until)
      co_return Error(Code::timed_out, std::to_string(missing) + " partitions have no leader or too few voters");
    CO_RETURN_IF_ERROR(co_await sleep_for(at.env, milliseconds(300)));
  }
}

Task<Status> fill_archive(FullClient& at, Evictions& all, Archive& archive) {
  CO_RETURN_IF_ERROR(co_await at.session.connect(kRequestTimeout));
  CO_RETURN_IF_ERROR(co_await wait_for_partitions(at, kPartitionCopies));
  node::AttributeChange change;
  node::FilePolicy& policy = change.policy.emplace();
  policy.replicas = policy.replicas_min = kChunkCopies;
  policy.inline_max = 1 * kKiB;
  policy.chunks.cut = chunker::CutPolicy::fixed(64 * kKiB);
  auto changed = co_await at.names.set("/", true, std::move(change), kRequestTimeout);
  if (!changed.ok()) co_return changed.error();
  for (std::size_t i = 0; i < kArchivedFiles; ++i) {
    ByteVector content(all.with_chunks ? kChunkBytes : kInlineBytes);
    at.env.random().fill(content);
    node::MemorySource source(content);
    node::StoreOptions options;
    options.record_timeout = kRequestTimeout;
    const std::string name = "/f" + std::to_string(i);
    auto stored = co_await at.storer.store(name, source, options);
    if (!stored.ok()) co_return stored.error();
    Archived& kept = archive.files[name];
    kept.content = sha256(content);
    kept.size = content.size();
  }
  co_return Status();
}

Task<void> create_archive(Env& env, Evictions* all, Archive* archive, std::optional<std::string>* first_error) {
  FullClient end(env, all->plan, all->key);
  Status filled = co_await fill_archive(end, *all, *archive);
  co_await end.session.stop();
  first_error->emplace(filled.ok() ? std::string() : filled.error().to_string());
}

Task<void> majority_inspector(Env& env, Evictions* all, std::optional<std::string>* first_error) {
  FullClient end(env, all->plan, all->key);
  Status led = co_await end.session.connect(kLedWithin);
  if (led.ok()) led = co_await wait_for_partitions(end, 1);
  co_await end.session.stop();
  first_error->emplace(led.ok() ? std::string() : led.error().to_string());
}

Task<void> wait_for_missing_copy(Env& env, Evictions* all, bool* reported) {
  FullClient end(env, all->plan, all->key);
  Status waited = co_await end.session.connect(kRequestTimeout);
  net::ReportStatusRequest request(net::status::kEvents);
  while (waited.ok() && !*reported) {
    auto listed = co_await end.session.ask<net::ReportStatus>(request, seconds(1));
    if (listed.ok())
      for (const auto& event : listed->events) *reported = *reported || event.kind == "missing";
    waited = co_await sleep_for(env, milliseconds(250));
  }
  co_await end.session.stop();
}

// Runs the program on a new machine until it reports the result.
template <class Start>
bool succeeds(Run& run, FailureKind otherwise, const std::string& what, Start start) {
  std::optional<std::string> first_error;
  Machine& machine = run.world().add_machine();
  start(machine, &first_error);
  run.world().run_until([&first_error] { return first_error.has_value(); }, seconds(600));
  machine.kill();
  return run.expect(first_error && first_error->empty(), otherwise,
                    what + ": " + first_error.value_or("this took too long"));
}

void add_second_disks(Evictions& all) {
  constexpr std::size_t kMachinesWithTwo = 4;
  for (std::size_t number = 1; number <= all.plan.nodes; ++number)
    all.plan.locations.push_back({.machine = "box" + std::to_string(number), .disk = "disk1"});
  for (std::size_t number = 1; number <= kMachinesWithTwo; ++number) {
    all.plan.locations.push_back({.machine = "box" + std::to_string(number), .disk = "disk2"});
    all.second_disks[number] = ++all.plan.nodes;
  }
}

void evictions(Run& run) {
  World& world = run.make_world(WorldOptions());
  Dice dice = world.dice("evictions");
  Evictions all;
  all.world = &world;
  all.plan.nodes = dice.between(5, 6);
  all.plan.topology = dice.one_in(2) ? dht::Topology::ring : dht::Topology::all_to_all;
  all.by_force = dice.one_in(2);
  all.with_chunks = !all.by_force && dice.one_in(2);  // force may lose chunks
  all.spread = dice.one_in(2) ? Duration(0) : seconds(1);
  all.lost_after = 1 + dice.below(all.plan.nodes - kPartitionCopies);
  all.lost_next = static_cast<std::ptrdiff_t>(dice.below(kPartitionCopies));
  if (world.dice("disks").one_in(3)) add_second_disks(all);
  Archive archive;
  KilledAtEnd killed(world);
  all.key = start_cluster(world, all.plan);
  if (world.failure() != FailureKind::none) return;
  std::vector<Machine*> machines;
  for (std::size_t number = 1; number <= all.plan.nodes - all.second_disks.size(); ++number) {
    all.plan.contacts.insert(number);
    machines.push_back(&world.machine(number));
  }
  auto fill = [&](Machine& at, auto* first_error) { at.start(program(create_archive, &all, &archive, first_error)); };
  if (!succeeds(run, FailureKind::liveness, "the cluster could not be filled", fill)) return;

  for (std::size_t i = machines.size() - 1; i > 0; --i) std::swap(machines[i], machines[dice.below(i + 1)]);
  // By force, as many as may be removed. Otherwise one more, which must be refused.
  std::vector<std::vector<Machine*>> work;
  machines.resize(machines.size() - kPartitionCopies + (all.by_force ? 0 : 1));
  if (all.by_force) work.push_back(machines);
  for (Machine* machine : machines)
    if (!all.by_force) work.push_back({machine});
  std::vector<Machine*> administrators;
  for (const std::vector<Machine*>& own : work) {
    administrators.push_back(&world.add_machine());
    administrators.back()->start(program(evicting_administrator, &all, own));
  }
  const Duration began = world.now();
  auto ended = [&] { return all.lost || all.finished == work.size(); };
  world.run_until(ended, 4 * kEvictWithin);
  for (Machine* administrator : administrators) administrator->kill();
  world.run_for(milliseconds(1));  // the last evicted machine is switched off
  run.measure("ms of evictions", static_cast<std::uint64_t>(to_ms(world.now() - began)));
  run.measure("evicted", all.evicted);
  run.measure("refused", all.refused);
  if (!run.expect(ended() && all.first_error.empty(), FailureKind::liveness,
                  all.first_error.empty() ? "an eviction does not end" : all.first_error))
    return;
  auto inspect = [&](Machine& at, auto* first_error) { at.start(program(majority_inspector, &all, first_error)); };
  auto read = [&](Machine& at, auto* first_error) {
    at.start(program(fetch_archive, &world, all.plan, all.key, &archive, first_error));
  };
  if (succeeds(run, FailureKind::safety, "partitions were lost", inspect))
    (void)succeeds(run, FailureKind::safety, "files were lost", read);
}

// The request follows the verdict at once, before the cluster has tried to replace the node's copies.
Task<void> evict_when_dead(Env& env, Evictions* all, Machine* machine, std::optional<Status>* outcome) {
  FullClient end(env, all->plan, all->key);
  Status done = co_await end.session.connect(kRequestTimeout);
  Result<NodeId> node = co_await find_node(end, machine->name());
  if (done.ok() && !node.ok()) done = node.error();
  while (done.ok() && !end.session.dead(*node)) {
    done = co_await sleep_for(env, milliseconds(20));
    if (done.ok()) done = co_await end.session.refresh(kRequestTimeout);
  }
  if (done.ok())
    done = co_await decide_with_retries(end, std::vector<NodeId>(1, *node), net::MembershipState::evicted, false);
  co_await end.session.stop();
  outcome->emplace(std::move(done));
}

// One node returns without its chunks, which the records still name. Then another one dies, and is to be evicted.
void eviction_after_restore(Run& run) {
  World& world = run.make_world(WorldOptions());
  Evictions all;
  all.world = &world;
  all.plan.nodes = 4;
  all.with_chunks = true;
  Archive archive;
  std::optional<Status> outcome;
  KilledAtEnd killed(world);
  all.key = start_cluster(world, all.plan);
  if (world.failure() != FailureKind::none) return;
  Machine &restored = world.machine(3), &dying = world.machine(4);
  all.plan.contacts = {1, 2};
  const Backup empty = restored.drive().back_up();
  auto fill = [&](Machine& at, auto* first_error) { at.start(program(create_archive, &all, &archive, first_error)); };
  if (!succeeds(run, FailureKind::liveness, "the cluster could not be filled", fill)) return;

  restored.power_cut();
  Backup drive = restored.drive().back_up();
  auto holds_chunks = [](const auto& file) { return file.first.starts_with("data/chunks/"); };
  std::erase_if(drive.files, holds_chunks);
  std::ranges::copy_if(empty.files, std::inserter(drive.files, drive.files.end()), holds_chunks);
  restored.drive().restore(drive);
  restored.start();
  world.run_for(world.dice("restore").between(seconds(1), seconds(10)));
  switch_off(dying);
  world.add_machine().start(program(evict_when_dead, &all, &dying, &outcome));
  world.run_until([&outcome] { return outcome.has_value(); }, 2 * kEvictWithin);
  const bool refused = outcome && outcome->is(Code::precondition_failed);
  if (!run.expect(refused || (outcome && outcome->ok()), FailureKind::liveness, "the eviction does not end")) return;
  run.measure("refused", refused ? 1 : 0);
  if (refused) dying.start();
  world.run_for(seconds(5));
  auto read = [&](Machine& at, auto* first_error) {
    at.start(program(fetch_archive, &world, all.plan, all.key, &archive, first_error));
  };
  (void)succeeds(run, FailureKind::safety, "files were lost", read);
}

// A node returns with a disk from before its chunks were stored. Its regular inventory would come too late.
void inventory_after_restore(Run& run) {
  World& world = run.make_world(WorldOptions());
  Evictions all;
  all.world = &world;
  all.plan.nodes = 3;
  all.with_chunks = true;
  Archive archive;
  bool reported = false;
  KilledAtEnd killed(world);
  all.key = start_cluster(world, all.plan);
  if (world.failure() != FailureKind::none) return;
  Machine& restored = world.machine(3);
  all.plan.contacts = {1, 2};
  const Backup empty = restored.drive().back_up();
  auto fill = [&](Machine& at, auto* first_error) { at.start(program(create_archive, &all, &archive, first_error)); };
  if (!succeeds(run, FailureKind::liveness, "the cluster could not be filled", fill)) return;
  // Followers do not see each other's log positions, but all nodes learn of a start.
  restored.restart();
  world.run_for(seconds(5));
  restored.power_cut();
  restored.drive().restore(empty);
  restored.start();
  world.add_machine().start(program(wait_for_missing_copy, &all, &reported));
  world.run_until([&reported] { return reported; }, node::InventoryOptions().first - seconds(5));
  run.expect(reported, FailureKind::liveness, "the copies that a restored disk lacks are not reported at once");
}

const Registration inventory_after_restore_registration(
    "inventory-after-restore", "a node with a restored disk reports its missing copies at once",
    inventory_after_restore);

const Registration eviction_after_restore_registration(
    "eviction-after-restore", "a dead node is evicted while another one lacks its recorded copies: no file is lost",
    eviction_after_restore);

const Registration evictions_registration(
    "evictions", "nodes are evicted at the same moment, or by force in quick succession: no partition is lost",
    evictions);

}  // namespace

}  // namespace vnetfs::sim
