// `vortex doctor --deep`: checks the consistency of all metadata records.
#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>

#include "dht/partition/key_space.h"
#include "net/messages/read_records.h"
#include "node/client/transfer/chunk_reader.h"
#include "node/model/schema/snapshot.h"
#include "node/server/namespace/consistency_check.h"
#include "tools/cli/output.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"
#include "tools/remote/temporary_snapshot.h"
#include "tools/vortex/commands.h"

namespace vnetfs {

namespace {

using remote::Remote;

constexpr Duration kPause = milliseconds(300);

// Reads the records of all partitions, page by page, from the current leader of each.
class ClusterRecords final : public node::RecordSource {
 public:
  // Epoch 0 is the present.
  ClusterRecords(Remote& from, dht::SnapshotEpoch epoch)
      : from_(from), epoch_(epoch), partitions_(from.session.members().settings.partitions) {}

  void seek(const dht::Key& key) {
    partition_ = dht::partition_of(key.partition_key, partitions_);
    next_ = key;
  }

  Task<Result<std::vector<dht::Record>>> more() override {
    std::vector<dht::Record> records;
    while (records.empty() && partition_ < partitions_) {
      CO_ASSIGN_OR_RETURN(net::ReadRecordsResponse page, co_await read());
      for (net::ReadRecord& read : page.records) {
        dht::Record& record = records.emplace_back();
        record.key.partition_key = read.partition_key;
        record.key.name = std::move(read.name);
        record.value = std::move(read.value);
      }
      next_.partition_key = page.next_partition_key;
      next_.name = std::move(page.next_name);
      if (!page.more) ++partition_;
      if (!page.more) next_ = dht::Key();
    }
    co_return records;
  }

 private:
  Task<Status> find_leaders() {
    CO_ASSIGN_OR_RETURN(net::StatusReport all, co_await from_.session.report(net::status::kPartitions, from_.timeout));
    for (const net::PartitionReport& report : all.partitions) leaders_[report.id] = report.leader;
    co_return Status();
  }

  Task<Result<net::ReadRecordsResponse>> read() {
    Instant deadline = from_.env.now() + from_.timeout;
    while (true) {
      if (!leaders_.contains(partition_)) CO_RETURN_IF_ERROR(co_await find_leaders());
      Error last(Code::not_leader, "partition " + std::to_string(partition_) + " has no leader that responds");
      auto leader = leaders_.find(partition_);
      if (leader != leaders_.end()) {
        net::ReadRecordsRequest request{
            .partition = partition_, .partition_key = next_.partition_key, .name = next_.name, .epoch = epoch_};
        net::CallOptions options(deadline - from_.env.now());
        auto reply = co_await from_.session.peers().call<net::ReadRecords>(from_.session.target(leader->second),
                                                                           std::move(request), std::move(options));
        if (reply.ok()) co_return std::move(reply->response);
        last = reply.error();
        leaders_.clear();
      }
      bool hopeless = !code_info(last.code()).retry_may_help && !last.is(Code::closed);
      if (hopeless || from_.env.now() + kPause >= deadline) co_return last;
      CO_RETURN_IF_ERROR(co_await sleep_for(from_.env, kPause));
    }
  }

