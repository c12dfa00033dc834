// After any loss of nodes and disks the cluster recovers by itself: every chunk has its copies on its owners, disks and
// records agree, and deleted or abandoned data takes no space. Meanwhile clients store, fetch and delete.
#include <algorithm>
#include <set>

#include "base/hash.h"
#include "node/client/remote/remote_namespace.h"
#include "node/server/namespace/consistency_check.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/repair_node.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kRemovalTimeout = seconds(10);
constexpr Duration kBetweenLosses = seconds(12);

struct ClusterShape {
  std::size_t nodes_min = 4, nodes_max = 6;  // at the beginning
  std::size_t members_max = 8;               // at any time
  std::size_t ever = 12;
  std::size_t away_max = 1;  // nodes that are absent for long, at the same time
  std::size_t clients = 1;
  std::uint32_t partitions = 8;
  std::uint32_t chunk_bytes = 32 * kKiB;
  std::size_t file_max = 120'000;
  std::uint64_t stores = 5, fetches = 3;  // of ten operations of a client; the rest are removals
  bool proven = true;
  int rounds = 14;
  Duration round = seconds(4);
  Duration order_within = seconds(240);
};

struct StoredFile {
  Id content;
  std::size_t size = 0;
};
struct ClientFiles {
  const ClusterShape& shape;
  std::map<std::string, StoredFile> files;
  std::uint64_t next = 0, stored = 0, failed = 0, fetched = 0, removed = 0;
};

ByteVector some_content(Random& random, std::size_t size_max) {
  ByteVector content(static_cast<std::size_t>(random.below(size_max)));
  random.fill(content);
  return content;
}

Task<Status> store_random(Env& env, ClientEndpoint& client, ClientFiles& expected) {
  std::string name = "/f" + std::to_string(expected.next++);
  ByteVector content = some_content(env.random(), expected.shape.file_max);
  node::MemorySource source(content);
  node::StoreOptions options;
  options.send.slow_after = milliseconds(500);
  options.send.put_timeout = seconds(3);
  options.send.sync_timeout = seconds(5);
  if (env.random().chance(0.2)) options.send.probe_from = 0;
  auto stored = co_await client.storer.store(name, source, options);
  ++(stored.ok() ? expected.stored : expected.failed);
  if (!stored.ok()) co_return stored.error();
  StoredFile kept;
  kept.content = sha256(content);
  kept.size = content.size();
  expected.files[name] = kept;
  co_return Status();
}

Task<Status> remove_stored(Env& env, ClientEndpoint& client, ClientFiles& expected, std::string name) {
  // The outcome of the removal does not matter: the file is not checked any more.
  expected.files.erase(name);
  node::RemoteNamespace names(env, client.files);
  CO_RETURN_IF_ERROR(co_await names.remove(std::move(name), node::RemoveWhat::file, kRemovalTimeout));
  ++expected.removed;
  co_return Status();
}

Task<Status> read_one(World* world, ClientEndpoint& client, ClientFiles& expected, std::string name, StoredFile kept) {
  node::MemorySink sink;
  node::FetchOptions options;
  options.read.get_timeout = seconds(3);
  auto fetched = co_await client.fetcher.fetch(name, sink, options);
  if (!fetched.ok()) {
    // Another operation may be removing it.
    if (fetched.is(Code::not_found) && expected.files.contains(name))
      world->violation(FailureKind::safety, name + " was acknowledged and was not found");
    co_return fetched.error();
  }
  ++expected.fetched;
  ByteVector content = sink.take();
  if (content.size() != kept.size || sha256(content) != kept.content)
    world->violation(FailureKind::safety, name + " returned wrong bytes");
  co_return Status();
}

