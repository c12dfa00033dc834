#include "tests/scenarios/deep_check.h"

#include "net/messages/read_records.h"
#include "net/messages/recovery.h"
#include "node/client/transfer/chunk_reader.h"
#include "node/model/schema/snapshot.h"
#include "tests/scenarios/killed_at_end.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kPageTimeout = seconds(5);

// Reads all records from the leaders of their partitions.
class LedByNodes final : public node::RecordSource {
 public:
  LedByNodes(FullClient& client, std::uint32_t partitions, dht::SnapshotEpoch epoch = 0)
      : client_(client), partitions_(partitions), epoch_(epoch) {}
  Task<Result<std::vector<dht::Record>>> more() override {
    std::vector<dht::Record> records;
    while (records.empty() && next_ < partitions_) {
      CO_ASSIGN_OR_RETURN(net::ReadRecordsResponse page, co_await read());
      for (net::ReadRecord& read : page.records) {
        dht::Record& record = records.emplace_back();
        record.key.partition_key = read.partition_key;
        record.key.name = std::move(read.name);
        record.value = std::move(read.value);
      }
      from_.partition_key = page.next_partition_key;
      from_.name = std::move(page.next_name);
      if (page.more) continue;
      ++next_;
      from_ = dht::Key();
    }
    co_return records;
  }

 private:
  Task<Result<net::ReadRecordsResponse>> read() {
    const Instant deadline = client_.env.now() + seconds(30);
    while (client_.env.now() < deadline) {
      const std::vector<net::Member> members = client_.session.members().members;  // the list may be refreshed
      for (const net::Member& member : members) {
        net::ReadRecordsRequest request;
        request.partition = next_;
        request.partition_key = from_.partition_key;
        request.name = from_.name;
        request.epoch = epoch_;
        net::CallOptions options(kPageTimeout);
        net::Target target = client_.session.target(member.id);
        auto reply =
            co_await client_.session.peers().call<net::ReadRecords>(target, std::move(request), std::move(options));
        if (reply.ok()) co_return std::move(reply->response);
      }
      CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, milliseconds(200)));
    }
    co_return Code::timed_out;
  }

  FullClient& client_;
  const std::uint32_t partitions_;
  const dht::SnapshotEpoch epoch_;
  std::uint32_t next_ = 0;
  dht::Key from_;
};

