// Changes that the replication and rebalance managers make to chunk records: copies added, lost and dropped.
#include <algorithm>

#include "node/server/references/chunk_records.h"

namespace vnetfs::node {

namespace {

constexpr unsigned kChangeTriesMax = 20;

}  // namespace

Task<Status> ChunkRecords::change(ChunkId chunk, Change change, Duration timeout) {
  for (unsigned tries = 0; tries < kChangeTriesMax; ++tries) {
    CO_ASSIGN_OR_RETURN(Versioned known, co_await read(chunk, timeout));
    CO_ASSIGN_OR_RETURN(bool wanted, change(known.record));
    if (!wanted) co_return Status();
    CO_ASSIGN_OR_RETURN(bool done,
                        co_await replace(chunk_key(chunk), known.version, encode_record(*known.record), timeout));
    if (done) co_return Status();
  }
  co_return Error(Code::busy, "too many concurrent changes of the same chunk");
}

Task<Status> ChunkRecords::add_holders(std::vector<Receipt> receipts, Duration timeout) {
  if (receipts.empty()) co_return Status();
  const ChunkId chunk = receipts.front().chunk;
  for (const Receipt& receipt : receipts) CHECK(receipt.durable && receipt.chunk == chunk);
  Change add = [receipts = std::move(receipts)](std::optional<ChunkRecord>& record) -> Result<bool> {
    if (!record || record->unreferenced_since != 0) return Code::not_found;
    const std::optional<chunker::StripeLayout>& layout = receipts.front().layout;
    const bool replaces = !record->readable() && record->stripe && layout && *layout != record->stripe->layout;
    if (replaces) record->stripe.reset();
    for (const Receipt& receipt : receipts)
      if (!add_copy(*record, receipt)) return Code::stale;
    if (replaces && !record->readable()) return Code::stale;
    return true;
  };
  co_return co_await change(chunk, std::move(add), timeout);
}

Task<Status> ChunkRecords::remove_copy(ChunkId chunk, Holder up_to, Duration timeout) {
  Change remove = [up_to](std::optional<ChunkRecord>& record) -> Result<bool> {
    return record && vnetfs::node::remove_copy(*record, up_to);
  };
  co_return co_await change(chunk, std::move(remove), timeout);
}

Task<Result<bool>> ChunkRecords::begin_drops(ChunkId chunk, dht::Version version, std::vector<Holder> holders,
                                             Duration timeout) {
  CO_ASSIGN_OR_RETURN(Versioned known, co_await read(chunk, timeout));
  if (!known.record || known.version != version) co_return false;
  for (const Holder& holder : holders) begin_drop(*known.record, holder.node, holder.shard);
  co_return co_await replace(chunk_key(chunk), version, encode_record(*known.record), timeout);
}

Task<Status> ChunkRecords::put_object(ChunkId chunk, Versioned known, TierObject object, Duration timeout) {
  if (!known.record->on_nodes()) known.record->stored_size = object.stored_size;
  known.record->object = std::move(object);
  if (known.record->readable()) known.record->given_up = false;
  CO_ASSIGN_OR_RETURN(const bool done,
                      co_await replace(chunk_key(chunk), known.version, encode_record(*known.record), timeout));
  co_return done ? Status() : Status(Code::stale);
}

Task<Status> ChunkRecords::set_object_state(ChunkId chunk, TierObject object, ObjectState state, Duration timeout) {
  Change set = [nonce = object.nonce, state](std::optional<ChunkRecord>& record) -> Result<bool> {
    if (!record || !record->has_object() || record->object->nonce != nonce) return Code::stale;
    if (state == ObjectState::verified) record->given_up = false;
    return std::exchange(record->object->state, state) != state;
  };
  return change(chunk, std::move(set), timeout);
}

Task<Status> ChunkRecords::forget_nodes(ChunkId chunk, std::vector<NodeId> nodes, Duration timeout) {
  Change forget = [nodes = std::move(nodes)](std::optional<ChunkRecord>& record) -> Result<bool> {
    if (!record) return false;
    bool changed = false;
    for (const NodeId& node : nodes) changed = forget_node(*record, node) || changed;
    return changed;
  };
  co_return co_await change(chunk, std::move(forget), timeout);
}

Task<Status> ChunkRecords::give_up(ChunkId chunk, Duration timeout) {
  Change mark = [](std::optional<ChunkRecord>& record) -> Result<bool> {
    return record && !record->readable() && !std::exchange(record->given_up, true);
  };
  return change(chunk, std::move(mark), timeout);
}

Task<Status> ChunkRecords::drop_orphan(ChunkId chunk, Versioned known, Holder up_to, Duration timeout) {
  if (!known.record) {
    // A record that only lists the drop. A store that brings the chunk takes the record over.
    known.record.emplace();
    known.record->replicas = 1;
    known.record->unreferenced_since = std::max<FileTime>(wall_now(), 1);
  }
  if (!begin_orphan_drop(*known.record, up_to)) co_return Status();
  // If the condition fails, the record has changed, and the copy is assessed again when it is reported next.
  CO_RETURN_IF_ERROR(co_await replace(chunk_key(chunk), known.version, encode_record(*known.record), timeout));
  co_return Status();
}

}  // namespace vnetfs::node