Task<void> client_loop(Env& env, World* world, Roster* roster, ClientFiles* expected, std::size_t number) {
  RosterView view(*roster);
  ClientEndpoint end(env, roster->facts(), number, &view);
  Status done;
  while (!done.is(Code::cancelled)) {
    std::uint64_t what = env.random().below(10);
    if (what < expected->shape.stores || expected->files.empty()) {
      done = co_await store_random(env, end, *expected);
    } else {
      auto chosen = expected->files.lower_bound("/f" + std::to_string(env.random().below(expected->next)));
      if (chosen == expected->files.end()) chosen = expected->files.begin();
      auto [name, kept] = *chosen;
      if (what < expected->shape.stores + expected->shape.fetches) {
        done = co_await read_one(world, end, *expected, name, kept);
      } else {
        done = co_await remove_stored(env, end, *expected, name);
      }
    }
    if (done.is(Code::cancelled)) break;
    done = co_await sleep_for(env, milliseconds(env.random().below(300)));
  }
  co_await end.stop();
}

// Compares all records with all disks.
class ConsistencyChecker {
 public:
  ConsistencyChecker(World& world, Roster& roster) : world_(world), roster_(roster) {}

  // The first deviation from the desired state; empty if there is none.
  std::string problem() {
    std::string pending = unfinished_record();
    if (!pending.empty()) return pending;
    gather();
    for (const ChunkId& chunk : referred_)
      if (!chunks_.contains(chunk)) return "chunk " + chunk.short_hex() + ": referenced, but without a record";
    for (const auto& [chunk, record] : chunks_) {
      std::string wrong = problem_of(chunk, record);
      if (!wrong.empty()) return "chunk " + chunk.short_hex() + ": " + wrong;
    }
    for (std::size_t number : roster_.members()) {
      node::ChunkStore* store = store_of(number);
      if (store == nullptr) return "node " + std::to_string(number) + " is not open";
      for (const ChunkId& chunk : store->list(std::nullopt, SIZE_MAX)) {
        auto record = chunks_.find(chunk);
        if (record == chunks_.end() || !node::holder_of(record->second, roster_.id(number)))
          return "node " + std::to_string(number) + " holds chunk " + chunk.short_hex() + ", which no record mentions";
      }
    }
    return "";
  }
  // Whether every referenced chunk on this node has another copy now.
  bool can_spare(std::size_t number) {
    gather();
    const NodeId self = roster_.id(number);
    for (const auto& [chunk, record] : chunks_) {
      if (!node::holder_of(record, self) || !referred_.contains(chunk)) continue;
      auto there = [&](const node::Holder& holder) {
        node::ChunkStore* store = holder.node == self ? nullptr : store_of(holder.node);
        return store != nullptr && store->has(chunk);
      };
      if (std::ranges::none_of(record.holders, there)) return false;
    }
    return true;
  }
  // Whether a referenced chunk has no copy at all.
  bool lost() {
    gather();
    return std::ranges::any_of(referred_, [this](const ChunkId& chunk) {
      return std::ranges::none_of(roster_.members(), [&](std::size_t number) {
        node::ChunkStore* store = store_of(number);
        return store != nullptr && store->has(chunk);
      });
    });
  }
  std::size_t chunks() const { return chunks_.size(); }
  node::ChunkStore* store_of(std::size_t number) {
    Machine* machine = world_.find_machine("m" + std::to_string(number));
    if (machine == nullptr || !machine->running()) return nullptr;
    auto* program = dynamic_cast<RepairNode*>(machine->program());
    return program ? program->store() : nullptr;
  }

 private:
  node::ChunkStore* store_of(const NodeId& node) {
    for (std::size_t number : roster_.members())
      if (roster_.id(number) == node) return store_of(number);
    return nullptr;
  }

  template <typename F>
  void visit(F f) {
    dht::LocalPartitions& partitions = *roster_.facts().partitions;
    for (dht::PartitionNumber partition = 0; partition < partitions.count(); ++partition)
      partitions.partition(partition).records().visit(dht::Key(), f);
  }
  void gather() {
    chunks_.clear();
    referred_.clear();
    visit([this](const dht::PackedRecord& record) {
      const dht::KeyView key = record.key();
      if (node::name_in(key.name, node::RecordKind::reference)) referred_.insert(key.partition_key);
      auto chunk = node::chunk_record_in(record);
      CHECK(chunk.ok());
      if (*chunk) chunks_[key.partition_key] = std::move(**chunk);
      return true;
    });
  }
  std::string unfinished_record() {
    std::string pending;
    visit([&pending](const dht::PackedRecord& record) {
      const ByteView name = record.key().name;
      if (node::name_in(name, node::RecordKind::reference)) {
        auto reference = node::decode_record<node::Reference>(record.value());
        if (!reference.ok() || !reference->confirmed) pending = "a reference is not confirmed";
      }
      if (node::name_in(name, node::RecordKind::upload)) pending = "an upload is not finished";
      if (node::name_in(name, node::RecordKind::release)) pending = "a release is not finished";
      return pending.empty();
    });
    return pending;
  }

