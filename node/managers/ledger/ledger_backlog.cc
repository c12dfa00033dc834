#include "node/managers/ledger/ledger_backlog.h"

#include <algorithm>

#include "node/server/jobs/job.h"

namespace vnetfs::node {

namespace {
constexpr RecordKind kPending = RecordKind::pending_events;
static_assert(section_of(kPending) == section_of(RecordKind::backlog_full));
constexpr std::size_t kOutboxesListedMax = 4096;
constexpr Duration kBacklogTimeout = seconds(3);
}  // namespace

Task<Status> LedgerBacklog::walk(dht::PartitionNumber partition, dht::Version version) {
  Surveyed found{.version = version};
  VisitRecord visit = [&found](const dht::PackedRecord& record) {
    const dht::KeyView key = record.key();
    found.full = found.full || name_in(key.name, RecordKind::backlog_full);
    if (!name_in(key.name, kPending)) return true;
    found.outboxes.insert(key.partition_key);
    found.bytes += record.size();
    found.oldest = std::min(found.oldest, record.version());
    return true;
  };
  const dht::RecordRange range = section_with(kPending);
  CO_RETURN_IF_ERROR(co_await walk_records(env_, led_, partition, range, std::move(visit)));
  Surveyed& known = partitions_[partition];
  found.since = found.oldest == known.oldest ? known.since : env_.now();
  known = std::move(found);
  co_return Status();
}

Task<Result<net::ListOutboxesResponse>> LedgerBacklog::survey() {
  CO_ASSIGN_OR_RETURN(const Permit alone, co_await mutex_.acquire(1));
  const std::vector<dht::PartitionNumber> led = led_.led();
  std::erase_if(partitions_, [&led](const auto& each) { return !std::ranges::binary_search(led, each.first); });
  net::ListOutboxesResponse response;
  Status status;
  for (const dht::PartitionNumber partition : led) {
    const dht::Partition* state = led_.state(partition);
    if (state == nullptr || partition >= tree_.partition_keys().bins().size()) continue;
    // A transaction is acknowledged before its writes are among the records.
    const Id& bin = tree_.partition_keys().bins()[partition];
    if (!state->intents().prepared().empty() &&
        !state->foreign_writers(bin, begin_of(kPending), end_of(kPending)).empty())
      response.outboxes.push_back(bin);
    if (state->changed(section_of(kPending)) > partitions_[partition].version) {
      const Status walked = co_await walk(partition, state->applied());
      if (walked.is(Code::cancelled)) co_return Code::cancelled;
      keep_job_error(status, walked);
      if (!walked.ok()) continue;
    }
    if (response.outboxes.size() >= kOutboxesListedMax) continue;
    std::ranges::copy(partitions_[partition].outboxes, std::back_inserter(response.outboxes));
    ++response.partitions;
  }
  surveyed_ = status;
  co_return response;
}

Task<Status> LedgerBacklog::limit() {
  std::vector<dht::Batch> changes;
  for (const auto& [partition, known] : partitions_) {
    if (known.full == (known.bytes >= bytes_max_)) continue;
    dht::Write& write = changes.emplace_back().writes.emplace_back();
    write.key = key_of(tree_.partition_keys().bins()[partition], RecordKind::backlog_full);
    if (!known.full) write.value.emplace();
  }
  for (dht::Batch& batch : changes)
    CO_RETURN_IF_ERROR(co_await tree_.records().commit(std::move(batch), kBacklogTimeout));
  co_return Status();
}

net::LedgerReport LedgerBacklog::report() const {
  net::LedgerReport all;
  for (const auto& [partition, known] : partitions_) {
    all.pending_bytes += known.bytes;
    all.partitions_full += known.full;
    if (known.bytes > 0)
      all.stalled_s = std::max(all.stalled_s, static_cast<std::uint64_t>((env_.now() - known.since) / seconds(1)));
  }
  return all;
}

}  // namespace vnetfs::node
