#include "node/managers/ledger/ledger_round.h"

#include <algorithm>

#include "base/bounded_tasks.h"
#include "base/endian.h"
#include "dht/partition/limits.h"
#include "node/model/ledger/outbox.h"
#include "node/model/schema/footprint.h"

namespace vnetfs::node {

namespace {

constexpr Duration kLedgerStepTimeout = seconds(3);
constexpr std::size_t kOutboxesAtOnce = 32, kRoundBytes = 4 * kMiB;
// A portion ends when it reaches one of these. Its entries may be written twice: for the cluster, and for a tenant.
constexpr std::size_t kPortionBytes = 160 * kKiB, kPortionRecords = 1024, kPortionLedgers = 32;
static_assert(2 * (kPortionBytes + kLedgerEntryMax) + 128 * kPortionRecords + 4 * kKiB * kPortionLedgers <
              dht::kBatchBytesMax);

}  // namespace

Task<Status> LedgerRound::run(std::vector<Id>& outboxes) {
  CO_ASSIGN_OR_RETURN(head_, co_await read_stored<LedgerHead>(records_, LedgerHead::key(""), kLedgerStepTimeout));
  const std::vector<Id> all = std::exchange(outboxes, std::vector<Id>());
  const std::size_t bytes = std::min(kRoundBytes / (all.size() + 1), dht::kPageBytesMax);
  const dht::ScanLimits limits{dht::kPageRecordsMax, static_cast<std::uint32_t>(bytes)};
  BoundedTasks reads(env_.loop(), kOutboxesAtOnce);
  for (const Id& outbox : all) co_await reads.start(tolerate(collect(outbox, limits, outboxes)));
  CO_RETURN_IF_ERROR(co_await reads.join());
  std::ranges::stable_sort(pending_, {}, &Pending::order);
  while (!pending_.empty() || !head_.exists()) {
    Portion portion = next_portion();
    CHECK_MSG(!portion.taken.empty() || !head_.exists(), "a round must make progress");
    CO_RETURN_IF_ERROR(co_await append(std::move(portion)));
  }
  co_return tolerated_;
}

Task<Status> LedgerRound::tolerate(Task<Status> step) {
  Status done = co_await std::move(step);
  if (done.ok() || done.is(Code::cancelled)) co_return done;
  tolerated_ = std::move(done);
  co_return Status();
}

Task<Status> LedgerRound::collect(Id outbox, dht::ScanLimits limits, std::vector<Id>& unfinished) {
  CO_ASSIGN_OR_RETURN(auto last,
                      co_await read_stored<AppendedEvents>(records_, AppendedEvents::key(outbox), kLedgerStepTimeout));
  if (!last.value.names.empty()) {
    // They are erased together, so one tells.
    const dht::Key one{outbox, last.value.names.front()};
    CO_ASSIGN_OR_RETURN(const auto left, co_await records_.get(one, kLedgerStepTimeout));
    if (left) CO_RETURN_IF_ERROR(co_await erase(outbox, std::move(last.value)));
  }
  constexpr RecordKind kKind = RecordKind::pending_events;
  CO_ASSIGN_OR_RETURN(dht::Page page,
                      co_await records_.scan(outbox, begin_of(kKind), end_of(kKind), limits, kLedgerStepTimeout));
  // Within a partition, the order of the commits is known, whatever the clocks say.
  std::ranges::stable_sort(page.records, {}, &dht::Record::version);
  std::uint64_t order = 0;
  for (dht::Record& record : page.records) {
    CO_ASSIGN_OR_RETURN(PendingEvents read, decode_record<PendingEvents>(record.value));
    if (record.key.name.size() > sizeof(order)) order = std::max(order, load_be64(record.key.name.data() + 1));
    const bool creates_tenant = !read.events.empty() && read.events.front().action == kTenantCreated;
    pending_.push_back({order, std::move(record.key), read.tenant, creates_tenant, read.entries(), read.reason});
  }
  if (!page.next.empty()) unfinished.push_back(outbox);
  co_return Status();
}

LedgerRound::Portion LedgerRound::next_portion() {
  Portion portion;
  for (std::size_t count = 0, bytes = 0; !pending_.empty(); ++count, pending_.pop_front()) {
    Pending& next = pending_.front();
    const bool full =
        count == kPortionRecords || bytes >= kPortionBytes || portion.of_tenants.size() + 1 == kPortionLedgers;
    if (full || (next.creates_tenant && count > 0)) break;
    if (next.creates_tenant) portion.new_tenant = next.tenant;
    portion.taken[next.key.partition_key].names.push_back(next.key.name);
    for (const std::string& entry : next.entries) bytes += portion.entries.emplace_back(entry).size();
    if (!next.tenant.empty()) portion.of_tenants[next.tenant].push_back(std::move(next));
  }
  return portion;
}

Task<Status> LedgerRound::append(Portion portion) {
  CHECK_MSG(portion.of_tenants.size() < kPortionLedgers, "the heads of all ledgers must fit one batch");
  BatchPlan plan;
  plan.require_version(LedgerHead::key(""), head_.version);
  if (!head_.exists()) head_.value = LedgerHead::create(env_.random());
  head_.value.append(portion.entries, plan);
  const std::size_t head_write = plan.write(LedgerHead::key(""), encode_record(head_.value));
  for (const auto& [tenant, events] : portion.of_tenants) {
    StoredRecord<LedgerHead> head;
    const dht::Key footprint_at = key_of(ledger_home(), RecordKind::ledger_footprint, as_bytes(tenant));
    StoredRecord<Footprint> footprint;
    if (tenant != portion.new_tenant) {
      CO_ASSIGN_OR_RETURN(footprint, co_await read_stored<Footprint>(records_, footprint_at, kLedgerStepTimeout));
      CO_ASSIGN_OR_RETURN(head,
                          co_await read_stored<LedgerHead>(records_, LedgerHead::key(tenant), kLedgerStepTimeout));
    }
    if (!head.exists()) head.value = LedgerHead::create(env_.random());
    std::vector<std::string> entries;
    for (const Pending& each : events) {
      if (each.reason == EventReason::audit) head.value.takes_precautions = true;
      // The ledger of the cluster has them in any case.
      footprint.value.bytes += footprint_of(each.key.name, ByteView()).bytes;
      if (each.reason == EventReason::precaution && !head.value.takes_precautions) continue;
      entries.insert(entries.end(), each.entries.begin(), each.entries.end());
    }
    head.value.append(entries, plan);
    plan.write(LedgerHead::key(tenant), encode_record(head.value));
    plan.write(footprint_at, encode_record(Footprint{tenant_tag(tenant), footprint.value.bytes}));
  }
  for (const auto& [outbox, events] : portion.taken) plan.write(AppendedEvents::key(outbox), encode_record(events));
  CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await records_.commit(plan.take(), kLedgerStepTimeout));
  if (!commit.done) co_return Error(Code::busy, "another node is extending the ledger");
  head_.version = commit.versions[head_write];
  appended_ += portion.entries.size();
  BoundedTasks erasures(env_.loop(), kOutboxesAtOnce);
  for (auto& taken : portion.taken) co_await erasures.start(erase(taken.first, std::move(taken.second)));
  co_return co_await erasures.join();
}

Task<Status> LedgerRound::erase(Id outbox, AppendedEvents events) {
  dht::Batch batch;
  for (ByteVector& name : events.names) batch.writes.push_back({.key = {outbox, std::move(name)}});
  CO_RETURN_IF_ERROR(co_await records_.commit(std::move(batch), kLedgerStepTimeout));
  co_return Status();
}

}  // namespace vnetfs::node