  std::string problem_of(const ChunkId& chunk, const node::ChunkRecord& record) {
    if (!referred_.contains(chunk)) return "not referenced";
    if (record.unreferenced_since != 0) return "condemned although it is referenced";
    if (!record.drops.empty()) return "copies that are to be erased";
    if (record.replicas != node::FilePolicy().replicas) return std::to_string(record.replicas) + " copies requested";
    std::vector<NodeId> owners = roster_.ring().owners(chunk, record.replicas), holders;
    for (const node::Holder& holder : record.holders) holders.push_back(holder.node);
    std::sort(owners.begin(), owners.end());
    if (owners != holders)
      return std::to_string(holders.size()) + " holders differ from its " + std::to_string(owners.size()) + " owners";
    for (const NodeId& holder : holders) {
      node::ChunkStore* store = store_of(holder);
      if (store == nullptr || !store->has(chunk)) return "missing on a holder";
    }
    return "";
  }

  World& world_;
  Roster& roster_;
  std::map<ChunkId, node::ChunkRecord> chunks_;
  std::set<ChunkId> referred_;
};

// Membership changes and losses of disks, one at a time.
class NodeFaults {
 public:
  NodeFaults(World& world, Roster& roster, ConsistencyChecker& checker, const ClusterShape& shape)
      : world_(world), roster_(roster), checker_(checker), shape_(shape), dice_(world.dice("fate")) {}

  void start_node(std::size_t number) {
    Machine& machine = world_.add_machine("m" + std::to_string(number));
    roster_.join(number);
    machine.keep_running(milliseconds(300));
    Roster* roster = &roster_;
    machine.start([roster, number](Env& env) -> std::unique_ptr<Program> {
      return std::make_unique<RepairNode>(env, *roster, number);
    });
    next_ = std::max(next_, number + 1);
  }

  void act() {
    bring_back();
    std::vector<std::size_t> members = roster_.members();
    std::size_t victim = members[dice_.below(members.size())];
    switch (dice_.below(5)) {
      case 0:
        if (next_ <= shape_.ever && members.size() < shape_.members_max) start_node(next_);
        break;
      case 1:
        // A long absence: other nodes take over its data, then it returns with everything it had.
        if (away_.size() < shape_.away_max && !away_.contains(victim) && members.size() > 4) {
          away_[victim] = world_.now() + seconds(dice_.between(3, 25));
          machine(victim).keep_running(std::chrono::hours(10));
          machine(victim).kill();
        }
        break;
      case 2:
        lose(victim, members.size());
        break;
      case 3:
        if (draining_ == 0 && members.size() > 5 && !away_.contains(victim)) {
          draining_ = victim;
          roster_.drain(victim);
        }
        break;
      default:
        forget_copy(victim);
    }
    remove_drained();
  }
  void bring_back(bool now = false) {
    for (auto& [number, until] : away_) {
      if (world_.now() < until && !now) continue;
      machine(number).keep_running(milliseconds(300));
      if (!machine(number).running()) machine(number).start();
      until = Duration(0);
    }
    std::erase_if(away_, [](const auto& gone) { return gone.second == Duration(0); });
  }
  // A drained node leaves when it is empty.
  void remove_drained() {
    if (draining_ == 0) return;
    node::ChunkStore* store = checker_.store_of(draining_);
    if (store == nullptr || store->stats().values > 0) return;
    roster_.leave(draining_);
    machine(draining_).keep_running(std::chrono::hours(10));
    machine(draining_).kill();
    draining_ = 0;
    ++drained;
  }
  bool drains() const { return draining_ != 0; }

