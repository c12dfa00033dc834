#include "node/managers/replication/stripe_scrub.h"

#include <algorithm>

#include "base/backoff.h"
#include "base/pool.h"

namespace vnetfs::node {

namespace {

constexpr Duration kScrubRequestTimeout = seconds(20), kScrubBusyPause = milliseconds(200);

// `shards` has the bytes of the holders of `stripe`. Fails unless k different shards are right.
Result<std::vector<Holder>> wrong_shards(const ChunkId& chunk, const Stripe& stripe, std::span<const Buffer> shards) {
  ASSIGN_OR_RETURN(const Buffer stored, chunker::join_shards(chunk, shards));
  const std::vector<Buffer> expected = chunker::make_shards(stripe.layout.code, chunk, stored);
  Stripe right;
  std::vector<Holder> wrong;
  for (std::size_t i = 0; i < shards.size(); ++i) {
    const auto index = static_cast<std::size_t>(shard_index(stripe.shards[i].shard));
    (equal(shards[i].view(), expected[index].view()) ? right.shards : wrong).push_back(stripe.shards[i]);
  }
  if (right.distinct() < stripe.layout.code.data) return Code::damaged;
  return wrong;
}

}  // namespace

Task<Result<std::size_t>> StripeScrub::check(Id value, ValueForm form) {
  // A stripe that can be read has one of its first m + 1 shards.
  if (!is_shard(form) || shard_index(form) > shard_code(form).parity) co_return std::size_t(0);
  const ChunkId chunk = chunk_of(value, form);
  auto recorded = co_await stripe_of(chunk);
  if (!recorded.ok()) unfinished_.add(chunk);
  CO_ASSIGN_OR_RETURN(std::optional<Stripe> stripe, std::move(recorded));
  if (!stripe) co_return std::size_t(0);
  bool complete = std::erase_if(stripe->shards, std::bind_front(&StripeScrub::is_unavailable, this)) == 0;
  const auto first = std::ranges::min_element(stripe->shards, {}, &Holder::shard);
  if (first == stripe->shards.end() || first->node != self_ || first->shard != form) co_return std::size_t(0);
  const auto wrong = co_await compare(chunk, std::move(*stripe), complete);
  if (!wrong.ok() || !complete) unfinished_.add(chunk);
  co_return wrong;
}

Task<Status> StripeScrub::check_all(ChunkId chunk) {
  CO_ASSIGN_OR_RETURN(std::optional<Stripe> stripe, co_await stripe_of(chunk));
  if (!stripe || stripe->distinct() < stripe->layout.code.data) co_return Status();
  bool complete = std::ranges::none_of(stripe->shards, std::bind_front(&StripeScrub::is_unavailable, this));
  if (complete) CO_RETURN_IF_ERROR(co_await compare(chunk, std::move(*stripe), complete));
  co_return complete ? Status() : Status(Code::unreachable);
}

Task<Result<std::optional<Stripe>>> StripeScrub::stripe_of(ChunkId chunk) {
  CO_ASSIGN_OR_RETURN(const auto record, co_await records_.get(chunk, kScrubRequestTimeout));
  if (!record || record->unreferenced_since != 0) co_return std::optional<Stripe>();
  co_return record->stripe;
}

bool StripeScrub::is_unavailable(const Holder& holder) const {
  return placement_.health(holder.node) != HolderState::available;
}

Task<Result<HeldBytes>> StripeScrub::read(ChunkId chunk, Holder holder) {
  Backoff backoff(env_, env_.now() + kScrubRequestTimeout, kScrubBusyPause, 4 * kScrubBusyPause);
  while (true) {
    auto held = co_await holders_.get_to_copy(holder.node, value_id(chunk, holder.shard), kScrubRequestTimeout);
    if (!held.is(Code::busy) || backoff.expired()) co_return held;
    CO_RETURN_IF_ERROR(co_await backoff.pause(held.error().retry_after_ms()));
  }
}

Task<Result<std::size_t>> StripeScrub::compare(ChunkId chunk, Stripe available, bool& complete) {
  Stripe found{.layout = available.layout};
  std::vector<Buffer> shards;
  for (const Holder& holder : available.shards) {
    auto held = co_await read(chunk, holder);
    if (held.is(Code::cancelled)) co_return Code::cancelled;
    if (!held.ok() || held->form != holder.shard) continue;
    // The chunk may have been encoded again, from another stored form, since its record was read.
    const auto header = chunker::decode_shard_header(held->bytes);
    if (held->number != holder.copy && header.ok() && header->layout != found.layout) continue;
    found.shards.push_back({holder.node, held->number, holder.shard});
    shards.push_back(std::move(held->bytes));
  }
  if (found.shards.size() < available.shards.size()) complete = false;
  if (found.distinct() < found.layout.code.data) co_return Error(Code::unreachable, "too few shards can be read");
  auto work = [chunk, found, shards] { return wrong_shards(chunk, found, shards); };
  auto wrong = co_await env_.pool().run(work);
  // The fault may be in this node's memory, so only what fails twice is erased.
  if (wrong.ok() && !wrong->empty()) {
    const auto again = co_await env_.pool().run(work);
    if (!again.ok() || *again != *wrong) co_return Error(Code::failed, "two comparisons of the same shards differ");
  }
  if (!wrong.ok()) {
    on_damage_("the available shards do not yield chunk " + chunk.short_hex() + "; 'vortex verify' names its files");
    co_return std::size_t(1);
  }
  for (const Holder& holder : *wrong) {
    on_damage_("shard " + std::to_string(shard_index(holder.shard)) + " of chunk " + chunk.short_hex() + " on node " +
               placement_.name(holder.node) + " does not match the chunk");
    // Erased first: an inventory removes a missing shard from the record, but cannot tell that one is wrong.
    const Id value = value_id(chunk, holder.shard);
    CO_RETURN_IF_ERROR(co_await holders_.erase(holder.node, value, holder.copy, kScrubRequestTimeout));
    CO_RETURN_IF_ERROR(co_await records_.remove_copy(chunk, holder, kScrubRequestTimeout));
  }
  co_return wrong->size();
}

}  // namespace vnetfs::node
