#include "node/model/ledger/outbox.h"

#include <algorithm>

#include "base/bounded_tasks.h"
#include "base/hash.h"
#include "dht/partition/key_space.h"
#include "node/model/schema/batch_plan.h"
#include "node/model/schema/file_description.h"
#include "node/model/schema/footprint.h"

namespace vnetfs::node {

namespace {

static_assert(3 * (kLedgerDetailMax + 5 * kPathMax) < kLedgerEntryMax && kLedgerEntryMax < kRecordValueMax);
constexpr std::size_t kAnnouncedAtOnce = 64;

std::string precise_time_text(FileTime time) {
  constexpr FileTime kMillion = 1'000'000;
  return time_text(time) + "." + std::to_string(kMillion + time / 1000 % kMillion).substr(1);
}

void extract_prefix(PendingEvents& pending) {
  std::vector<std::string*> paths;
  for (LedgerEvent& event : pending.events)
    for (std::string* path : {&event.path, &event.from})
      if (!path->empty()) paths.push_back(path);
  if (paths.size() < 2) return;
  std::string& prefix = pending.prefix = *paths.front();
  for (const std::string* path : paths)
    prefix.erase(std::mismatch(prefix.begin(), prefix.end(), path->begin(), path->end() - 1).first, prefix.end());
  for (std::string* path : paths) path->erase(0, prefix.size());
}

Task<Status> announce_in(dht::Records& records, Id bin, Duration timeout) {
  const dht::Key key = key_of(bin, RecordKind::auditing);
  CO_ASSIGN_OR_RETURN(const auto there, co_await records.get(key, timeout));
  BatchPlan plan;
  plan.write(key, ByteVector());
  if (!there) CO_RETURN_IF_ERROR(co_await records.commit(plan.take(), timeout));
  co_return Status();
}

}  // namespace

std::vector<std::string> PendingEvents::entries() const {
  std::vector<std::string> all;
  for (LedgerEvent event : events) {
    for (std::string* path : {&event.path, &event.from})
      if (!path->empty()) path->insert(0, prefix);
    all.push_back(event.to_entry());
  }
  return all;
}

// The entry is in two ledgers. Tenants have no say in snapshots.
std::uint64_t ledger_footprint(const LedgerEvent& event) {
  if (event.tenant.empty() || event.action.starts_with("snapshot")) return 0;
  return kRecordFootprint + 2 * event.to_entry().size();
}

void add_events(Env& env, dht::Batch& batch, const Id& outbox, std::vector<LedgerEvent> events) {
  const FileTime now = std::max<FileTime>(0, env.clock().wall_now().time_since_epoch().count());
  const std::string time = precise_time_text(now);
  std::array<std::uint8_t, kPendingEventsIdBytes> name;
  store_be64(name.data(), static_cast<std::uint64_t>(now));
  std::uint64_t number = env.random().next() / 2;
  for (auto next = events.begin(); next != events.end();) {
    PendingEvents pending{.tenant = next->tenant, .reason = next->reason};
    Footprint footprint{tenant_tag(pending.tenant)};
    for (std::size_t bytes = 0;
         next != events.end() && next->tenant == pending.tenant && next->reason == pending.reason; ++next) {
      next->time = time;
      bytes += next->entry_size_max();
      if (bytes > kLedgerEntryMax && !pending.events.empty()) break;
      footprint.bytes += ledger_footprint(*next);
      pending.events.push_back(std::move(*next));
    }
    extract_prefix(pending);
    store_be64(name.data() + sizeof(now), number++);
    dht::Key key = key_of(outbox, RecordKind::pending_events, name);
    if (footprint.bytes > 0) std::ranges::copy(encode_record(footprint), std::back_inserter(key.name));
    batch.writes.push_back({std::move(key), encode_record(pending)});
  }
}

Id ledger_home() { return sha256(as_bytes(std::string_view("vortex ledger"))); }

Id outbox_beside(Id partition_key) {
  partition_key.bytes[dht::kPartitionedBytes] ^= 0xff;
  return partition_key;
}

Task<Status> announce_auditing(Env& env, dht::Records& records, std::vector<Id> bins, Duration timeout) {
  BoundedTasks tasks(env.loop(), kAnnouncedAtOnce);
  for (const Id& bin : bins) co_await tasks.start(announce_in(records, bin, timeout));
  co_return co_await tasks.join();
}

Task<Result<dht::Commit>> RecordedAct::commit(dht::Batch batch, Duration timeout) {
  if (!batch.writes.empty()) add_events(env_, batch, outbox_beside(batch.writes.front().key.partition_key), {event_});
  return records_.commit(std::move(batch), timeout);
}

}  // namespace vnetfs::node