  std::uint64_t lost = 0, drained = 0, forgotten = 0;

 private:
  Machine& machine(std::size_t number) { return *world_.find_machine("m" + std::to_string(number)); }

  // A disk is lost for good and a new node replaces it. Files that are stored meanwhile may have only two copies: the
  // next loss has to wait until this is detected.
  void lose(std::size_t victim, std::size_t members) {
    bool possible = next_ <= shape_.ever && members > 3 && !away_.contains(victim) && victim != draining_;
    if (!possible || world_.now() < next_loss_ || !checker_.can_spare(victim)) return;
    next_loss_ = world_.now() + kBetweenLosses;
    machine(victim).keep_running(std::chrono::hours(10));
    machine(victim).kill();
    roster_.leave(victim);
    start_node(next_);
    ++lost;
  }

  // A copy disappears without any notification.
  void forget_copy(std::size_t victim) {
    node::ChunkStore* store = checker_.store_of(victim);
    if (store == nullptr || world_.now() < next_loss_ || !checker_.can_spare(victim)) return;
    std::vector<ChunkId> held = store->list(std::nullopt, SIZE_MAX);
    if (held.empty()) return;
    next_loss_ = world_.now() + kBetweenLosses;
    auto erase = [](node::ChunkStore* from, ChunkId chunk) -> Task<void> {
      (void)(co_await from->erase(chunk, node::CopyNumber(from->epoch(), node::CopyNumber::kSequenceMax))).ok();
    };
    machine(victim).spawn(erase(store, held[dice_.below(held.size())]));
    ++forgotten;
  }

  World& world_;
  Roster& roster_;
  ConsistencyChecker& checker_;
  const ClusterShape& shape_;
  Dice dice_;
  std::size_t next_ = 1, draining_ = 0;
  std::map<std::size_t, Duration> away_;  // until this time
  Duration next_loss_{0};
};

Task<void> read_all_files(Env& env, World* world, Roster* roster, ClientFiles* expected, std::size_t number,
                          std::optional<std::string>* first_error) {
  RosterView view(*roster);
  ClientEndpoint end(env, roster->facts(), number, &view);
  std::string first;
  for (const auto& [name, kept] : expected->files) {
    const Instant give_up = env.now() + seconds(30);
    Status read;
    do {
      read = co_await read_one(world, end, *expected, name, kept);
      if (!read.ok()) (void)(co_await sleep_for(env, milliseconds(100))).ok();
    } while (!read.ok() && env.now() < give_up);
    if (!read.ok() && first.empty()) first = name + ": " + read.error().to_string();
  }
  co_await end.stop();
  first_error->emplace(first);
}

ClusterFacts facts_of(std::uint64_t seed, const ClusterShape& shape, dht::LocalPartitions& partitions) {
  ClusterFacts facts;
  facts.seed = seed;
  facts.nodes = shape.ever;
  facts.partitions = &partitions;
  facts.proven = shape.proven;
  facts.records.delay_max = milliseconds(3);
  facts.records.busy = 0.01;
  facts.records.unknown_done = 0.01;
  facts.records.unknown_not_done = 0.01;
  return facts;
}

// Any process may be killed at any time.
void crash_one(World& world, Roster& roster, Dice& dice) {
  std::vector<std::size_t> members = roster.members();
  Machine& machine = *world.find_machine("m" + std::to_string(members[dice.below(members.size())]));
  if (!machine.running()) return;
  dice.one_in(2) ? machine.power_cut() : machine.kill();
  machine.start();
}

