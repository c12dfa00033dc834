// Most disks of a cluster return to an earlier state, and continue with --accept-old-data. So some partitions forget
// references and a part of the snapshot index, while others keep the files and snapshots that depend on them. No chunk
// of those may be erased, and the cluster must take snapshots and free space again.
#include <algorithm>

#include "node/model/schema/snapshot.h"
#include "tests/scenarios/deep_check.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/dice.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kRollbackTimeout = seconds(60), kRollbackStateWithin = seconds(400);
constexpr std::size_t kRollbackTrees = 4, kRollbackFiles = 4;

// Each tree has files in `originals`, which are copied, and in `saved`, which has a snapshot.
class RollbackClient {
 public:
  RollbackClient(Env& env, const ClusterPlan& plan, node::AccessKeyText key, Run& run)
      : client_(env, plan, key), partitions_(plan.partitions), run_(run) {}

  Task<Status> before_images() {
    const node::Attributes usual;
    for (std::size_t tree = 0; tree < kRollbackTrees; ++tree) {
      for (const char* kind : kKinds)
        CO_RETURN_IF_ERROR(co_await client_.names.make_directory(directory(kind, tree), true, usual, kRollbackTimeout));
      for (std::size_t file = 0; file < kRollbackFiles; ++file) {
        CO_RETURN_IF_ERROR(co_await store(path("originals", tree, file)));
        CO_RETURN_IF_ERROR(co_await store(path("saved", tree, file)));
      }
    }
    for (std::size_t tree = 0; tree < kRollbackTrees; ++tree)
      CO_RETURN_IF_ERROR(co_await client_.names.create_snapshot(directory("saved", tree), "s", kRollbackTimeout));
    co_return Status();
  }

  Task<Status> after_images() {
    for (std::size_t tree = 0; tree < kRollbackTrees; ++tree)
      for (std::size_t file = 0; file < kRollbackFiles; ++file)
        CO_RETURN_IF_ERROR(
            co_await client_.names.copy(path("originals", tree, file), path("copies", tree, file), kRollbackTimeout));
    CO_RETURN_IF_ERROR(co_await wait_until_none(is_unindexed_snapshot, "a snapshot is not indexed"));
    co_return co_await take_and_delete_snapshot("before");
  }

  Task<Status> after_rollback() {
    CO_RETURN_IF_ERROR(co_await take_and_delete_snapshot("after"));
    CO_RETURN_IF_ERROR(co_await remove_all("saved"));
    for (std::size_t tree = 0; tree < kRollbackTrees; ++tree) {
      const std::string saved = directory("saved", tree);
      for (std::size_t file = 0; file < kRollbackFiles; ++file)
        CO_RETURN_IF_ERROR(co_await verify(saved + "/.snapshots/s/" + std::to_string(file), path("saved", tree, file)));
      CO_RETURN_IF_ERROR(co_await client_.names.delete_snapshot(saved, "s", kRollbackTimeout));
    }
    CO_RETURN_IF_ERROR(co_await remove_all("originals"));
    for (std::size_t tree = 0; tree < kRollbackTrees; ++tree)
      for (std::size_t file = 0; file < kRollbackFiles; ++file) {
        const auto copy = co_await client_.names.stat(path("copies", tree, file), false, kRollbackTimeout);
        if (copy.is(Code::not_found)) continue;
        CO_RETURN_IF_ERROR(co_await verify(path("copies", tree, file), path("originals", tree, file)));
      }
    co_return Status();
  }

  node::Session& session() { return client_.session; }

 private:
  using RecordTest = std::function<bool(const dht::Record&)>;
  static constexpr std::array kKinds = {"originals", "copies", "saved"};

