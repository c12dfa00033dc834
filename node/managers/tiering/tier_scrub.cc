#include "node/managers/tiering/tier_scrub.h"

#include "base/bounded_tasks.h"
#include "dht/partition/key_space.h"
#include "node/server/scan/partition_scan.h"

namespace vnetfs::node {

namespace {
constexpr std::size_t kScrubbedAtOnce = 4, kObjectsPerWalk = 1024;
}  // namespace

Task<Status> TierScrub::tolerate(Task<Status> step) {
  const Status done = co_await std::move(step);
  at_.on_progress();
  if (!done.ok() && !done.is(Code::stale) && !done.is(Code::not_leader)) failure_ = done;
  co_return done.is(Code::cancelled) ? done : Status();
}

Task<Status> TierScrub::run() {
  const std::vector<dht::PartitionNumber> partitions = at_.led.led();
  for (const dht::PartitionNumber partition : partitions)
    CO_RETURN_IF_ERROR(co_await tolerate(check_partition(partition)));
  const auto stores = at_.registry.stores();
  for (const auto& named : stores)
    if (depth_ != Depth::lost && !partitions.empty()) CO_RETURN_IF_ERROR(co_await tolerate(check_store(*named.second)));
  co_return failure_;
}

Task<Status> TierScrub::check_partition(dht::PartitionNumber partition) {
  for (std::optional<Id> from = Id(); from;) {
    const dht::RecordRange range = section_with(RecordKind::chunk, *std::exchange(from, std::nullopt));
    std::vector<Task<Status>> checks;
    VisitRecord visit = [&](const dht::PackedRecord& packed) {
      const auto decoded = chunk_record_in(packed);
      if (!decoded.ok() || !*decoded || (*decoded)->unreferenced_since != 0) return true;
      const ChunkId chunk = packed.key().partition_key;
      if (checks.size() == kObjectsPerWalk) {
        from = chunk;
      } else if (!(*decoded)->readable()) {
        checks.push_back(search(chunk));
      } else if (depth_ != Depth::lost && at_.placement.in_tier(**decoded)) {
        checks.push_back(check_recorded(chunk, *(*decoded)->object));
      }
      return !from;
    };
    CO_RETURN_IF_ERROR(co_await walk_records(at_.env, at_.led, partition, range, visit));
    BoundedTasks tasks(at_.env.loop(), kScrubbedAtOnce);
    for (Task<Status>& check : checks) co_await tasks.start(tolerate(std::move(check)));
    CO_RETURN_IF_ERROR(co_await tasks.join());
  }
  co_return Status();
}

Task<Status> TierScrub::check_recorded(ChunkId chunk, TierObject object) {
  CO_ASSIGN_OR_RETURN(const auto store, co_await at_.registry.store(object.tier));
  if (!store->responds()) co_return store->health();
  ++counts_.objects;
  if (depth_ < Depth::full) {
    const auto end = co_await store->read(chunk, object, object.stored_size - 1, 1);
    if (!end.is(Code::damaged)) co_return end.ok() ? Status() : Status(end.error());
  }
  CO_ASSIGN_OR_RETURN(const bool intact, co_await at_.objects.verify(chunk, object));
  counts_.damaged += intact ? 0 : 1;
  co_return Status();
}

// The store may have got the object back, or the record may have returned to a time before the upload.
Task<Status> TierScrub::search(ChunkId chunk) {
  const auto stores = at_.registry.stores();
  for (const auto& named : stores) {
    TierStore& store = *named.second;
    if (!store.responds()) continue;
    CO_ASSIGN_OR_RETURN(TierStore::Page page, co_await store.list(chunk, std::string()));
    for (auto& found : page.objects) {
      CO_ASSIGN_OR_RETURN(const auto known, co_await at_.records.read(chunk, kObjectRecordTimeout));
      if (!known.record || known.record->readable()) co_return Status();
      const auto stored = co_await store.read_all(chunk, found.second);
      if (stored.is(Code::damaged)) continue;
      if (!stored.ok()) co_return stored.error();
      found.second.state = ObjectState::verified;
      co_return co_await at_.records.put_object(chunk, known, found.second, kObjectRecordTimeout);
    }
  }
  co_return Status();
}

Task<Status> TierScrub::check_store(TierStore& store) {
  TierStore::Page page;
  do {
    CO_ASSIGN_OR_RETURN(page, co_await store.list(std::nullopt, page.next));
    at_.on_progress();
    for (const auto& found : page.objects)
      if (at_.led.state(dht::partition_of(found.first, at_.partitions())))
        CO_RETURN_IF_ERROR(co_await tolerate(check_listed(store, found.first, found.second)));
  } while (!page.next.empty());
  co_return Status();
}

Task<Result<bool>> TierScrub::is_intact(ChunkId chunk, ChunkRecord record) {
  if (at_.placement.in_tier(record)) co_return co_await at_.objects.verify(chunk, *record.object);
  record.object.reset();
  const std::vector<Holder> holders = record.all_holders();
  const net::Fingerprint unknown;
  for (const Holder& holder : holders) {
    auto intact = co_await at_.copies.prove(holder.node, value_id(chunk, holder.shard), holder.copy, unknown);
    if (!intact.ok() || !*intact) co_return intact;
  }
  co_return record.readable();
}

// A record names an object before it is uploaded, so one that was listed and is not named has been dropped.
Task<Status> TierScrub::check_listed(TierStore& store, ChunkId chunk, TierObject object) {
  const bool was_recovering = at_.recovering();
  CO_ASSIGN_OR_RETURN(const auto record, co_await at_.records.get(chunk, kObjectRecordTimeout));
  if (was_recovering || at_.recovering()) co_return Code::busy;
  if (record && record->object && record->object->nonce == object.nonce) co_return Status();
  if (depth_ != Depth::erasing) {
    // It may have been erased since it was listed.
    CO_ASSIGN_OR_RETURN(const TierStore::Page now, co_await store.list(chunk, std::string()));
    counts_.orphans += std::ranges::count(now.objects, std::pair(chunk, object)) > 0 ? 1 : 0;
    co_return Status();
  }
  if (record && record->unreferenced_since == 0) {
    CO_ASSIGN_OR_RETURN(const bool intact, co_await is_intact(chunk, *record));
    if (!intact) co_return Status();
  }
  co_return co_await store.erase(chunk, object);
}

}  // namespace vnetfs::node