void run_repair(Run& run, const ClusterShape& shape) {
  WorldOptions options;
  options.clock_ratio_max = 1.25;
  options.buggify_sites = 0.2;
  World& world = run.make_world(options);
  Dice dice = world.dice("heals");
  dht::LocalPartitions partitions(shape.partitions);
  ClusterFacts facts = facts_of(run.seed(), shape, partitions);
  node::FilePolicy policy;
  policy.chunks.cut = chunker::CutPolicy::fixed(shape.chunk_bytes);
  policy.inline_max = 1 * kKiB;
  make_root(world, world.add_machine("founder"), partitions, policy);
  Roster roster(facts);
  ConsistencyChecker checker(world, roster);
  NodeFaults node_faults(world, roster, checker, shape);
  ClientFiles expected{shape, {}};
  std::optional<std::string> first_error;
  KilledAtEnd ending(world);
  const std::size_t nodes = dice.between(shape.nodes_min, shape.nodes_max);
  FaultInjectorOptions fault_options;
  for (std::size_t number = 1; number <= nodes; ++number) {
    node_faults.start_node(number);
    fault_options.machines.push_back("m" + std::to_string(number));
  }
  world.every(milliseconds(200), [&] { roster.look(world); });
  for (std::size_t i = 1; i <= shape.clients; ++i)
    world.add_machine("client" + std::to_string(i))
        .start(program(client_loop, &world, &roster, &expected, shape.ever + i));
  world.run_for(seconds(5));
  // Only NodeFaults removes nodes: the fault injector might restart one that is gone for good.
  fault_options.kill = fault_options.power_cut = fault_options.stop = fault_options.restart = 0;
  run.inject_faults(fault_options);
  for (int round = 0; round < shape.rounds && world.failure() == FailureKind::none; ++round) {
    world.run_for(shape.round);
    if (dice.one_in(2)) crash_one(world, roster, dice);
    node_faults.act();
  }
  run.stop_faults();
  for (std::size_t i = 1; i <= shape.clients; ++i) world.find_machine("client" + std::to_string(i))->kill();
  node_faults.bring_back(true);
  run.measure("stored", expected.stored);
  run.measure("removed", expected.removed);
  run.measure("failed", expected.failed);
  run.measure("disks lost", node_faults.lost);
  run.measure("nodes drained", node_faults.drained);
  run.measure("copies vanished", node_faults.forgotten);
  run.expect(expected.stored >= 5, FailureKind::liveness, "too few files could be stored");
  if (world.failure() != FailureKind::none) return;

  std::string problem = "no check was made";
  Duration began = world.now();
  while (!problem.empty() && world.now() - began < shape.order_within && world.failure() == FailureKind::none) {
    world.run_for(seconds(2));
    node_faults.remove_drained();
    problem = checker.problem();
    if (problem.empty() && node_faults.drains()) problem = "a node is still draining";
  }
  run.measure("seconds to order", static_cast<std::uint64_t>(to_seconds(world.now() - began)));
  run.measure("chunks", checker.chunks());
  const FailureKind otherwise = !problem.empty() && checker.lost() ? FailureKind::safety : FailureKind::liveness;
  if (!run.expect(problem.empty(), otherwise, "not repaired:  " + problem)) return;
  world.add_machine("reader").start(
      program(read_all_files, &world, &roster, &expected, shape.ever + shape.clients + 1, &first_error));
  world.run_until([&first_error] { return first_error.has_value(); }, seconds(300));
  run.expect(first_error && first_error->empty(), FailureKind::safety,
             first_error ? *first_error : "reading all files took too long");
}

// Loses one of several nodes, each with the same amount of data, and measures the time until every chunk has all its
// copies.
constexpr std::size_t kFilesPerNode = 12;
constexpr std::size_t kFileBytes = 1 << 20;

Task<void> fill(Env& env, Roster* roster, std::size_t files, bool* filled) {
  RosterView view(*roster);
  ClientEndpoint end(env, roster->facts(), roster->facts().nodes + 1, &view);
  for (std::size_t i = 0; i < files; ++i) {
    ByteVector content(kFileBytes);
    env.random().fill(content);
    node::MemorySource source(content);
    node::StoreOptions options;
    auto stored = co_await end.storer.store("/f" + std::to_string(i), source, options);
    CHECK_MSG(stored.ok() || stored.is(Code::cancelled), "a file cannot be stored");
    if (!stored.ok()) break;
  }
  co_await end.stop();
  *filled = true;
}

