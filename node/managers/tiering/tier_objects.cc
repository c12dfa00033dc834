#include "node/managers/tiering/tier_objects.h"

#include "base/progress_timer.h"
#include "chunker/unpack.h"

namespace vnetfs::node {

Task<Result<StoredBytes>> TierObjects::read_from_nodes(ChunkId chunk) {
  RecordLocator locator(records_);
  ReadOptions options;
  options.from_tiers = false;
  ChunkSources sources(env_, locator, files_.holders(), options);
  const WantedBytes whole{.range = {.chunk = chunk}};
  CO_ASSIGN_OR_RETURN(StoredBytes source, co_await sources.read(whole));
  const Buffer stored = concatenate(std::exchange(source.buffers, Buffers()));
  const chunker::StoredForm form{static_cast<std::uint32_t>(stored.size()), source.compressed};
  auto check = [&] { return chunker::check_stored(chunk, form, stored); };
  const Status checked = co_await env_.pool().run(check);
  if (!checked.ok()) co_return Error(Code::damaged, "the nodes have wrong bytes for chunk " + chunk.short_hex());
  source.buffers.push_back(stored);
  co_return source;
}

Task<Status> TierObjects::discard(ChunkId chunk, ChunkRecords::Versioned known) {
  TierObject object = *known.record->object;
  if (std::exchange(object.state, ObjectState::dropped) == ObjectState::verified) co_return Code::stale;
  CO_RETURN_IF_ERROR(co_await records_.put_object(chunk, std::move(known), object, kObjectRecordTimeout));
  co_return co_await erase(chunk, object);
}

Task<Result<TierObject>> TierObjects::upload(ChunkId chunk) {
  CO_ASSIGN_OR_RETURN(Permit permit, co_await uploads_.acquire(1));
  CO_ASSIGN_OR_RETURN(auto known, co_await records_.read(chunk, kObjectRecordTimeout));
  if (!known.record || known.record->unreferenced_since != 0 || !known.record->readable()) co_return Code::stale;
  TierObject object{.tier = known.record->storage_class};
  CO_ASSIGN_OR_RETURN(const auto store, co_await registry_.store(object.tier));
  CO_RETURN_IF_ERROR(store->health());
  CO_RETURN_IF_ERROR(co_await files_.chunk_service().throttle().admit(known.record->stored_size));
  CO_ASSIGN_OR_RETURN(StoredBytes source, co_await read_from_nodes(chunk));
  if (const std::optional<TierObject> old = known.record->object) {
    CO_RETURN_IF_ERROR(co_await discard(chunk, known));
    CO_ASSIGN_OR_RETURN(known, co_await records_.read(chunk, kObjectRecordTimeout));
    if (!known.record || (known.record->object && known.record->object->nonce != old->nonce)) co_return Code::stale;
  }
  Buffer stored = std::move(source.buffers.front());
  env_.random().fill(object.nonce);
  object.stored_size = static_cast<std::uint32_t>(stored.size());
  object.compressed = source.compressed;
  CO_RETURN_IF_ERROR(co_await records_.put_object(chunk, std::move(known), object, kObjectRecordTimeout));
  kill_point(env_, kill_points::kObjectNamed);
  const Status recorded = co_await put_and_record(chunk, object, std::move(stored), std::move(permit));
  if (recorded.ok()) {
    object.state = ObjectState::verified;
    co_return object;
  }
  // Another node may have dropped and erased the object before it arrived.
  CO_ASSIGN_OR_RETURN(const auto now, co_await records_.get(chunk, kObjectRecordTimeout));
  if (!now || !now->has_object() || now->object->nonce != object.nonce)
    CO_RETURN_IF_ERROR(co_await store->erase(chunk, object));
  co_return recorded.error();
}

Task<Status> TierObjects::put_and_record(ChunkId chunk, TierObject object, Buffer stored, Permit uploading) {
  CHECK_MSG(object.state == ObjectState::unverified, "an object must not count before it was read back");
  // Either the removal of the tier finds the object in the record, or this finds the removal.
  CO_RETURN_IF_ERROR(co_await registry_.refresh());
  CO_ASSIGN_OR_RETURN(const auto store, co_await registry_.store(object.tier));
  if (store->tier().removing) co_return Code::stale;
  // Otherwise the object might go to the local disk below a mount point, and be read back from there.
  CO_RETURN_IF_ERROR(co_await store->probe());
  CO_RETURN_IF_ERROR(co_await store->put(chunk, object, std::move(stored)));
  kill_point(env_, kill_points::kObjectUploaded);
  uploading.release();
  CO_ASSIGN_OR_RETURN(const Permit reading, co_await read_backs_.acquire(1));
  const auto read_back = co_await store->read_all(chunk, object);
  if (read_back.is(Code::damaged)) store->note_refusal(read_back.error());
  if (!read_back.ok()) co_return read_back.error();
  CO_RETURN_IF_ERROR(co_await store->probe());
  kill_point(env_, kill_points::kObjectVerified);
  CO_RETURN_IF_ERROR(co_await records_.set_object_state(chunk, object, ObjectState::verified, kObjectRecordTimeout));
  kill_point(env_, kill_points::kObjectRecorded);
  co_return Status();
}

Task<Result<Buffer>> TierObjects::read_all(ChunkId chunk, TierObject object) {
  CO_ASSIGN_OR_RETURN(const auto store, co_await registry_.store(object.tier));
  auto stored = co_await store->read_all(chunk, object);
  // One wrong response does not make the object lost.
  if (stored.is(Code::damaged)) stored = co_await store->read_all(chunk, object);
  if (!stored.ok() && !stored.is(Code::damaged)) co_return stored;
  const ObjectState found = stored.ok() ? ObjectState::verified : ObjectState::unverified;
  if (found != object.state)
    CO_RETURN_IF_ERROR(co_await records_.set_object_state(chunk, object, found, kObjectRecordTimeout));
  co_return stored;
}

Task<Result<bool>> TierObjects::verify(ChunkId chunk, TierObject object) {
  const auto stored = co_await read_all(chunk, std::move(object));
  if (!stored.ok() && !stored.is(Code::damaged)) co_return stored.error();
  co_return stored.ok();
}

Task<Result<std::optional<TierObject>>> TierObjects::find(ChunkId chunk) {
  CO_RETURN_IF_ERROR(co_await registry_.refresh());
  const auto stores = registry_.stores();
  for (const auto& named : stores) {
    TierStore& store = *named.second;
    CO_RETURN_IF_ERROR(co_await store.probe());
    CO_ASSIGN_OR_RETURN(TierStore::Page page, co_await store.list(chunk, std::string()));
    for (auto& found : page.objects) {
      const auto end = co_await store.read(chunk, found.second, found.second.stored_size - 1, 1);
      if (end.is(Code::damaged)) continue;
      if (!end.ok()) co_return end.error();
      found.second.state = ObjectState::verified;
      co_return std::optional(found.second);
    }
  }
  co_return std::optional<TierObject>();
}

Task<Result<Buffer>> TierObjects::read_range(ChunkId chunk, TierObject object, std::size_t offset, std::size_t length) {
  if (length == 0) co_return Buffer();
  CO_ASSIGN_OR_RETURN(const auto store, co_await registry_.store(object.tier));
  if (const Buffer* cached = cache_.find(object.nonce)) co_return cached->slice(offset, length);
  const bool all = length == object.stored_size, keeps = object.compressed && !all;
  Result<Buffer> bytes = Code::damaged;
  if (!all && !keeps) bytes = co_await store->read(chunk, object, offset, length);
  if (!bytes.is(Code::damaged)) co_return bytes;
  // An upload that is not durable yet must not become verified by a reader.
  const bool counts = object.state == ObjectState::verified;
  Task<Result<Buffer>> reading = counts ? read_all(chunk, object) : store->read_all(chunk, object);
  CO_ASSIGN_OR_RETURN(const Buffer whole, co_await std::move(reading));
  if (keeps) cache_.put(object.nonce, whole, whole.size());
  co_return whole.slice(offset, length);
}

Task<Result<Chunk>> TierObjects::read(ChunkId chunk, std::uint64_t offset, std::uint64_t length) {
  CO_ASSIGN_OR_RETURN(auto record, co_await records_.get(chunk, kObjectRecordTimeout));
  if (!record || !record->has_object()) co_return Code::not_found;
  const TierObject object = *record->object;
  if (offset > object.stored_size) co_return Error(Code::invalid_argument, "the range begins behind the chunk");
  length = std::min(length, object.stored_size - offset);
  // The progress may be that of other reads.
  const Instant latest = env_.now() + seconds(object.stored_size / net::kSlowestBytesPerSecond);
  const std::function<Instant()> progress = [this, &object, latest] {
    const auto store = registry_.stores().find(object.tier);
    return store == registry_.stores().end() ? Instant() : std::min(latest, store->second->last_progress());
  };
  auto bytes = co_await with_stall_timeout(env_, kReadTimeout, progress, read_range(chunk, object, offset, length));
  const ValueForm form = object.compressed ? kFormCompressed : ValueForm(0);
  if (bytes.ok()) co_return Chunk{std::move(*bytes), object.stored_size, form};
  if (bytes.is(Code::cancelled)) co_return Code::cancelled;
  // The chunk may have returned to the nodes, or not have left them yet.
  CO_ASSIGN_OR_RETURN(record, co_await records_.get(chunk, kObjectRecordTimeout));
  if (!record || !record->has_object() || record->object->nonce != object.nonce || !record->holders.empty())
    co_return Code::not_found;
  if (bytes.is(Code::damaged))
    co_return Error(Code::damaged, "tier " + object.tier + " has lost or changed chunk " + chunk.short_hex());
  co_return Error(Code::io_error, "tier " + object.tier + " is not available; 'vortex doctor' tells why");
}

Task<Status> TierObjects::erase(ChunkId chunk, TierObject object) {
  const auto store = co_await registry_.store(object.tier);
  if (const Tier* tier = registry_.list().find(object.tier); tier && tier->removed) co_return Status();
  if (!store.ok() || !(*store)->responds()) co_return Code::unreachable;
  CO_RETURN_IF_ERROR(co_await (*store)->erase(chunk, object));
  // Erasing succeeds in an empty mount point, too.
  CO_RETURN_IF_ERROR(co_await (*store)->probe());
  kill_point(env_, kill_points::kObjectErased);
  co_return Status();
}

}  // namespace vnetfs::node
