// Changes that the replication and rebalance managers make to chunk records: copies added, lost and dropped.
#include <algorithm>

#include "node/server/references/chunk_records.h"

namespace vnetfs::node {

namespace {

constexpr unsigned kChangeTriesMax = 20;
// Chunks with more references keep their number of replicas. Each reference is a condition of the batch.
constexpr std::size_t kReferencesComparedMax = 1000;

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

Task<Status> ChunkRecords::add_copy(Receipt receipt, Duration timeout) {
  CHECK(receipt.durable);
  ChunkId chunk = receipt.chunk;
  Change add = [receipt = std::move(receipt)](std::optional<ChunkRecord>& record) -> Result<bool> {
    if (!record || record->unreferenced_since != 0) return Code::not_found;
    if (!vnetfs::node::add_copy(*record, receipt)) return Code::stale;
    return true;
  };
  co_return co_await change(chunk, std::move(add), timeout);
}

Task<Status> ChunkRecords::remove_copy(ChunkId chunk, NodeId node, CopyNumber up_to, Duration timeout) {
  Change remove = [node, up_to](std::optional<ChunkRecord>& record) -> Result<bool> {
    return record && vnetfs::node::remove_copy(*record, node, up_to);
  };
  co_return co_await change(chunk, std::move(remove), timeout);
}

Task<Result<bool>> ChunkRecords::begin_drops(ChunkId chunk, dht::Version version, std::vector<NodeId> nodes,
                                             Duration timeout) {
  CO_ASSIGN_OR_RETURN(Versioned known, co_await read(chunk, timeout));
  if (!known.record || known.version != version) co_return false;
  for (const NodeId& node : nodes) begin_drop(*known.record, node);
  co_return co_await replace(chunk_key(chunk), version, encode_record(*known.record), timeout);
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

Task<Status> ChunkRecords::drop_orphan(ChunkId chunk, Versioned known, NodeId node, CopyNumber up_to,
                                       Duration timeout) {
  if (!known.record) {
    // A record that only lists the drop. A store that brings the chunk takes the record over.
    known.record.emplace();
    known.record->replicas = 1;
    known.record->unreferenced_since = std::max<FileTime>(wall_now(), 1);
  }
  if (!begin_orphan_drop(*known.record, node, up_to)) co_return Status();
  // If the condition fails, the record has changed, and the copy is assessed again when it is reported next.
  CO_RETURN_IF_ERROR(co_await replace(chunk_key(chunk), known.version, encode_record(*known.record), timeout));
  co_return Status();
}

Task<Status> ChunkRecords::lower_replicas(ChunkId chunk, Duration timeout) {
  CO_ASSIGN_OR_RETURN(Versioned known, co_await read(chunk, timeout));
  if (!known.record) co_return Status();
  // A new reference changes the chunk record as well, so the version check below detects it. Snapshots may need
  // references that were removed since: there must be none before, between and behind the present ones.
  BatchPlan plan;
  plan.require_version(chunk_key(chunk), known.version);
  dht::Key unused{.partition_key = chunk, .name = begin_of(RecordKind::reference)};
  std::size_t references = 0;
  std::uint8_t most = 0;
  ByteVector from = begin_of(RecordKind::reference);
  while (!from.empty()) {
    CO_ASSIGN_OR_RETURN(dht::Page page,
                        co_await records_.scan(chunk, from, end_of(RecordKind::reference), dht::ScanLimits(), timeout));
    for (const dht::Record& record : page.records) {
      CO_ASSIGN_OR_RETURN(Reference reference, decode_record<Reference>(record.value));
      most = std::max(most, reference.replicas);
      plan.require_unused(unused, record.key.name);
      unused.name = record.key.name;
      unused.name.push_back(0);
    }
    references += page.records.size();
    if (references > kReferencesComparedMax) co_return Status();
    from = std::move(page.next);
  }
  if (most == 0 || most >= known.record->replicas) co_return Status();
  known.record->replicas = most;
  plan.require_unused(std::move(unused), end_of(RecordKind::reference));
  plan.write(chunk_key(chunk), encode_record(*known.record));
  CO_RETURN_IF_ERROR(co_await commit(std::move(plan), timeout));
  co_return Status();
}

}  // namespace vnetfs::node
