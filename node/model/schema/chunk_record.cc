#include "node/model/schema/chunk_record.h"

#include <algorithm>
#include <bit>

#include "dht/ring/spread.h"
#include "node/model/schema/snapshot_reference.h"

namespace vnetfs::node {

namespace {

constexpr auto kNodeAndShard = [](const auto& item) { return std::pair(item.node, item.shard); };

template <class List>
auto position_of(List& list, const NodeId& node, ValueForm shard) {
  return std::ranges::lower_bound(list, std::pair(node, shard), {}, kNodeAndShard);
}
template <class List>
auto* find_in(List& list, const NodeId& node, ValueForm shard) {
  auto position = position_of(list, node, shard);
  return position != list.end() && position->node == node && position->shard == shard ? &*position : nullptr;
}

// Adds a drop of the node's copies up to this number, or extends the one that exists. False if that covers them
// already.
bool extend_drop(ChunkRecord& record, const Holder& up_to) {
  Drop* drop = find_in(record.drops, up_to.node, up_to.shard);
  if (drop && up_to.copy <= drop->up_to) return false;
  if (!drop) drop = &*record.drops.emplace(position_of(record.drops, up_to.node, up_to.shard));
  *drop = {.node = up_to.node, .up_to = up_to.copy, .shard = up_to.shard};
  return true;
}

// The stripe ends with its last shard.
template <class Predicate>
std::size_t erase_holders(ChunkRecord& record, Predicate gone) {
  const std::size_t shards = record.stripe ? std::erase_if(record.stripe->shards, gone) : 0;
  if (record.stripe && record.stripe->shards.empty()) record.stripe.reset();
  return shards + std::erase_if(record.holders, gone);
}

bool is_shard_in(const chunker::StripeLayout& layout, ValueForm form) {
  return shard_index(form) < layout.code.shards() && form == shard_form(layout, shard_index(form));
}

// Adds what a store has made, and returns how many disks and machines must fail to lose that.
Result<Redundancy> add_stored(ChunkRecord& record, const StoredCopies& stored, const CopyRequirement& rule) {
  const bool coded = std::ranges::any_of(stored.receipts, is_shard, &Receipt::form);
  dht::Spread spread;
  chunker::ShardSet shards = 0;
  for (const Receipt& receipt : stored.receipts) {
    if (coded && (!is_shard(receipt.form) || !receipt.layout || receipt.layout->code != stored.code))
      return Error(Code::too_few_nodes, "the receipts are not all for shards with the code of the upload");
    if (!receipt.durable || receipt.chunk != stored.chunk || !add_copy(record, receipt)) continue;
    spread.add(rule.domains(receipt.node));
    shards |= chunker::ShardSet(1) << shard_index(receipt.form);
  }
  const std::size_t disks = spread.distinct(dht::Spread::kDisk);
  if (!coded) return Redundancy::of(disks, spread.distinct(dht::Spread::kMachine));
  if (std::popcount(shards) != stored.code.shards() || disks != spread.size())
    return Error(Code::too_few_nodes, std::to_string(stored.code.shards()) +
                                          " durable shards on as many disks are required, there are " +
                                          std::to_string(std::popcount(shards)) + " on " + std::to_string(disks));
  const std::size_t fatal = stored.code.parity + 1u;
  return Redundancy::of(fatal, spread.fewest_with(fatal, dht::Spread::kMachine));
}

}  // namespace

int Stripe::distinct() const {
  chunker::ShardSet indexes = 0;
  for (const Holder& holder : shards) indexes |= chunker::ShardSet(1) << shard_index(holder.shard);
  return std::popcount(indexes);
}

std::vector<Holder> ChunkRecord::all_holders() const {
  std::vector<Holder> all = holders;
  if (stripe) all.insert(all.end(), stripe->shards.begin(), stripe->shards.end());
  return all;
}

bool ChunkRecord::readable() const {
  return !holders.empty() || object_is(ObjectState::verified) ||
         (stripe && stripe->distinct() >= stripe->layout.code.data);
}

std::uint64_t ChunkRecord::bytes_stored() const {
  std::uint64_t bytes = std::uint64_t(stored_size) * holders.size();
  if (stripe)
    for (const Holder& holder : stripe->shards) bytes += stripe->layout.shard_size(shard_index(holder.shard));
  return bytes;
}

bool ChunkRecord::consistent() const {
  if (code.shards() > chunker::kShardsMax || code.coded() != (code.parity != 0)) return false;
  if (stored_at < 0 || (object && object->stored_size > kChunkStoredMax)) return false;
  if (!stripe) return true;
  const std::vector<Holder>& shards = stripe->shards;
  return chunker::validate(stripe->layout).ok() && !shards.empty() &&
         std::ranges::all_of(shards, std::bind_front(is_shard_in, stripe->layout), &Holder::shard) &&
         std::ranges::adjacent_find(shards, std::greater_equal(), kNodeAndShard) == shards.end();
}

void DemandOfReferences::add(const Reference& reference, std::int64_t age_s, const IsClass& has_disks) {
  if (!reference.confirmed && epoch_of_upload(reference.upload)) return;
  code_ = combine({.code = code_.value_or(reference.code)}, {.code = reference.code}).code;
  const std::string wanted = reference.classes.at(age_s);
  class_ = faster_class(class_.value_or(wanted), wanted, has_disks);
}

bool add_copy(ChunkRecord& record, const Receipt& receipt) {
  const ValueForm shard = shard_of(receipt.form);
  const Drop* drop = find_in(record.drops, receipt.node, shard);
  if (drop && receipt.copy <= drop->up_to) return false;
  if (shard != 0) {
    const std::optional<chunker::StripeLayout>& layout = receipt.layout;
    if (!layout || !chunker::validate(*layout).ok() || !is_shard_in(*layout, shard)) return false;
    if (!record.stripe) record.stripe.emplace().layout = *layout;
    if (record.stripe->layout != *layout) return false;
    record.stored_size = layout->stored_size;
    record.form = shard & kFormCompressed;
  }
  std::vector<Holder>& holders = shard != 0 ? record.stripe->shards : record.holders;
  if (Holder* known = find_in(holders, receipt.node, shard)) {
    known->copy = std::max(known->copy, receipt.copy);
    return true;
  }
  if (holders.size() >= kHoldersMax) return false;
  holders.insert(position_of(holders, receipt.node, shard), Holder{receipt.node, receipt.copy, shard});
  if (record.readable()) record.given_up = false;
  return true;
}

Result<ChunkRecord> with_copies(std::optional<ChunkRecord> before, const StoredCopies& stored,
                                const CopyRequirement& rule) {
  ChunkRecord record{.replicas = stored.replicas};
  // A record without references and holders only carries its drops over: the chunk is stored anew.
  if (before && before->unreferenced_since != 0 && !before->held()) {
    record.drops = std::move(before->drops);
    record.object = std::move(before->object);
    before.reset();
  }
  const bool proven = std::ranges::all_of(stored.receipts, &Receipt::verified);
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
  if (record.unreferenced_since != 0) record.code = stored.code;
  record.protect(combine(record.protection(), {stored.replicas, stored.code}));
  record.unreferenced_since = 0;
  record.overwritten_in.reset();
  ASSIGN_OR_RETURN(const Redundancy reached, add_stored(record, stored, rule));
  const auto [disks, machines] = reached;
  if (disks < rule.required.disks)
    return Error(Code::too_few_nodes, std::to_string(rule.required.disks) + " durable copies are required, there are " +
                                          std::to_string(disks));
  if (machines < rule.required.machines)
    return Error(Code::too_few_nodes, "durable copies on " + std::to_string(rule.required.machines) +
                                          " machines are required, they are on " + std::to_string(machines));
  return record;
}

bool remove_copy(ChunkRecord& record, const Holder& up_to) {
  auto gone = [up_to](const Holder& holder) {
    return holder.node == up_to.node && holder.shard == up_to.shard && holder.copy <= up_to.copy;
  };
  return erase_holders(record, gone) > 0;
}

bool forget_node(ChunkRecord& record, const NodeId& node) {
  auto of_node = [node](const auto& item) { return item.node == node; };
  return erase_holders(record, of_node) + std::erase_if(record.drops, of_node) > 0;
}

bool begin_orphan_drop(ChunkRecord& record, const Holder& up_to) {
  if (holder_of(record, up_to.node, up_to.shard)) return false;
  const bool has_room = record.drops.size() < kHoldersMax || find_in(record.drops, up_to.node, up_to.shard);
  return has_room && extend_drop(record, up_to);
}

bool begin_drop(ChunkRecord& record, const NodeId& node, ValueForm shard) {
  const Holder* holder = holder_of(record, node, shard);
  if (!holder) return false;
  extend_drop(record, *holder);
  return remove_copy(record, *holder);
}

bool end_drop(ChunkRecord& record, const Drop& done) {
  const Drop* drop = find_in(record.drops, done.node, done.shard);
  if (!drop || drop->up_to > done.up_to) return false;
  record.drops.erase(position_of(record.drops, done.node, done.shard));
  return true;
}

bool note_erased(ChunkRecord& record, const Drop& done) {
  Drop* drop = find_in(record.drops, done.node, done.shard);
  if (!drop || drop->erased || drop->up_to > done.up_to) return false;
  drop->erased = true;
  return true;
}

bool to_erase(const ChunkRecord& record) {
  return record.object_is(ObjectState::dropped) ||
         std::ranges::any_of(record.drops, [](const Drop& drop) { return !drop.erased; });
}

const Holder* holder_of(const ChunkRecord& record, const NodeId& node, ValueForm shard) {
  for (const Holder& holder : shard != 0 && record.stripe ? record.stripe->shards : record.holders)
    if (holder.node == node && holder.shard == shard) return &holder;
  return nullptr;
}

}  // namespace vnetfs::node
