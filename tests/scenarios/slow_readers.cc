// A client overwrites a file in place again and again, while nodes fail. A fetch takes far longer than replaced chunks
// are kept, and must return the version with which it began. Without such a reader, the space is free after minutes.
#include "node/client/transfer/file_reader.h"
#include "node/model/schema/read_hold.h"
#include "tests/scenarios/full_node.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/scenarios/silent_client.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr std::size_t kImageChunk = 32 * kKiB, kImageChunks = 24;
constexpr Duration kImageTimeout = seconds(60), kImageReadPause = seconds(2);
const std::string kImagePath = "/image";

ByteVector image_of(std::uint64_t version) {
  ByteVector bytes;
  Encoder encoder(bytes);
  for (std::uint64_t word = version; bytes.size() < kImageChunk * kImageChunks; word = word * 0x9e3779b97f4a7c15 + 1)
    encoder(word);
  return bytes;
}

Task<Status> overwrite_image(FullClient& client, std::uint64_t version) {
  const ByteVector bytes = image_of(version);
  node::MemorySource source(bytes);
  const node::StoreOptions options;
  CO_RETURN_IF_ERROR(co_await client.storer.write(kImagePath, 0, source, options));
  co_return Status();
}

Task<Status> create_image(Env& env, ClusterPlan plan, node::AccessKeyText key) {
  FullClient client(env, plan, key);
  CO_RETURN_IF_ERROR(co_await client.session.connect(kImageTimeout));
  node::AttributeChange change;
  change.policy.emplace().chunks.cut = chunker::CutPolicy::fixed(kImageChunk);
  CO_RETURN_IF_ERROR(co_await client.names.set("/", true, change, kImageTimeout));
  const ByteVector bytes = image_of(0);
  node::MemorySource source(bytes);
  const node::StoreOptions options;
  CO_RETURN_IF_ERROR(co_await client.storer.store(kImagePath, source, options));
  co_await client.session.stop();
  co_return Status();
}

Task<void> keep_overwriting(Env& env, ClusterPlan plan, node::AccessKeyText key, const bool* stopping) {
  FullClient client(env, plan, key);
  Status alive = co_await client.session.connect(kImageTimeout);
  for (std::uint64_t version = 1; alive.ok() && !*stopping; ++version) {
    alive = co_await sleep_up_to(env, 150'000);
    if (alive.ok()) (void)(co_await overwrite_image(client, version)).ok();
  }
  co_await client.session.stop();
}

// Outages are shorter than its patience.
Task<Result<Buffer>> read_patiently(Env& env, node::FileReader& reader, std::size_t chunk) {
  const Instant until = env.now() + kImageTimeout;
  while (true) {
    auto bytes = co_await reader.read(chunk * kImageChunk, kImageChunk);
    if (bytes.ok() || env.now() >= until) co_return bytes;
    CO_RETURN_IF_ERROR(co_await sleep_up_to(env, 2000));
  }
}

Task<Status> read_image(Env& env, FullClient& client) {
  CO_RETURN_IF_ERROR(co_await client.session.connect(kImageTimeout));
  CO_ASSIGN_OR_RETURN(node::OpenedFile file, co_await client.files.open(kImagePath, kImageTimeout));
  node::FileReader reader(env, client.files, client.holders, std::move(file));
  ByteVector content;
  const std::size_t pauses_at = env.random().below(kImageChunks - 1);
  for (std::size_t chunk = 0; chunk < kImageChunks; ++chunk) {
    CO_ASSIGN_OR_RETURN(const Buffer bytes, co_await read_patiently(env, reader, chunk));
    std::ranges::copy(bytes.view(), std::back_inserter(content));
    const Duration pause = chunk == pauses_at ? 2 * node::kReadHoldKept : kImageReadPause;
    CO_RETURN_IF_ERROR(co_await sleep_for(env, pause));
  }
  if (content != image_of(load_le<std::uint64_t>(content.data()))) co_return Error(Code::damaged, "mixed versions");
  co_return Status();
}

Task<Status> read_slowly(Env& env, ClusterPlan plan, node::AccessKeyText key) {
  FullClient client(env, plan, key);
  const Status read = co_await read_image(env, client);
  co_await client.session.stop();
  co_return read;
}

// Returns whether a chunk that is overwritten now can still be read after the time.
Task<Result<bool>> outlives(Env& env, ClusterPlan plan, node::AccessKeyText key, Duration time) {
  FullClient client(env, plan, key);
  CO_RETURN_IF_ERROR(co_await client.session.connect(kImageTimeout));
  CO_ASSIGN_OR_RETURN(node::OpenedFile file, co_await client.files.open(kImagePath, kImageTimeout));
  node::ReadOptions options;
  options.holds_content = false;
  node::FileReader reader(env, client.files, client.holders, std::move(file), options);
  CO_RETURN_IF_ERROR(co_await overwrite_image(client, UINT32_MAX));
  CO_RETURN_IF_ERROR(co_await sleep_for(env, time));
  const auto bytes = co_await reader.read(0, kImageChunk);
  co_await client.session.stop();
  if (!bytes.ok() && !bytes.is(Code::not_found)) co_return bytes.error();
  co_return bytes.ok();
}

void slow_readers(Run& run) {
  World& world = run.make_world(WorldOptions());
  bool stopping = false;
  KilledAtEnd killed(world);
  ClusterPlan plan;
  plan.partitions = 2;
  plan.reclaim_grace = std::chrono::hours(1);
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  const Status created = world.run(world.add_machine("creator"), create_image, plan, key);
  if (!run.expect(created.ok(), FailureKind::liveness, created.ok() ? "" : created.error().to_string())) return;
  Machine& writer = world.add_machine("writer");
  writer.start(program(keep_overwriting, plan, key, &stopping));
  FaultInjectorOptions faults;
  faults.machines = {"m1", "m2", "m3"};
  faults.pause_max = faults.lasts_max = seconds(8);
  faults.disk_full = 0;
  // A node that restarts counts the ages of records anew, so with many restarts nothing is ever erased.
  faults.kill = faults.power_cut = faults.stop = faults.restart = 0.05;
  run.inject_faults(faults);
  const Status read = world.run(world.add_machine("reader"), read_slowly, plan, key);
  if (!run.expect(read.ok(), FailureKind::safety, read.ok() ? "" : read.error().to_string())) return;
  run.stop_faults();
  stopping = true;
  world.run_until([&writer] { return !writer.running(); }, seconds(300));
  world.run_for(seconds(60));
  const auto kept = world.run(world.add_machine("checker"), outlives, plan, key, node::kReadHoldKept * 7 / 5);
  if (!run.expect(kept.ok(), FailureKind::liveness, kept.ok() ? "" : kept.error().to_string())) return;
  run.expect(!*kept, FailureKind::liveness, "overwritten chunks are kept although no client reads them");
}

const Registration slow_readers_registration("slow-readers", "overwritten chunks are erased soon, unless they are read",
                                             slow_readers);

}  // namespace

}  // namespace vnetfs::sim
