#include "node/server/quotas/quota_table.h"

#include <algorithm>
#include <utility>

#include "node/model/ledger/outbox.h"
#include "node/model/schema/batch_plan.h"
#include "node/model/schema/keys.h"
#include "node/server/references/stored_record.h"

namespace vnetfs::node {

namespace {
// Longer than an election takes.
constexpr Duration kTableTimeout = seconds(5);
}  // namespace

Task<Status> QuotaTable::open(Duration timeout) {
  if (polling_) co_return Status();
  CO_RETURN_IF_ERROR(co_await refresh(timeout));
  if (!std::exchange(polling_, true) && !group_.cancelled()) group_.spawn(poll());
  co_return Status();
}

Task<Status> QuotaTable::refresh(Duration timeout) {
  const std::uint64_t number = ++reads_begun_;
  const dht::Key changed = quotas_changed_key();
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> marker, co_await records_.get(changed, timeout));
  const dht::Version version = marker ? marker->version : 0;
  if (version == version_) {
    reads_applied_ = std::max(reads_applied_, number);
    co_return Status();
  }
  std::map<Id, TreeUsage> limits;
  for (ByteVector from = quota_key(Id()).name; !from.empty();) {
    CO_ASSIGN_OR_RETURN(dht::Page page,
                        co_await records_.scan(changed.partition_key, from, changed.name, dht::ScanLimits(), timeout));
    for (const dht::Record& record : page.records) {
      CO_ASSIGN_OR_RETURN(const QuotaRecord quota, decode_record<QuotaRecord>(record.value));
      if (auto directory = directory_of_quota(record.key)) limits[*directory] = quota.limit;
    }
    from = std::move(page.next);
  }
  if (number < reads_applied_) co_return Status();
  reads_applied_ = number;
  version_ = version;
  limits_ = std::move(limits);
  co_return Status();
}

Task<void> QuotaTable::poll() {
  while (true) {
    Status slept = co_await sleep_for(env_, kReadEvery);
    if (!slept.ok()) co_return;
    Status read = co_await refresh(kTableTimeout);
    if (read.ok() && !limits_.empty()) (void)(co_await sweep()).ok();
  }
}

Task<Status> QuotaTable::sweep() {
  auto next = limits_.upper_bound(swept_);
  swept_ = (next == limits_.end() ? limits_.begin() : next)->first;
  CO_ASSIGN_OR_RETURN(std::optional<dht::Record> header,
                      co_await records_.get(key_of(swept_, RecordKind::header), kTableTimeout));
  if (header) co_return Status();
  // The ids of directories are never used again.
  CO_RETURN_IF_ERROR(co_await change(swept_, kUnlimited, kUnlimited, std::nullopt, kTableTimeout));
  co_return Status();
}

Task<Result<QuotaTable::Changed>> QuotaTable::change(Id directory, std::optional<std::uint64_t> bytes,
                                                     std::optional<std::uint64_t> files,
                                                     std::optional<LedgerEvent> event, Duration timeout) {
  const Instant deadline = env_.now() + timeout;
  const dht::Key key = quota_key(directory);
  const TreeUsage none{kUnlimited, kUnlimited};
  while (env_.now() < deadline) {
    CO_ASSIGN_OR_RETURN(auto stored, co_await read_stored<QuotaRecord>(records_, key, deadline - env_.now()));
    QuotaRecord& quota = stored.value;
    if (!stored.exists()) quota.limit = none;
    const TreeUsage before = quota.limit;
    quota.limit = TreeUsage{bytes.value_or(quota.limit.bytes), files.value_or(quota.limit.files)};
    const Changed changed{stored.exists(), quota.limit};
    if (quota.limit == before) co_return changed;
    if (!stored.exists() && limits_.size() >= kQuotasMax)
      co_return Error(Code::too_large, "a cluster can have at most " + std::to_string(kQuotasMax) + " quotas");
    BatchPlan plan;
    plan.require_version(key, stored.version);
    plan.write(key, encode_record(quota));
    if (quota.limit == none) plan.erase(key);
    plan.write(quotas_changed_key(), ByteVector());
    dht::Batch batch = plan.take();
    if (event) add_events(env_, batch, outbox_beside(key.partition_key), {*event});
    const Duration left = std::max<Duration>(deadline - env_.now(), milliseconds(1));
    CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await records_.commit(std::move(batch), left));
    if (commit.done) co_return changed;
  }
  co_return Error(Code::busy, "too many concurrent changes of the quota");
}

}  // namespace vnetfs::node