  static std::string directory(std::string kind, std::size_t tree) { return "/" + kind + std::to_string(tree); }
  static std::string path(std::string kind, std::size_t tree, std::size_t file) {
    return directory(kind, tree) + "/" + std::to_string(file);
  }
  static ByteVector content_of(const std::string& file) {
    ByteVector content(70'000);
    Dice(xxh3(as_bytes(file))).fill(content);
    return content;
  }
  static bool is_unindexed_snapshot(const dht::Record& record) {
    if (!node::name_in(record.key, node::RecordKind::snapshot)) return false;
    const auto snapshot = node::decode_record<node::SnapshotRecord>(record.value);
    return snapshot.ok() && !snapshot->contents;
  }
  static bool has_copies(const dht::Record& record) {
    if (!node::name_in(record.key, node::RecordKind::chunk)) return false;
    const auto chunk = node::decode_record<node::ChunkRecord>(record.value);
    return chunk.ok() && chunk->held();
  }

  Task<Status> store(std::string file) {
    const ByteVector content = content_of(file);
    node::MemorySource source(content);
    node::StoreOptions options;
    options.change = client_.names.change(kRollbackTimeout);
    CO_RETURN_IF_ERROR(co_await client_.storer.store(file, source, options));
    co_return Status();
  }

  Task<Status> verify(std::string file, std::string stored_as) {
    node::MemorySink sink;
    const node::FetchOptions options;
    const auto fetched = co_await client_.fetcher.fetch(file, sink, options);
    run_.expect(fetched.ok() && sink.take() == content_of(stored_as), FailureKind::safety, file + " cannot be read");
    CO_RETURN_IF_ERROR(fetched);
    co_return Status();
  }

  Task<Status> take_and_delete_snapshot(std::string name) {
    CO_RETURN_IF_ERROR(co_await client_.names.create_snapshot("/", name, kRollbackTimeout));
    co_return co_await client_.names.delete_snapshot("/", name, kRollbackTimeout);
  }

  Task<Status> wait_until_none(RecordTest matches, std::string otherwise) {
    for (const Instant end = client_.env.now() + kRollbackStateWithin; client_.env.now() < end;) {
      CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, seconds(10)));
      const auto records = co_await read_all_records(client_, partitions_);
      if (records.ok() && std::ranges::none_of(*records, matches)) co_return Status();
    }
    co_return Error(Code::timed_out, otherwise);
  }

  // Returns when the chunks of files that were removed later have been erased.
  Task<Status> remove_all(std::string kind) {
    for (std::size_t tree = 0; tree < kRollbackTrees; ++tree)
      for (std::size_t file = 0; file < kRollbackFiles; ++file)
        CO_RETURN_IF_ERROR(
            co_await client_.names.remove(path(kind, tree, file), node::RemoveWhat::file, kRollbackTimeout));
    CO_ASSIGN_OR_RETURN(const auto records, co_await read_all_records(client_, partitions_));
    std::set<Id> known;
    for (const dht::Record& record : records) known.insert(record.key.partition_key);
    const RecordTest is_new_chunk = [&known](const dht::Record& record) {
      return has_copies(record) && !known.contains(record.key.partition_key);
    };
    // Twice, since a chunk that an epoch refers to takes a further scan.
    for (int round = 0; round < 2; ++round) {
      const std::string later = "/after-" + kind + std::to_string(round);
      CO_RETURN_IF_ERROR(co_await store(later));
      CO_RETURN_IF_ERROR(co_await client_.names.remove(later, node::RemoveWhat::file, kRollbackTimeout));
      CO_RETURN_IF_ERROR(co_await wait_until_none(is_new_chunk, "the space of a removed file does not return"));
    }
    co_return Status();
  }

  FullClient client_;
  const std::uint32_t partitions_;
  Run& run_;
};

using RollbackStep = Task<Status> (RollbackClient::*)();

Task<Status> take_rollback_step(Env& env, ClusterPlan plan, node::AccessKeyText key, Run* run, RollbackStep step) {
  RollbackClient client(env, plan, key, *run);
  Status status = co_await client.session().connect(seconds(120));
  if (status.ok()) status = co_await (client.*step)();
  co_await client.session().stop();
  co_return status;
}

void rollback(Run& run) {
  World& world = run.make_world(WorldOptions());
  ClusterPlan plan{.nodes = 5, .reclaim_grace = seconds(10)};
  const KilledAtEnd killed(world);
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  world.run_for(seconds(30));  // the partitions move to their nodes
  Machine& client = world.add_machine("client");
  auto take = [&](RollbackStep step) {
    const Status done = world.run(client, take_rollback_step, plan, key, &run, step);
    return world.failure() == FailureKind::none &&
           run.expect(done.ok(), FailureKind::liveness, done.ok() ? "" : done.error().to_string());
  };
  if (!take(&RollbackClient::before_images)) return;
  const std::size_t newest = world.dice("rollback").between(1, plan.nodes);
  std::map<std::size_t, Backup> images;
  for (std::size_t number = 1; number <= plan.nodes; ++number)
    if (number != newest) images[number] = world.machine(number).drive().back_up();
  if (!take(&RollbackClient::after_images)) return;
  for (std::size_t number = 1; number <= plan.nodes; ++number) world.machine(number).power_cut();
  for (const auto& [number, image] : images) world.machine(number).drive().restore(image);
  plan.accept_old_data = true;
  for (std::size_t number = 1; number <= plan.nodes; ++number) restart_node(world, plan, number);
  world.run_for(seconds(90));  // old nodes wait up to a minute for the others
  take(&RollbackClient::after_rollback);
}

const Registration rollback_registration("rollback",
                                         "some partitions continue with old data: no needed chunk is erased", rollback);

}  // namespace

}  // namespace vnetfs::sim