// Makes each kind of change that spans partitions.
Task<Status> build_and_remove_tree(FullClient& client, std::string top) {
  const node::Attributes usual;
  CO_RETURN_IF_ERROR(co_await client.names.make_directory(top + "/a/b", true, usual, kPageTimeout));
  ByteVector content(client.env.random().chance(0.5) ? 100 : 70'000);
  client.env.random().fill(content);
  node::MemorySource source(content);
  node::StoreOptions storing;
  storing.change = client.names.change(kPageTimeout);
  CO_RETURN_IF_ERROR(co_await client.storer.store(top + "/a/file", source, storing));
  for (int i = 0; i < 6; ++i)
    CO_RETURN_IF_ERROR(co_await client.names.copy(top + "/a/file", top + "/" + std::to_string(i), kPageTimeout));
  CO_RETURN_IF_ERROR(co_await client.names.link(top + "/a/file", top + "/link", kPageTimeout));
  CO_RETURN_IF_ERROR(co_await client.names.rename(top + "/0", top + "/a/file", false, kPageTimeout));
  CO_RETURN_IF_ERROR(co_await client.names.rename(top + "/a/b", top + "/b", false, kPageTimeout));
  CO_RETURN_IF_ERROR(co_await client.names.remove_tree(top, kPageTimeout));
  co_return Status();
}

Task<void> keep_changing_trees(Env& env, ClusterPlan plan, node::AccessKeyText key) {
  FullClient client(env, plan, key);
  Status status = co_await client.session.connect(seconds(30));
  while (!status.is(Code::cancelled)) {
    status = co_await build_and_remove_tree(client, "/" + env.random().id().short_hex());
    if (!status.ok()) status = co_await sleep_for(env, milliseconds(200));
  }
  co_await client.session.stop();
}

Task<Result<node::ConsistencyReport>> check_new_snapshot(FullClient& client, std::uint32_t partitions) {
  const std::string name = client.env.random().id().short_hex();
  CO_RETURN_IF_ERROR(co_await client.session.connect(seconds(30)));
  // It must not take a file that is being moved or stored for one that is lost.
  const net::ReleaseLostFilesRequest release;
  CO_RETURN_IF_ERROR(co_await client.session.ask<net::ReleaseLostFiles>(release, seconds(60)));
  CO_RETURN_IF_ERROR(co_await client.names.create_snapshot("/", name, seconds(30)));
  CO_ASSIGN_OR_RETURN(const auto present, co_await read_all_records(client, partitions));
  const auto found = std::ranges::find(present, node::snapshot_key(node::kRootDirectory, name), &dht::Record::key);
  if (found == present.end()) co_return Code::stale;
  CO_ASSIGN_OR_RETURN(const auto snapshot, node::decode_record<node::SnapshotRecord>(found->value));
  LedByNodes records(client, partitions, snapshot.epoch);
  node::ChunkReader nodes(client.env, client.files, client.holders);
  node::ConsistencyCheck check(client.env, nodes, node::ConsistencyCheck::Cleanups::running);
  auto report = co_await check.run(records);
  CO_RETURN_IF_ERROR(co_await client.names.delete_snapshot("/", name, seconds(30)));
  co_return std::move(report);
}

Task<Result<node::ConsistencyReport>> deep_check_of_snapshot(Env& env, ClusterPlan plan, node::AccessKeyText key) {
  FullClient client(env, plan, key);
  auto report = co_await check_new_snapshot(client, plan.partitions);
  co_await client.session.stop();
  co_return std::move(report);
}

void deep_check_during_changes(Run& run) {
  World& world = run.make_world(WorldOptions());
  const ClusterPlan plan{.trash = seconds(run.seed() % 2), .part_entries = 4};
  const KilledAtEnd killed(world);
  const node::AccessKeyText key = start_cluster(world, plan);
  if (world.failure() != FailureKind::none) return;
  Machine& admin = world.add_machine();
  const std::array writers = {&world.add_machine(), &world.add_machine(), &world.add_machine()};
  auto dice = world.dice("deep check");
  int checks = 0;
  for (int round = 0; round < 30 && checks < 2 && world.failure() == FailureKind::none; ++round) {
    world.run_for(seconds(10));
    for (Machine* writer : writers) writer->start(program(keep_changing_trees, plan, key));
    world.run_for(milliseconds(dice.between(20, 500)));
    const auto report = world.run(admin, deep_check_of_snapshot, plan, key);
    if (report.ok()) ++checks;
    if (report.ok() && !report->sound()) run.expect(false, FailureKind::safety, "false defect: " + report->findings[0]);
    // The next check sees what these interrupt.
    for (Machine* writer : writers) writer->kill();
    if (dice.one_in(2)) restart_node(world, plan, dice.between(1, plan.nodes));
  }
  if (world.failure() == FailureKind::none) run.expect(checks == 2, FailureKind::liveness, "the checks keep failing");
}

const Registration deep_check_registration("deep-check", "the records of a snapshot are consistent while files change",
                                           deep_check_during_changes);

}  // namespace

Task<Result<node::ConsistencyReport>> deep_check(Env& env, ClusterPlan plan, node::AccessKeyText key) {
  FullClient client(env, plan, key);
  Result<node::ConsistencyReport> report = Code::unreachable;
  Status connected = co_await client.session.connect(seconds(30));
  if (connected.ok()) {
    LedByNodes records(client, plan.partitions);
    node::ChunkReader nodes(env, client.files, client.holders);
    node::ConsistencyCheck check(env, nodes);
    report = co_await check.run(records);
  }
  co_await client.session.stop();
  co_return report;
}

Task<Result<std::vector<dht::Record>>> read_all_records(FullClient& admin, std::uint32_t partitions,
                                                        dht::SnapshotEpoch epoch) {
  LedByNodes source(admin, partitions, epoch);
  std::vector<dht::Record> all;
  while (true) {
    CO_ASSIGN_OR_RETURN(const std::vector<dht::Record> records, co_await source.more());
    if (records.empty()) co_return all;
    all.insert(all.end(), records.begin(), records.end());
  }
}

}  // namespace vnetfs::sim
