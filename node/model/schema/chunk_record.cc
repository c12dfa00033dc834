#include "node/model/schema/chunk_record.h"
#include "dht/ring/spread.h"

#include <algorithm>

namespace vnetfs::node {

namespace {

template <class T>
auto position_of(std::vector<T>& list, const NodeId& node) {
  return std::ranges::lower_bound(list, node, {}, &T::node);
}
template <class T>
T* find_in(std::vector<T>& list, const NodeId& node) {
  auto position = position_of(list, node);
  return position != list.end() && position->node == node ? &*position : nullptr;
}

// Adds a drop of the node's copies up to this number, or extends the one that exists. False if that covers them
// already.
bool extend_drop(ChunkRecord& record, const NodeId& node, const CopyNumber& up_to) {
  Drop* drop = find_in(record.drops, node);
  if (drop && up_to <= drop->up_to) return false;
  if (!drop) drop = &*record.drops.emplace(position_of(record.drops, node));
  *drop = {node, up_to};
  return true;
}

}  // namespace

bool add_copy(ChunkRecord& record, const Receipt& receipt) {
  const Drop* drop = find_in(record.drops, receipt.node);
  if (drop && receipt.copy <= drop->up_to) return false;
  if (Holder* known = find_in(record.holders, receipt.node)) {
    known->copy = std::max(known->copy, receipt.copy);
    return true;
  }
  if (record.holders.size() >= kHoldersMax) return false;
  record.holders.insert(position_of(record.holders, receipt.node), Holder{receipt.node, receipt.copy});
  return true;
}

Result<ChunkRecord> with_copies(std::optional<ChunkRecord> before, const StoredCopies& stored,
                                const CopyRequirement& rule) {
  ChunkRecord record{.replicas = stored.replicas};
  // A record without references and holders only carries its drops over: the chunk is stored anew.
  if (before && before->unreferenced_since != 0 && before->holders.empty()) {
    record.drops = std::move(before->drops);
    before.reset();
  }
  const bool proven = std::ranges::all_of(stored.receipts, &Receipt::checked);
  if (before) {
    record = std::move(*before);
    // Only the access key that stored the chunk may add unverified copies.
    const bool own = !record.checked && record.stored_by == stored.stored_by;
    if (!own && !(record.checked && proven))
      return Error(Code::permission_denied, "the chunk was stored with another access key and is not verified yet");
  } else {
    record.stored_size = stored.stored_size;
    record.form = stored.form;
    record.code = stored.code;
    record.stored_by = stored.stored_by;
    record.checked = proven && !stored.receipts.empty();
  }
  record.replicas = std::max(record.replicas, stored.replicas);
  record.unreferenced_since = 0;
  dht::Spread copies;
  for (const Receipt& receipt : stored.receipts)
    if (receipt.durable && receipt.chunk == stored.chunk && add_copy(record, receipt))
      copies.add(rule.domains(receipt.node));
  const std::size_t disks = copies.distinct(dht::Spread::kDisk), machines = copies.distinct(dht::Spread::kMachine);
  if (disks < rule.required.disks)
    return Error(Code::too_few_nodes, std::to_string(rule.required.disks) + " durable copies are required, there are " +
                                          std::to_string(disks));
  if (machines < rule.required.machines)
    return Error(Code::too_few_nodes, "durable copies on " + std::to_string(rule.required.machines) +
                                          " machines are required, they are on " + std::to_string(machines));
  return record;
}

bool remove_copy(ChunkRecord& record, const NodeId& node, const CopyNumber& up_to) {
  Holder* holder = find_in(record.holders, node);
  if (!holder || up_to < holder->copy) return false;
  record.holders.erase(position_of(record.holders, node));
  return true;
}

bool forget_node(ChunkRecord& record, const NodeId& node) {
  auto of_node = [&node](const auto& item) { return item.node == node; };
  return std::erase_if(record.holders, of_node) + std::erase_if(record.drops, of_node) > 0;
}

bool begin_orphan_drop(ChunkRecord& record, const NodeId& node, const CopyNumber& up_to) {
  if (find_in(record.holders, node)) return false;
  return (record.drops.size() < kHoldersMax || find_in(record.drops, node)) && extend_drop(record, node, up_to);
}

bool begin_drop(ChunkRecord& record, const NodeId& node) {
  Holder* holder = find_in(record.holders, node);
  if (!holder) return false;
  extend_drop(record, node, holder->copy);
  record.holders.erase(position_of(record.holders, node));
  return true;
}

bool end_drop(ChunkRecord& record, const NodeId& node, const CopyNumber& up_to) {
  Drop* drop = find_in(record.drops, node);
  if (!drop || drop->up_to > up_to) return false;
  record.drops.erase(position_of(record.drops, node));
  return true;
}

bool note_erased(ChunkRecord& record, const Drop& done) {
  Drop* drop = find_in(record.drops, done.node);
  if (!drop || drop->erased || drop->up_to > done.up_to) return false;
  drop->erased = true;
  return true;
}

bool to_erase(const ChunkRecord& record) {
  return std::ranges::any_of(record.drops, [](const Drop& drop) { return !drop.erased; });
}

const Holder* holder_of(const ChunkRecord& record, const NodeId& node) {
  for (const Holder& holder : record.holders)
    if (holder.node == node) return &holder;
  return nullptr;
}

}  // namespace vnetfs::node
