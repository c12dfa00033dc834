#include "node/server/admin/read_records.h"

#include "base/backoff.h"
#include "dht/cluster/decision_store.h"
#include "node/server/access/access_registry.h"
#include "node/server/scan/led_records.h"
#include "node/server/tiers/tier_list.h"

namespace vnetfs::node {
namespace {

constexpr std::size_t kBytesAtOnce = 512 * kKiB;
constexpr std::size_t kRecordsAtOnce = 4096;

Task<Result<net::ReadRecordsResponse>> read_page_of_records(Env& env, dht::RecordCursor& cursor) {
  net::ReadRecordsResponse page;
  for (std::size_t bytes = 0;; cursor.next()) {
    while (!cursor.ready()) CO_RETURN_IF_ERROR(co_await cursor.fetch(env));
    if (cursor.done()) co_return page;
    dht::PackedRecordPtr record = cursor.record();
    dht::Key key = record->key().copy();
    if (bytes >= kBytesAtOnce || page.records.size() == kRecordsAtOnce) {
      page.more = true;
      page.next_partition_key = key.partition_key;
      page.next_name = std::move(key.name);
      co_return page;
    }
    if (AccessRegistry::keeps(key.partition_key) || dht::DecisionStore::is_secret(key) ||
        key == TierList::record_key() || record->size() == 0)
      continue;
    if (record->in_file()) {
      CO_ASSIGN_OR_RETURN(record, co_await dht::with_value(cursor.tables(), record));
    }
    bytes += record->size() + key.name.size() + sizeof(Id);
    page.records.push_back({key.partition_key, std::move(key.name), to_vector(record->value())});
  }
}

// The records lack the writes of a transaction until it is finished here, though other partitions may have theirs. If
// its coordinator has died, that takes two passes of the resolver.
Task<Status> await_transactions(Env& env, const LedRecords& led, dht::PartitionNumber partition, Instant deadline) {
  std::vector<dht::TransactionId> awaited;
  if (const dht::Partition* state = led.state(partition))
    for (const auto& prepared : state->intents().prepared()) awaited.push_back(prepared.first);
  for (Backoff backoff(env, deadline, milliseconds(5), milliseconds(500)); !awaited.empty();) {
    if (backoff.expired()) co_return Error(Code::busy, "the partition has unfinished transactions");
    CO_RETURN_IF_ERROR(co_await backoff.pause());
    const dht::Partition* state = led.state(partition);
    std::erase_if(awaited, [state](const auto& id) { return !state || !state->intents().prepared().contains(id); });
  }
  co_return Status();
}

}  // namespace

Task<Result<net::ReadRecordsResponse>> read_led_records(Env& env, Metadata& metadata, net::ReadRecordsRequest request,
                                                        Instant deadline) {
  HostRecords led(metadata.host());
  if (request.name.empty()) CO_RETURN_IF_ERROR(co_await await_transactions(env, led, request.partition, deadline));
  const dht::Partition* state = led.state(request.partition);
  if (!state) co_return Code::not_leader;
  dht::CursorOptions options{.caching = dht::Caching::bypass};
  if (request.epoch != 0) {
    // A new leader may not have applied the epoch yet.
    const std::optional<dht::Version> position = state->epochs().position_of(request.epoch);
    if (!position) co_return Error(Code::busy, "the partition does not have the snapshot");
    options.positions.front() = *position;
  }
  const dht::Key from{request.partition_key, std::move(request.name)};
  dht::Section end = section_of(RecordKind::pending_events);
  if (request.one_section) end = std::min(end, static_cast<dht::Section>(dht::section_of(from.name) + 1));
  const dht::RecordRange range = dht::RecordRange::between(from, dht::first_key_of(end));
  const auto cursor = std::make_unique<dht::RecordCursor>(state->records().view(), range, std::move(options));
  auto page = co_await read_page_of_records(env, *cursor);
  if (!page.is(Code::cancelled) && !led.state(request.partition)) co_return Code::not_leader;
  if (!page.ok()) co_return metadata.server().read_failure(request.partition, page.error());
  co_return std::move(page);
}

}  // namespace vnetfs::node
