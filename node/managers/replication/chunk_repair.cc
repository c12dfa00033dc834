#include "node/managers/replication/chunk_repair.h"

#include <algorithm>
#include <utility>

#include "base/join_or_cancel.h"
#include "node/model/protocol/kill_points.h"

namespace vnetfs::node {

namespace {
// The number of full nodes to try for one chunk.
constexpr std::size_t kFullTried = 4;
// How many nodes after the owners in the ring's order may store an endangered chunk if its owners fail.
constexpr std::size_t kSubstituteOwners = 4;
// How long the verification of a copy or shard remains valid.
constexpr Duration kVerificationValidFor = seconds(10);
// Ends an attempt whose record or placement keeps changing.
constexpr int kRepairStepsMax = 2 * (kReplicasMax + chunker::kShardsMax);

Holder holder_in(const Receipt& receipt) { return {receipt.node, receipt.copy, shard_of(receipt.form)}; }

template <class T>
std::vector<T> rotated(std::vector<T> list, std::uint64_t by) {
  if (!list.empty()) std::ranges::rotate(list, list.begin() + static_cast<std::ptrdiff_t>(by % list.size()));
  return list;
}
}  // namespace

Task<Result<RepairOutcome>> ChunkRepair::run() {
  std::size_t full = 0;
  Status last;
  for (int step = 0; step < kRepairStepsMax; ++step) {
    CO_ASSIGN_OR_RETURN(const bool referenced, co_await refresh());
    if (!referenced) co_return outcome_;
    outcome_.anything = outcome_.anything || !need_.idle();
    // If a target is full, the next assessment names another one.
    const std::optional<RepairTarget> target = next_target(!last.ok());
    if (!need_.forget.empty()) {
      CO_RETURN_IF_ERROR(co_await context_.records.forget_nodes(chunk_, need_.forget, context_.record_timeout));
    } else if (target && full < kFullTried) {
      asked_.insert(*target);
      Status added = co_await add(*target);
      if (added.is(Code::no_space)) {
        ++full;
      } else if (!added.ok()) {
        last = std::move(added);
      }
    } else if (!last.ok()) {
      co_return std::move(last).error();
    } else if (need_.tier_step != TierStep::none && !context_.only_repairs) {
      CO_RETURN_IF_ERROR(co_await take_tier_step());
    } else if (context_.only_repairs || (need_.encode.empty() && need_.drop.empty())) {
      outcome_.to_the_end = true;
    } else if (!need_.encode.empty()) {
      CO_RETURN_IF_ERROR(co_await encode());
    } else {
      CO_ASSIGN_OR_RETURN(const bool dropped, co_await drop_surplus());
      // Another code may follow at once, so that only a few chunks at a time take the space of copies.
      outcome_.to_the_end = dropped && !record().object && !(record().stripe && need_.keep.front().shard == 0);
    }
    if (outcome_.to_the_end) co_return outcome_;
  }
  co_return Error(Code::busy, "the chunk record keeps changing");
}

Task<Result<bool>> ChunkRepair::refresh() {
  CO_ASSIGN_OR_RETURN(known_, co_await context_.records.read(chunk_, context_.record_timeout));
  if (!known_.record || record().unreferenced_since != 0) co_return false;
  std::optional<chunker::StripeLayout> layout;
  if (record().stripe) layout = record().stripe->layout;
  if (std::exchange(layout_, layout) != layout) {
    std::erase_if(verified_, [](const Verified& one) { return one.holder.shard != 0; });
    shard_fingerprints_.clear();
    stripe_is_broken_ = false;
  }
  if (stripe_is_broken_) known_.record->code = chunker::CodePolicy();
  need_ = assess_replication(chunk_, record(), context_.placement);
  co_return true;
}

std::optional<RepairTarget> ChunkRepair::next_target(bool after_failure) const {
  for (const NodeId& node : need_.add)
    if (!asked_.contains({node})) return RepairTarget{node};
  for (const RepairTarget& target : need_.add_shards)
    if (!asked_.contains(target)) return target;
  if (!after_failure || !need_.endangered || need_.good.empty()) return std::nullopt;
  // The owners cannot store an endangered chunk, so another node does.
  Placement& placement = context_.placement;
  for (const NodeId& node : placement.owners(chunk_, need_.wanted + kSubstituteOwners)) {
    const bool helps = protects(dht::spread_of(need_.good, placement), placement.domains(node), placement);
    if (!helps || asked_.contains({node}) || placement.full(node)) continue;
    if (placement.health(node) == HolderState::available) return RepairTarget{node};
  }
  return std::nullopt;
}

net::CopyChunkRequest ChunkRepair::request_for(const RepairTarget& target) {
  net::CopyChunkRequest request{
      .chunk = chunk_, .size = record().stored_size, .urgent = need_.endangered, .shard = target.shard};
  const std::uint64_t turn = context_.next_source++;
  if (!need_.good_shards.empty()) request.stripe = Stripe{*layout_, rotated(need_.good_shards, turn)};
  if (target.shard == 0) {
    if (need_.in_tier) request.object = record().object;
    // A copy that replaces another one is compared with the id in any case, which is cheapest on its way.
    request.checked = record().checked && need_.under();
    // Prefer sources that keep their copies: one that was just read need not be verified before others are dropped.
    const std::vector<NodeId> owners = context_.placement.owners(chunk_, need_.wanted);
    request.sources = rotated(need_.good, turn);
    std::ranges::stable_partition(request.sources,
                                  [&owners](const NodeId& node) { return std::ranges::count(owners, node) > 0; });
  } else if (!holder_of(record(), target.node, target.shard)) {
    for (const Holder& holder : need_.good_shards)
      if (holder.shard == target.shard) request.sources.push_back(holder.node);
    if (!request.sources.empty())
      request.size = static_cast<std::uint32_t>(layout_->shard_size(shard_index(target.shard)));
  }
  return request;
}

Task<Status> ChunkRepair::add(RepairTarget target) {
  const net::CopyChunkRequest request = request_for(target);
  auto made = co_await context_.port.make(target.node, request);
  if (made.is(Code::no_space)) context_.on_no_space({target.node});
  if (made.is(Code::damaged) && target.shard != 0 && !need_.good.empty()) {
    stripe_is_broken_ = true;
    co_return Status();
  }
  if (!made.ok()) co_return made.error();
  if (record().stripe) kill_point(context_.env, kill_points::kRebuilt);
  if (need_.in_tier) kill_point(context_.env, kill_points::kObjectRecalled);
  const bool only_moved = target.shard != 0 && made->shards.empty();
  if (!request.checked || !made->source) {
    verified_.push_back({holder_in(made->receipt), context_.env.now(), only_moved});
    if (made->source) verified_.push_back({*made->source, context_.env.now(), only_moved});
    if (target.shard == 0) copy_fingerprint_ = made->fingerprint;
  }
  if (!made->shards.empty()) shard_fingerprints_ = made->shards;
  std::vector<Receipt> receipts(1, made->receipt);
  const Status added = co_await context_.records.add_holders(std::move(receipts), context_.record_timeout);
  // The chunk was deleted meanwhile. As an orphan, the new copy would be in the footprint of no tenant.
  if (added.is(Code::not_found) && record().tenant && made->moved > 0)
    CO_RETURN_IF_ERROR(co_await erase_unrecorded(holder_in(made->receipt)));
  CO_RETURN_IF_ERROR(added);
  outcome_.moved += made->moved;
  for (const Holder& shard : need_.good_shards)
    if (std::ranges::count(made->lacks, shard.node) > 0 && shard.node != target.node)
      CO_RETURN_IF_ERROR(co_await verify(shard));
  co_return Status();
}

Task<Status> ChunkRepair::encode() {
  CHECK_MSG(!record().stripe && !need_.good.empty(), "only a chunk with copies and without shards is encoded");
  CHECK_MSG(std::cmp_equal(need_.encode.size(), record().code.shards()), "each shard needs a target");
  const Holder encoder = *holder_of(record(), rotated(need_.good, context_.next_source++).front());
  net::EncodeChunkRequest request{.chunk = chunk_, .code = record().code, .targets = need_.encode};
  request.urgent = context_.encodes_urgently || need_.endangered;
  kill_point(context_.env, kill_points::kConversionBegins);
  auto made = co_await context_.port.encode(encoder.node, std::move(request));
  if (made.is(Code::no_space)) context_.on_no_space(need_.encode);
  if (made.is(Code::exists)) CO_RETURN_IF_ERROR(co_await erase_leftovers());
  if (made.is(Code::damaged) || made.is(Code::not_found)) CO_RETURN_IF_ERROR(co_await verify(encoder));
  if (!made.ok()) co_return made.error();
  kill_point(context_.env, kill_points::kConversionStaged);

  std::vector<Status> results(made->receipts.size(), Status(Code::cancelled));
  TaskGroup confirming(context_.env.loop());
  for (std::size_t i = 0; i < results.size(); ++i)
    confirming.spawn(confirm_shard(made->receipts[i], made->fingerprints[i], results[i]));
  co_await join_or_cancel(confirming);
  // A wrong shard would keep the right one from being stored.
  for (std::size_t i = 0; i < results.size(); ++i)
    if (results[i].is(Code::damaged)) CO_RETURN_IF_ERROR(co_await erase_unrecorded(holder_in(made->receipts[i])));
  for (const Status& result : results)
    if (!result.ok()) co_return result;
  kill_point(context_.env, kill_points::kConversionVerified);

  layout_ = made->receipts.front().layout;
  shard_fingerprints_ = made->fingerprints;
  for (const Receipt& receipt : made->receipts) outcome_.moved += receipt.length;
  const Status added = co_await context_.records.add_holders(made->receipts, context_.record_timeout);
  if (added.is(Code::not_found) && record().tenant)
    for (const Receipt& receipt : made->receipts) CO_RETURN_IF_ERROR(co_await erase_unrecorded(holder_in(receipt)));
  CO_RETURN_IF_ERROR(added);
  kill_point(context_.env, kill_points::kConversionRecorded);
  co_return Status();
}

Task<void> ChunkRepair::confirm_shard(Receipt& receipt, net::Fingerprint made, Status& result) {
  auto durable = co_await context_.port.sync(receipt);
  if (!durable.ok()) {
    result = durable.error();
    co_return;
  }
  receipt = *durable;
  kill_point(context_.env, kill_points::kConversionSynced);
  auto intact = co_await context_.port.prove(receipt.node, value_id(chunk_, receipt.form), receipt.copy, made);
  if (!intact.ok()) {
    result = intact.error();
  } else if (!*intact) {
    result = Error(Code::damaged, "node " + context_.placement.name(receipt.node) + " has stored a wrong shard");
  } else {
    result = Status();
    verified_.push_back({holder_in(receipt), context_.env.now()});
  }
}

// An interrupted attempt has left shards with other bytes on the targets, for example of another stored form.
Task<Status> ChunkRepair::erase_leftovers() {
  for (std::size_t i = 0; i < need_.encode.size(); ++i)
    for (int compressed = 0; compressed < 2; ++compressed) {
      const ValueForm form = shard_form({record().code, compressed != 0}, static_cast<int>(i));
      std::vector<NodeId> no_sources;
      auto found = co_await context_.port.copy(need_.encode[i], value_id(chunk_, form), 0, std::move(no_sources), true);
      if (found.is(Code::cancelled)) co_return Code::cancelled;
      if (found.ok() && found->receipt.form == form)
        CO_RETURN_IF_ERROR(co_await erase_unrecorded(holder_in(found->receipt)));
    }
  co_return Status();
}

// Through a drop, since another leader may be about to record it.
Task<Status> ChunkRepair::erase_unrecorded(Holder shard) {
  CO_ASSIGN_OR_RETURN(auto known, co_await context_.records.read(chunk_, context_.record_timeout));
  CO_RETURN_IF_ERROR(co_await context_.records.drop_orphan(chunk_, std::move(known), shard, context_.record_timeout));
  co_return co_await erase_dropped();
}

bool ChunkRepair::recently_verified(const Holder& holder) const {
  // A shard that equals its source can replace that source, but no copy or object.
  return std::ranges::any_of(verified_, [&](const Verified& one) {
    return one.holder.node == holder.node && one.holder.shard == holder.shard && one.holder.copy >= holder.copy &&
           context_.env.now() - one.at < kVerificationValidFor &&
           (!one.only_moved || (record().holders.empty() && !record().object));
  });
}

Task<Status> ChunkRepair::verify(Holder holder) {
  net::Fingerprint known;
  if (holder.shard == 0) {
    known = copy_fingerprint_;
  } else if (const auto index = static_cast<std::size_t>(shard_index(holder.shard));
             index < shard_fingerprints_.size()) {
    known = shard_fingerprints_[index];
  }
  CO_ASSIGN_OR_RETURN(const bool intact,
                      co_await context_.port.prove(holder.node, value_id(chunk_, holder.shard), holder.copy, known));
  if (intact) co_return Status();
  CO_RETURN_IF_ERROR(co_await context_.records.remove_copy(chunk_, holder, context_.record_timeout));
  co_return Error(Code::damaged, "the copy or shard on node " + context_.placement.name(holder.node) + " is damaged");
}

// Each drop is on condition that the record is still the one whose replacements were verified.
Task<Status> ChunkRepair::take_tier_step() {
  if (!context_.port.tiers) co_return Code::unsupported;
  if (need_.tier_step == TierStep::upload) {
    auto made = co_await context_.port.tiers->upload(chunk_);
    if (made.is(Code::damaged)) {
      need_.keep = record().all_holders();
      CO_RETURN_IF_ERROR(co_await verify_kept());
    }
    CO_ASSIGN_OR_RETURN(uploaded_, std::move(made));
    outcome_.moved += uploaded_->stored_size;
    co_return Status();
  }
  CHECK_MSG(record().has_object(), "only an object can replace copies, or be replaced by them");
  TierObject object = *record().object;
  if (need_.tier_step == TierStep::drop_copies) {
    if (uploaded_ != object) {
      CO_ASSIGN_OR_RETURN(const bool intact, co_await context_.port.tiers->verify(chunk_, object));
      if (!intact) co_return Status();
    }
    CO_RETURN_IF_ERROR(
        co_await context_.records.begin_drops(chunk_, known_.version, record().all_holders(), context_.record_timeout));
    kill_point(context_.env, kill_points::kCopiesReplaced);
  } else {
    CO_ASSIGN_OR_RETURN(const bool verified, co_await verify_kept());
    if (!verified) co_return Status();
    object.state = ObjectState::dropped;
    CO_RETURN_IF_ERROR(co_await context_.records.put_object(chunk_, known_, object, context_.record_timeout));
    kill_point(context_.env, kill_points::kObjectDropped);
  }
  co_return co_await erase_dropped();
}

Task<Result<bool>> ChunkRepair::verify_kept() {
  CHECK_MSG(!need_.keep.empty(), "nothing would replace what is dropped");
  for (const Holder& holder : rotated(need_.keep, context_.next_source)) {
    if (recently_verified(holder)) continue;
    // Only the chunk tells whether a shard is right. Rebuilding one in its place yields the fingerprints of all.
    if (holder.shard != 0 && shard_fingerprints_.empty() && need_.spare.readable()) {
      const RepairTarget itself{holder.node, holder.shard};
      CO_RETURN_IF_ERROR(co_await add(itself));
      co_return false;
    }
    CO_RETURN_IF_ERROR(co_await verify(holder));
  }
  // A holder may have died during the verification.
  const ReplicationAssessment now = assess_replication(chunk_, record(), context_.placement);
  if (now.drop != need_.drop || now.keep != need_.keep || now.tier_step != need_.tier_step)
    co_return Error(Code::busy, "the copies to remove have changed");
  co_return true;
}

Task<Result<bool>> ChunkRepair::drop_surplus() {
  CHECK_MSG(!need_.adds(), "nothing is dropped while copies or shards are missing");
  CO_ASSIGN_OR_RETURN(const bool verified, co_await verify_kept());
  if (!verified) co_return false;
  if (record().stripe) kill_point(context_.env, kill_points::kConversionDropping);
  CO_ASSIGN_OR_RETURN(const bool begun, co_await context_.records.begin_drops(chunk_, known_.version, need_.drop,
                                                                              context_.record_timeout));
  if (!begun) co_return false;
  if (record().stripe) kill_point(context_.env, kill_points::kConversionDropped);
  CO_RETURN_IF_ERROR(co_await erase_dropped());
  co_return true;
}

// The garbage collector erases on nodes that return later.
Task<Status> ChunkRepair::erase_dropped() {
  ChunkRecords::Erase erase_one = std::bind_front(&ChunkRepair::erase, this);
  auto erased = co_await context_.records.drop_step(chunk_, 0, std::move(erase_one), context_.record_timeout);
  if (!erased.ok() && !erased.is(Code::unreachable)) co_return erased.error();
  co_return Status();
}

Task<Status> ChunkRepair::erase(NodeId node, Id value, CopyNumber up_to) {
  if (context_.placement.health(node) != HolderState::available) co_return Code::unreachable;
  co_return co_await context_.port.erase(node, value, up_to);
}

}  // namespace vnetfs::node
