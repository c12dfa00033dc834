#include "node/managers/replication/copier.h"

#include <algorithm>

#include "base/mac.h"
#include "base/pool.h"
#include "chunker/form.h"
#include "chunker/unpack.h"
#include "net/channel.h"
#include "node/server/throttle/client_metrics.h"

namespace vnetfs::node {

namespace {

constexpr Duration kLately = seconds(3);
// Shorter waits are caused by the event loop, not by the rate.
constexpr Duration kHeldBack = milliseconds(1);
// After a copy has failed for lack of space, others are refused for this time.
constexpr Duration kFullFor = seconds(30);
// A copy that would wait longer than this at the current rate is refused as `busy`.
constexpr Duration kQueueWaitMax = seconds(30);
// How long to try the sources of a copy. A source that is serving clients may respond late.
constexpr Duration kSourceTimeout = seconds(60);
// Busy sources are asked again after this time.
constexpr Duration kSourceRetryDelay = milliseconds(200);
// The assumed speed of the disk when no rate limit applies.
constexpr double kDiskRate = 32.0 * kMiB;
// The least size that a copy counts as in the queue.
constexpr std::size_t kQueuedBytesMin = 64 * kKiB;

// The burst size of the rate limit: at least two of the largest chunks.
double burst_of(double rate) { return std::max(rate, 2.0 * static_cast<double>(kChunkStoredMax)); }

Task<Result<net::VerifyChunkResponse>> verify_copy(Copier* copier, net::RequestContext,
                                                   net::VerifyChunkRequest request) {
  if (!request.at_least.valid()) co_return Error(Code::invalid_argument, "invalid copy number");
  net::VerifyChunkResponse response;
  CO_ASSIGN_OR_RETURN(response.intact, co_await copier->prove(request.chunk, request.at_least, request.fingerprint));
  co_return response;
}

}  // namespace

Copier::Copier(Env& env, ChunkStore& store, ChunkService& service, ChunkHolders& holders)
    : env_(env),
      store_(store),
      service_(service),
      holders_(holders),
      urgent_(env.loop()),
      others_(env.loop()),
      admission_(env.loop(), 1),
      rate_(env, TokenBucket::kUnlimited, burst_of(0)) {}

void Copier::set_rate(double bytes_per_second) {
  if (rate_.rate() != bytes_per_second) rate_.set_rate(bytes_per_second, burst_of(bytes_per_second));
}

std::string Copier::limit_reason() const {
  if (held_back_ && env_.now() - *held_back_ < kLately) return "limited to the rate set by 'vortex rebalance rate'";
  return service_.throttle().limit_reason();
}

Task<Result<Receipt>> Copier::durable(Receipt staged) {
  std::vector<Receipt> one(1, std::move(staged));
  CO_ASSIGN_OR_RETURN(std::vector<Receipt> synced, co_await service_.sync(std::move(one)));
  co_return std::move(synced.at(0));
}

// Verifies this node's copy against the chunk id. Fails with `damaged` if it does not match.
Task<Result<Copier::VerifiedCopy>> Copier::check(ChunkId chunk, net::Fingerprint known) {
  CopyThrottle::BackgroundCopy reading(service_.throttle());
  CO_ASSIGN_OR_RETURN(Chunk held, co_await store_.get(chunk));
  service_.throttle().charge(held.length);
  VerifiedCopy verified{.number = held.number};
  CO_ASSIGN_OR_RETURN(verified.fingerprint, co_await check_bytes(chunk, held.length, held.form, held.bytes, known));
  co_return verified;
}

Task<Result<net::Fingerprint>> Copier::check_bytes(ChunkId chunk, std::uint32_t length, std::uint16_t form_bits,
                                                   Buffer stored, net::Fingerprint known) {
  const chunker::StoredForm form{length, (form_bits & kFormCompressed) != 0};
  // A new random key, which the sender of the bytes cannot have known.
  net::Fingerprint fresh;
  env_.random().fill(fresh.key);
  fresh.length = length;
  fresh.form = form_bits;
  auto work = [chunk, form, known, fresh, stored = std::move(stored)]() -> Result<net::Fingerprint> {
    const bool comparable = known.length > 0 && known.length == fresh.length && known.form == fresh.form;
    if (comparable && gmac(known.key, stored) == known.mac) return known;
    RETURN_IF_ERROR(chunker::check_stored(chunk, form, stored));
    net::Fingerprint fingerprint = fresh;
    fingerprint.mac = gmac(fresh.key, stored);
    return fingerprint;
  };
  co_return co_await env_.pool().run(std::move(work));
}

// Verifies an existing copy, which may be old, before it gets a new number and a receipt.
Task<Result<Receipt>> Copier::take_over(ChunkId chunk, net::Fingerprint& fingerprint) {
  CO_ASSIGN_OR_RETURN(wal::values::ValueInfo before, co_await store_.stat(chunk));
  auto verified = co_await check(chunk, net::Fingerprint());
  // Erase wrong bytes, so that correct ones can be stored. A copy stored meanwhile has a higher number and is kept.
  if (verified.is(Code::damaged)) CO_RETURN_IF_ERROR(co_await store_.erase(chunk, before.number));
  if (!verified.ok()) co_return verified.error();
  fingerprint = verified->fingerprint;
  CO_ASSIGN_OR_RETURN(Receipt staged, co_await service_.touch(chunk));
  co_return co_await durable(std::move(staged));
}

std::size_t Copier::queue_max(bool urgent) const {
  double rate = rate_.rate() == TokenBucket::kUnlimited ? kDiskRate : rate_.rate();
  if (!urgent) rate = std::min(rate, service_.throttle().rate().value_or(rate));
  return static_cast<std::size_t>(rate * to_seconds(kQueueWaitMax));
}

Task<Result<Permit>> Copier::enter(std::size_t size, bool urgent) {
  lane(urgent).queue.set_limit(queue_max(urgent));
  const std::optional<Permit> queued = lane(urgent).queue.try_acquire(std::max(size, kQueuedBytesMin));
  if (!queued) co_return Error(Code::busy, "too many copies to this node are in progress");
  Permit admission;
  if (!urgent) {
    CO_ASSIGN_OR_RETURN(admission, co_await admission_.acquire(1));
    CO_RETURN_IF_ERROR(co_await service_.throttle().admit(size));
  }
  const Instant asked = env_.now();
  CO_RETURN_IF_ERROR(co_await rate_.take(static_cast<double>(size)));
  if (rate_.rate() != TokenBucket::kUnlimited && env_.now() - asked > kHeldBack) held_back_ = env_.now();
  co_return co_await lane(urgent).memory.acquire(std::max<std::size_t>(size, 1));
}

Task<Result<HeldBytes>> Copier::fetch_from(NodeId source, ChunkId chunk, bool urgent, Duration timeout,
                                           net::Fingerprint& fingerprint) {
  HeldBytes held;
  if (urgent) {
    CO_ASSIGN_OR_RETURN(held, co_await holders_.get(source, chunk, 0, kChunkStoredMax, timeout));
  } else {
    CO_ASSIGN_OR_RETURN(held, co_await holders_.get_to_copy(source, chunk, timeout));
  }
  CO_ASSIGN_OR_RETURN(fingerprint, co_await check_bytes(chunk, held.length, held.form, held.bytes, net::Fingerprint()));
  co_return held;
}

Task<Result<HeldBytes>> Copier::fetch(ChunkId chunk, std::vector<NodeId> sources, bool urgent,
                                      net::CopyResult& copied) {
  const Instant deadline = env_.now() + kSourceTimeout;
  Error last(Code::too_few_nodes, "no source was named");
  while (!sources.empty() && env_.now() < deadline) {
    std::vector<NodeId> busy;
    // Divide the time, so that a source that hangs leaves time for the others.
    auto left = static_cast<int>(sources.size());
    for (const NodeId& source : sources) {
      auto held = co_await fetch_from(source, chunk, urgent, (deadline - env_.now()) / left--, copied.fingerprint);
      if (held.is(Code::cancelled)) co_return Code::cancelled;
      if (held.ok()) {
        copied.moved = held->bytes.size();
        copied.source = Holder{source, held->number};
        co_return held;
      }
      last = held.error();
      if (held.is(Code::busy)) busy.push_back(source);
      if (held.is(Code::not_found) || held.is(Code::damaged)) copied.lacks.push_back(source);
    }
    sources = std::move(busy);
    if (!sources.empty()) CO_RETURN_IF_ERROR(co_await sleep_for(env_, kSourceRetryDelay));
  }
  // These errors are temporary: the same sources may respond later.
  if (last.is(Code::busy) || last.is(Code::timed_out) || last.is(Code::unreachable)) co_return last;
  co_return Error(Code::too_few_nodes, "no source has an intact copy (" + last.to_string() + ")");
}

Task<Result<Receipt>> Copier::keep(ChunkId chunk, HeldBytes held, bool urgent, Permit memory) {
  CopyThrottle::BackgroundCopy copying(service_.throttle());
  const std::size_t size = held.bytes.size();
  bool existed = false;
  auto staged = co_await service_.put(chunk, std::move(held.bytes), held.form, existed);
  full_.reset();
  if (staged.is(Code::no_space)) full_ = env_.now();
  if (!staged.ok()) co_return staged.error();
  CO_ASSIGN_OR_RETURN(Permit written, co_await lane(urgent).not_durable.acquire(size));
  memory.release();
  co_return co_await durable(std::move(*staged));
}

Task<Result<net::CopyResult>> Copier::copy(ChunkId chunk, std::uint32_t size, std::vector<NodeId> sources,
                                           bool urgent) {
  CO_ASSIGN_OR_RETURN(Permit memory, co_await enter(size, urgent));
  net::CopyResult copied;
  auto there = co_await take_over(chunk, copied.fingerprint);
  if (there.ok()) {
    copied.receipt = std::move(*there);
    co_return copied;
  }
  // A damaged copy was removed just now.
  if (!there.is(Code::not_found) && !there.is(Code::damaged)) co_return there.error();
  // Do not fetch data that probably cannot be stored.
  if (full_ && env_.now() - *full_ < kFullFor) co_return Error(Code::no_space, "the node had no space recently");
  CO_ASSIGN_OR_RETURN(HeldBytes held, co_await fetch(chunk, std::move(sources), urgent, copied));
  CO_ASSIGN_OR_RETURN(copied.receipt, co_await keep(chunk, std::move(held), urgent, std::move(memory)));
  copied_bytes(env_.metrics()).add(copied.moved);
  co_return copied;
}

Task<Result<bool>> Copier::prove(ChunkId chunk, CopyNumber at_least, net::Fingerprint known) {
  auto verified = co_await check(chunk, known);
  // Other errors say nothing about the copy.
  if (!verified.ok() && !verified.is(Code::not_found) && !verified.is(Code::damaged)) co_return verified.error();
  co_return verified.ok() && verified->number >= at_least;
}

void Copier::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::CopyChunk>([this](net::RequestContext, auto request) {
    return copy(request.chunk, request.size, std::move(request.sources), request.urgent);
  });
  dispatcher.on<net::VerifyChunk>(verify_copy, this);
}

}  // namespace vnetfs::node
