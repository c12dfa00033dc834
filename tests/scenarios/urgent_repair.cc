// Clients keep all disks busy while the copies of a lost node are restored slowly, since clients have priority. Then a
// second node dies: chunks with only one copy left must be copied at once.
#include <algorithm>

#include "node/model/schema/keys.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/repair_node.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kBusyNodes = 6, kBusyClients = 4;
constexpr std::size_t kLargeFiles = 80, kLargeBytes = 1 << 20, kSmallBytes = 20'000;
constexpr std::size_t kLargeChunk = 256 * kKiB, kBackgroundReads = 40;
constexpr Duration kBackgroundReadMax = seconds(1);
// Time to detect the death, scan all records and copy the endangered chunks.
constexpr Duration kEndangeredMax = seconds(4);

struct BusyLoad {
  std::size_t filled = 0;  // clients that have stored their initial files
  std::uint64_t served = 0;
};

Task<Status> store_random(Env& env, ClientEndpoint& client, std::string name, std::size_t size) {
  ByteVector content(size);
  env.random().fill(content);
  node::MemorySource source(content);
  auto stored = co_await client.storer.store(std::move(name), source, node::StoreOptions());
  if (!stored.ok()) co_return stored.error();
  co_return Status();
}

Task<void> busy_client(Env& env, Roster* roster, std::size_t number, BusyLoad* load) {
  RosterView view(*roster);
  ClientEndpoint end(env, roster->facts(), kBusyNodes + 1 + number, &view);
  const std::string mine = "/" + std::to_string(number) + "-";
  Status done;
  for (std::size_t i = 0; i < kLargeFiles / kBusyClients && !done.is(Code::cancelled); ++i)
    done = co_await store_random(env, end, mine + "large" + std::to_string(i), kLargeBytes);
  ++load->filled;
  for (std::size_t i = 0; !done.is(Code::cancelled); ++i) {
    const std::string name = mine + std::to_string(i);
    done = co_await store_random(env, end, name, kSmallBytes);
    if (!done.ok()) continue;
    node::MemorySink sink;
    auto fetched = co_await end.fetcher.fetch(name, sink, node::FetchOptions());
    done = fetched.ok() ? Status() : Status(fetched.error());
    ++load->served;
  }
  co_await end.stop();
}

// A client that marks its reads as background copies, which normally yield to clients.
Task<void> background_reader(Env& env, Roster* roster, NodeId node, std::vector<ChunkId> chunks,
                             std::optional<Status>* read) {
  RosterView view(*roster);
  ClientEndpoint end(env, roster->facts(), kBusyNodes + 2 + kBusyClients, &view);
  Status all;
  for (const ChunkId& chunk : chunks) {
    auto held = co_await end.end.holders.get_to_copy(node, chunk, seconds(10));
    if (!held.ok()) all = held.error();
  }
  co_await end.stop();
  read->emplace(std::move(all));
}

std::vector<std::pair<ChunkId, node::ChunkRecord>> chunks_of(const Roster& roster) {
  std::vector<std::pair<ChunkId, node::ChunkRecord>> chunks;
  auto take = [&chunks](const dht::PackedRecord& record) {
    auto chunk = node::chunk_record_in(record);
    CHECK(chunk.ok());
    if (*chunk && (*chunk)->unreferenced_since == 0) chunks.emplace_back(record.key().partition_key, **chunk);
    return true;
  };
  dht::LocalPartitions& partitions = *roster.facts().partitions;
  for (dht::PartitionNumber partition = 0; partition < partitions.count(); ++partition)
    partitions.partition(partition).records().visit(dht::Key(), take);
  return chunks;
}

// The number of chunks with fewer copies on healthy nodes than this.
std::size_t chunks_below(const Roster& roster, std::size_t copies) {
  auto well = [&roster](const node::Holder& holder) {
    return roster.health(holder.node) == node::HolderState::available;
  };
  auto below = [&](const auto& chunk) {
    return static_cast<std::size_t>(std::ranges::count_if(chunk.second.holders, well)) < copies;
  };
  return static_cast<std::size_t>(std::ranges::count_if(chunks_of(roster), below));
}