void one_of(Run& run, std::size_t nodes) {
  WorldOptions options;
  options.log_level = LogLevel::error;
  options.drive.bytes_per_second = 40'000'000;
  options.network.bytes_per_second = 100'000'000;
  World& world = run.make_world(options);
  ClusterShape shape;
  shape.ever = nodes;
  dht::LocalPartitions partitions(64);
  ClusterFacts facts = facts_of(run.seed(), shape, partitions);
  facts.records.busy = facts.records.unknown_done = facts.records.unknown_not_done = 0;
  node::FilePolicy policy;
  policy.chunks.cut = chunker::CutPolicy::fixed(256 * kKiB);
  make_root(world, world.add_machine("founder"), partitions, policy);
  Roster roster(facts);
  ConsistencyChecker checker(world, roster);
  NodeFaults node_faults(world, roster, checker, shape);
  KilledAtEnd ending(world);
  for (std::size_t number = 1; number <= nodes; ++number) node_faults.start_node(number);
  world.every(milliseconds(100), [&] { roster.look(world); });
  bool filled = false;
  world.add_machine("client").start(program(fill, &roster, nodes * kFilesPerNode, &filled));
  auto in_order = [&](Duration within) {
    const Duration began = world.now();
    while (!checker.problem().empty() && world.now() - began < within) world.run_for(milliseconds(50));
    return world.now() - began;
  };
  world.run_until([&filled] { return filled; }, seconds(600));
  run.expect(filled, FailureKind::liveness, "the cluster could not be filled");
  in_order(seconds(120));
  // Afterwards no client slows the copies down.
  world.run_for(seconds(2));
  const std::uint64_t held = checker.store_of(1)->stats().live_bytes;
  world.find_machine("m1")->keep_running(std::chrono::hours(10));
  world.find_machine("m1")->kill();
  roster.leave(1);
  Duration took = in_order(seconds(120));
  run.expect(checker.problem().empty(), FailureKind::liveness, "not repaired:  " + checker.problem());
  run.measure("KiB on the lost node", held / kKiB);
  run.measure("ms to full redundancy", static_cast<std::uint64_t>(to_ms(took)));
}

ClusterShape small() { return ClusterShape(); }
ClusterShape dozen() {
  ClusterShape shape;
  shape.nodes_min = shape.nodes_max = 12;
  shape.members_max = 16;
  shape.ever = 30;
  shape.away_max = 2;
  shape.clients = 6;
  shape.partitions = 32;
  shape.rounds = 20;
  return shape;
}
ClusterShape fifty() {
  ClusterShape shape = dozen();
  shape.nodes_min = shape.nodes_max = 50;
  shape.members_max = 60;
  shape.ever = 90;
  shape.clients = 50;
  shape.partitions = 128;
  shape.chunk_bytes = 4 * kKiB;
  shape.file_max = 32'000;
  shape.proven = false;
  shape.rounds = 16;
  shape.round = milliseconds(2500);
  shape.stores = 6;
  shape.order_within = seconds(600);
  return shape;
}

const Registration dozen_nodes("repair-12-nodes",
                               "losses of nodes and disks are repaired: 12 nodes, 6 clients, some hundred chunks",
                               [](Run& run) { run_repair(run, dozen()); });
const Registration fifty_nodes(
    "repair-50-nodes", "losses of nodes and disks are repaired: 50 nodes, 50 clients, 20,000 chunks",
    [](Run& run) { run_repair(run, fifty()); }, ScenarioKind::benchmark);
const Registration of_five(
    "repair-time-5", "time to full redundancy after the loss of one of 5 nodes", [](Run& run) { one_of(run, 5); },
    ScenarioKind::benchmark);
const Registration of_ten(
    "repair-time-10", "time to full redundancy after the loss of one of 10 nodes", [](Run& run) { one_of(run, 10); },
    ScenarioKind::benchmark);
const Registration of_twenty(
    "repair-time-20", "time to full redundancy after the loss of one of 20 nodes", [](Run& run) { one_of(run, 20); },
    ScenarioKind::benchmark);
const Registration repair_registration("repair",
                                       "losses of nodes and disks are repaired, and deleted data is reclaimed",
                                       [](Run& run) { run_repair(run, small()); });

}  // namespace

}  // namespace vnetfs::sim