  Remote& from_;
  const dht::SnapshotEpoch epoch_;
  const std::uint32_t partitions_;
  std::uint32_t partition_ = 0;
  dht::Key next_;
  std::map<std::uint32_t, NodeId> leaders_;
};

Task<Result<node::ConsistencyReport>> check_at(Remote& from, dht::SnapshotEpoch epoch) {
  ClusterRecords records(from, epoch);
  node::ChunkReader nodes(from.env, from.files, from.holders);
  node::ConsistencyCheck checker(from.env, nodes, node::ConsistencyCheck::Cleanups::running);
  co_return co_await checker.run(records);
}

Task<Result<node::ConsistencyReport>> check_in(Remote& from, remote::TemporarySnapshot& snapshot) {
  CO_RETURN_IF_ERROR(co_await snapshot.create());
  const dht::Key key = node::snapshot_key(node::kRootDirectory, snapshot.name());
  ClusterRecords present(from, 0);
  present.seek(key);
  CO_ASSIGN_OR_RETURN(const std::vector<dht::Record> found, co_await present.more());
  if (found.empty() || found.front().key != key) co_return Error(Code::stale, "the snapshot was deleted");
  CO_ASSIGN_OR_RETURN(const auto record, node::decode_record<node::SnapshotRecord>(found.front().value));
  CO_ASSIGN_OR_RETURN(node::ConsistencyReport report, co_await check_at(from, record.epoch));
  // Manifests are read after the records, and may have been erased if the snapshot has expired meanwhile.
  if (!report.sound()) CO_RETURN_IF_ERROR(co_await from.names.stat(snapshot.path(), true, from.timeout));
  co_return report;
}

// Partitions are read one after the other, so a concurrent change can look like a defect. A snapshot shows them all at
// one moment. It pauses writers and needs space, so it is only taken to confirm defects.
Task<Result<node::ConsistencyReport>> find_confirmed_defects(Remote& from, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(node::ConsistencyReport first, co_await check_at(from, 0));
  if (first.sound()) co_return first;
  remote::TemporarySnapshot snapshot(from, "/", "vortex doctor");
  auto exact = co_await check_in(from, snapshot);
  co_await snapshot.stop();
  if (exact.ok() || exact.is(Code::cancelled)) co_return std::move(exact);
  // A full or damaged cluster may be unable to take one.
  CO_ASSIGN_OR_RETURN(node::ConsistencyReport second, co_await check_at(from, 0));
  if (second.sound() || second.findings == first.findings) co_return second;
  for (const std::string& finding : second.findings) out.text("unconfirmed: " + remote::printable(finding) + "\n");
  out.hint("repeat the check while nothing is written");
  co_return Error(Code::busy,
                  "files changed during the check, and no snapshot could be used: " + exact.error().to_string());
}

// Prints inconsistencies, and fails with `damaged` if there are any. Requires an administration key.
Task<Status> check_deep(Remote& from, const cli::Invocation&, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(const node::ConsistencyReport report, co_await find_confirmed_defects(from, out));
  for (const std::string& finding : report.findings) out.text("defect: " + remote::printable(finding) + "\n");
  out.text(std::to_string(report.directories) + " directories, " + std::to_string(report.entries) + " entries, " +
           std::to_string(report.files) + " files, " + std::to_string(report.chunks) + " chunks, " +
           std::to_string(report.references) + " references, " + std::to_string(report.pending_cleanups) +
           " pending cleanups, " + std::to_string(report.defects) + " defects\n");
  out.put("directories", report.directories);
  out.put("entries", report.entries);
  out.put("files", report.files);
  out.put("linked_files", report.linked_files);
  out.put("chunks", report.chunks);
  out.put("references", report.references);
  out.put("pending_cleanups", report.pending_cleanups);
  out.put("snapshots", report.snapshots);
  out.put("trash", report.trash);
  out.put("defects", report.defects);
  out.put("findings", report.findings);
  if (report.sound()) co_return Status();
  out.hint(
      "'vortex recover' names the files with lost chunks; with --all --yes-lose-data it releases the chunks of removed "
      "files");
  co_return Error(Code::damaged, "the metadata of the file system is inconsistent");
}

}  // namespace

void add_deep_check(std::vector<cli::Command>& commands) {
  auto doctor = std::ranges::find(commands, std::string("doctor"), &cli::Command::name);
  CHECK(doctor != commands.end());
  doctor->flags.push_back({"--deep", "", "check the consistency of all metadata, which may take long"});
  auto deep = remote::with_cluster(check_deep);
  auto plain = std::move(doctor->run);
  doctor->run = [deep, plain](const cli::Invocation& invocation, cli::Output& out) {
    return invocation.has("--deep") ? deep(invocation, out) : plain(invocation, out);
  };
}

}  // namespace vnetfs