// Checks that reads marked as background copies are not delayed for long while clients are busy.
void check_background_reads(Run& run, Roster& roster, std::size_t number) {
  std::vector<ChunkId> large;
  for (const auto& [chunk, record] : chunks_of(roster))
    if (record.stored_size > kLargeChunk / 2 && node::holder_of(record, roster.id(number)) &&
        large.size() < kBackgroundReads)
      large.push_back(chunk);
  std::optional<Status> read;
  World& world = run.world();
  const Duration began = world.now();
  world.add_machine("rude").start(program(background_reader, &roster, roster.id(number), std::move(large), &read));
  world.run_until([&read] { return read.has_value(); }, seconds(60));
  run.measure("ms for a rude client", static_cast<std::uint64_t>(to_ms(world.now() - began)));
  run.expect(read && read->ok() && world.now() - began < kBackgroundReadMax, FailureKind::liveness,
             "a background read waited too long for clients");
}

void start_node(World& world, Roster& roster, std::size_t number) {
  roster.join(number);
  Roster* all = &roster;
  world.add_machine("m" + std::to_string(number)).start([all, number](Env& env) -> std::unique_ptr<Program> {
    return std::make_unique<RepairNode>(env, *all, number);
  });
}

void endangered(Run& run) {
  WorldOptions options;
  options.log_level = LogLevel::error;
  options.drive.bytes_per_second = 40'000'000;
  World& world = run.make_world(options);
  dht::LocalPartitions partitions(32);
  ClusterFacts facts;
  facts.seed = run.seed();
  facts.nodes = kBusyNodes + 1;
  facts.partitions = &partitions;
  node::FilePolicy policy;
  policy.chunks.cut = chunker::CutPolicy::fixed(kLargeChunk);
  policy.inline_max = 1 * kKiB;
  make_root(world, world.add_machine("founder"), partitions, policy);
  Roster roster(facts);
  BusyLoad load;
  KilledAtEnd ending(world);
  for (std::size_t number = 1; number <= kBusyNodes; ++number) start_node(world, roster, number);
  world.every(milliseconds(100), [&] { roster.look(world); });
  for (std::size_t i = 1; i <= kBusyClients; ++i)
    world.add_machine("client" + std::to_string(i)).start(program(busy_client, &roster, i, &load));
  const bool filled = world.run_until([&] { return load.filled == kBusyClients; }, seconds(300));
  if (!run.expect(filled, FailureKind::liveness, "the cluster could not be filled")) return;
  world.run_for(seconds(5));

  world.find_machine("m1")->kill();
  roster.leave(1);
  start_node(world, roster, kBusyNodes + 1);
  world.run_for(seconds(3));
  check_background_reads(run, roster, 3);
  run.measure("under-replicated chunks", chunks_below(roster, 3));
  const std::uint64_t served = load.served;
  const Duration began = world.now();
  world.find_machine("m2")->kill();
  world.run_until([&] { return roster.silent() == 1; }, seconds(5));
  run.measure("endangered", chunks_below(roster, 2));
  auto safe = [&] { return chunks_below(roster, 2) == 0; };
  while (!safe() && world.now() - began < seconds(120)) world.run_for(milliseconds(50));
  const Duration took = world.now() - began;
  run.measure("ms until all have two copies", static_cast<std::uint64_t>(to_ms(took)));
  run.measure("under-replicated chunks then", chunks_below(roster, 3));
  run.measure("served meanwhile", load.served - served);
  run.expect(took < kEndangeredMax, FailureKind::liveness, "chunks with one copy were not copied in time");
}

const Registration urgent_repair_registration("urgent-repair",
                                              "chunks with one copy left are copied at once, even under load",
                                              endangered);

}  // namespace

}  // namespace vnetfs::sim
