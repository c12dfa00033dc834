#include "node/managers/replication/copier.h"

#include <algorithm>

#include "base/event.h"
#include "base/mac.h"
#include "base/pool.h"
#include "chunker/form.h"
#include "chunker/unpack.h"
#include "net/channel.h"
#include "net/request_renewal.h"
#include "node/managers/replication/stripe_fetch.h"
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
constexpr Duration kSourceTimeout = seconds(60), kSourceTimeoutMin = seconds(3);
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

Error copier_stopped() { return Error(Code::busy, "the node is stopping"); }

bool names_valid_shards(const net::CopyChunkRequest& request) {
  if (!request.stripe) return request.shard == 0;
  const chunker::StripeLayout& layout = request.stripe->layout;
  auto fits = [&layout](ValueForm form) {
    return shard_index(form) < layout.code.data + layout.code.parity && form == shard_form(layout, shard_index(form));
  };
  return chunker::validate(layout).ok() && (request.shard == 0 || fits(request.shard)) &&
         std::ranges::all_of(request.stripe->shards, fits, &Holder::shard);
}

}  // namespace

// A copy that has left the queue.
struct Copier::Job {
  Job(Loop& loop, net::CopyChunkRequest wanted) : request(std::move(wanted)), ended(loop) {}
  Task<Status> await_end() {
    while (!outcome) CO_RETURN_IF_ERROR(co_await ended.notified());
    co_return Status();
  }

  const net::CopyChunkRequest request;
  net::CopyResult copied;
  bool obtaining = false;  // it waits for other nodes or a tier
  std::optional<Status> outcome;
  Event ended;
};

Copier::Copier(Env& env, ChunkStore& store, ChunkService& service, ChunkHolders& holders)
    : env_(env),
      store_(store),
      service_(service),
      holders_(holders),
      urgent_(env.loop()),
      others_(env.loop()),
      admission_(env.loop(), 1),
      rate_(env, TokenBucket::kUnlimited, burst_of(0)),
      tasks_(env.loop()) {}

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
    if (!is_shard(fresh.form)) {
      RETURN_IF_ERROR(chunker::check_stored(chunk, form, stored));
    } else if (known.length > 0 || !is_chunk(chunk, fresh.form, stored)) {
      return Error(Code::damaged, "the shard is not the expected one");
    }
    net::Fingerprint fingerprint = fresh;
    fingerprint.mac = gmac(fresh.key, stored);
    return fingerprint;
  };
  co_return co_await env_.pool().run(std::move(work));
}

// Verifies an existing value, which may be old, before it gets a new number and a receipt.
Task<Result<Receipt>> Copier::take_over(Id value, net::Fingerprint& fingerprint) {
  CO_ASSIGN_OR_RETURN(const VerifiedCopy verified, co_await check(value, fingerprint));
  fingerprint = verified.fingerprint;
  CO_ASSIGN_OR_RETURN(Receipt staged, co_await service_.touch(value));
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
  lane(urgent).memory.set_limit(holders_.window(net::Direction::receive, kBytesInFlight));
  co_return co_await lane(urgent).memory.acquire(std::max<std::size_t>(size, 1));
}

Task<Result<HeldBytes>> Copier::read(const net::CopyChunkRequest& request, Holder source, Duration timeout) {
  const Id value = value_id(request.chunk, source.shard);
  HeldBytes held;
  if (request.urgent) {
    CO_ASSIGN_OR_RETURN(held, co_await holders_.get(source.node, value, 0, kChunkStoredMax, timeout));
  } else {
    CO_ASSIGN_OR_RETURN(held, co_await holders_.get_to_copy(source.node, value, timeout));
  }
  if (shard_of(held.form) != source.shard) co_return Error(Code::damaged, "the value belongs to another chunk");
  if (source.shard == 0) co_return held;
  const auto header = chunker::decode_shard_header(held.bytes);
  if (!header.ok() || header->layout != request.stripe->layout)
    co_return Error(Code::damaged, "the shard belongs to another stripe");
  co_return held;
}

Task<Result<Buffer>> Copier::read_shard(const net::CopyChunkRequest& request, Holder source, Duration timeout) {
  CO_ASSIGN_OR_RETURN(HeldBytes held, co_await read(request, source, timeout));
  co_return std::move(held.bytes);
}

Task<Result<HeldBytes>> Copier::fetch_from(const net::CopyChunkRequest& request, Holder source, Duration timeout,
                                           net::Fingerprint& fingerprint) {
  CO_ASSIGN_OR_RETURN(HeldBytes held, co_await read(request, source, timeout));
  if (request.checked && source.shard == 0) co_return held;
  const Id value = value_id(request.chunk, source.shard);
  CO_ASSIGN_OR_RETURN(fingerprint, co_await check_bytes(value, held.length, held.form, held.bytes, net::Fingerprint()));
  co_return held;
}

Task<Result<HeldBytes>> Copier::fetch(const net::CopyChunkRequest& request, net::CopyResult& copied) {
  std::vector<NodeId> sources = request.sources;
  holders_.prefer_stream(sources);
  const Instant deadline = env_.now() + kSourceTimeout;
  Error last(Code::too_few_nodes, "no source was named");
  while (!sources.empty() && env_.now() < deadline) {
    std::vector<NodeId> busy;
    // Divide the time, so that a source that hangs leaves time for the others.
    auto left = static_cast<int>(sources.size());
    for (const NodeId& source : sources) {
      const Holder holder{.node = source, .shard = request.shard};
      const Duration timeout = std::max<Duration>((deadline - env_.now()) / left--, kSourceTimeoutMin);
      auto held = co_await fetch_from(request, holder, timeout, copied.fingerprint);
      if (held.is(Code::cancelled)) co_return Code::cancelled;
      if (held.ok()) {
        copied.moved = held->bytes.size();
        copied.source = Holder{source, held->number, request.shard};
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

Task<Result<HeldBytes>> Copier::rebuild(const net::CopyChunkRequest& request, net::CopyResult& copied) {
  const chunker::StripeLayout layout = request.stripe->layout;
  StripeFetch fetching(env_, request.chunk, *request.stripe,
                       std::bind_front(&Copier::read_shard, this, std::cref(request)));
  HeldBytes held{.form = layout.compressed ? kFormCompressed : ValueForm(0)};
  CO_ASSIGN_OR_RETURN(held.bytes, co_await fetching.run());
  copied.moved = fetching.bytes_read();
  if (request.shard == 0) co_return held;
  net::Fingerprint fresh;
  env_.random().fill(fresh.key);
  auto work = [chunk = request.chunk, layout, key = fresh.key, stored = held.bytes] {
    std::vector<Buffer> shards = chunker::make_shards(layout.code, chunk, stored);
    std::vector<net::Fingerprint> fingerprints;
    for (int index = 0; const Buffer& shard : shards)
      fingerprints.push_back(
          {key, gmac(key, shard), static_cast<std::uint32_t>(shard.size()), shard_form(layout, index++)});
    return std::pair(std::move(shards), std::move(fingerprints));
  };
  auto encoded = co_await env_.pool().run(std::move(work));
  const auto index = static_cast<std::size_t>(shard_index(request.shard));
  copied.lacks = fetching.lacking(encoded.first);
  copied.shards = std::move(encoded.second);
  copied.fingerprint = copied.shards[index];
  held.bytes = std::move(encoded.first[index]);
  held.form = request.shard;
  co_return held;
}

Task<Result<HeldBytes>> Copier::obtain(Job& job) {
  const net::CopyChunkRequest& request = job.request;
  net::CopyResult& copied = job.copied;
  job.obtaining = true;
  auto held = co_await fetch(request, copied);
  const bool lacking = !held.ok() && !held.is(Code::cancelled) && !held.is(Code::busy);
  if (lacking && request.stripe) held = co_await rebuild(request, copied);
  if (lacking && !held.ok() && !held.is(Code::cancelled) && request.object && request.shard == 0 && read_object)
    held = co_await recall(request, copied);
  job.obtaining = false;
  co_return held;
}

Task<Result<HeldBytes>> Copier::recall(const net::CopyChunkRequest& request, net::CopyResult& copied) {
  HeldBytes recalled{.form = request.object->compressed ? kFormCompressed : ValueForm(0)};
  CO_ASSIGN_OR_RETURN(recalled.bytes, co_await read_object(request.chunk, *request.object));
  copied.moved = recalled.bytes.size();
  co_return recalled;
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
  lane(urgent).memory.set_limit(holders_.window(net::Direction::receive, kBytesInFlight));
  co_return co_await durable(std::move(*staged));
}

Task<Result<net::CopyResult>> Copier::copy(net::CopyChunkRequest request) {
  JobPtr awaited;
  co_return co_await copy(std::move(request), awaited);
}

Copier::JobPtr Copier::earlier_job(const net::CopyChunkRequest& request) const {
  for (const JobPtr& job : jobs_) {
    const net::CopyChunkRequest& other = job->request;
    if (other.chunk == request.chunk && other.shard == 0 && (other.urgent || !request.urgent)) return job;
  }
  return nullptr;
}

Task<Result<net::CopyResult>> Copier::copy(net::CopyChunkRequest request, JobPtr& awaited) {
  if (!names_valid_shards(request)) co_return Error(Code::invalid_argument, "the shards do not fit their layout");
  CO_ASSIGN_OR_RETURN(Permit memory, co_await enter(request.size, request.urgent));
  // If that succeeds, its copy is taken over instead of being fetched again. A shard could not be verified.
  if (request.shard == 0) awaited = earlier_job(request);
  if (awaited) CO_RETURN_IF_ERROR(co_await awaited->await_end());
  if (tasks_.cancelled()) co_return copier_stopped();
  awaited = jobs_.emplace_back(std::make_shared<Job>(env_.loop(), std::move(request)));
  tasks_.spawn(run(awaited, std::move(memory)));
  CO_RETURN_IF_ERROR(co_await awaited->await_end());
  if (!awaited->outcome->ok()) co_return awaited->outcome->error();
  co_return awaited->copied;
}

Task<void> Copier::run(JobPtr job, Permit memory) {
  job->outcome = co_await make(*job, std::move(memory));
  if (job->outcome->is(Code::cancelled)) job->outcome = Status(copier_stopped());
  std::erase(jobs_, job);
  last_ended_ = env_.now();
  job->ended.notify_all();
}

Task<Status> Copier::make(Job& job, Permit memory) {
  const net::CopyChunkRequest& request = job.request;
  net::CopyResult& copied = job.copied;
  const Id value = value_id(request.chunk, request.shard);
  const auto before = co_await store_.stat(value);
  if (!before.ok() && !before.is(Code::not_found) && !before.is(Code::damaged)) co_return before.error();
  if (before.ok() && request.shard == 0 && is_shard(before->form) && !request.sources.empty())
    co_return Error(Code::invalid_argument, "the id is that of a shard");
  // Do not fetch data that probably cannot be stored.
  if (!before.ok() && full_ && env_.now() - *full_ < kFullFor)
    co_return Error(Code::no_space, "the node had no space recently");
  HeldBytes held;
  // An existing copy can be verified by itself, a shard only by comparison.
  if (request.shard != 0) {
    CO_ASSIGN_OR_RETURN(held, co_await obtain(job));
  }
  Result<Receipt> receipt = Code::not_found;
  if (before.ok()) receipt = co_await take_over(value, copied.fingerprint);
  if (receipt.is(Code::not_found) || receipt.is(Code::damaged)) {
    if (request.shard == 0) {
      CO_ASSIGN_OR_RETURN(held, co_await obtain(job));
    }
    // Wrong bytes are erased only now that the correct ones are at hand. A value stored meanwhile has a higher number.
    if (receipt.is(Code::damaged)) CO_RETURN_IF_ERROR(co_await store_.erase(value, before->number));
    receipt = co_await keep(request.chunk, std::move(held), request.urgent, std::move(memory));
    // Read it back: the put may have met another shard.
    if (receipt.ok() && request.shard != 0) {
      CO_ASSIGN_OR_RETURN(const bool intact, co_await prove(value, receipt->copy, copied.fingerprint));
      if (!intact) co_return Error(Code::failed, "the stored shard is not the one that was made");
    }
  }
  CO_ASSIGN_OR_RETURN(copied.receipt, std::move(receipt));
  copied_bytes(env_.metrics()).add(copied.moved);
  co_return Status();
}

Task<Result<bool>> Copier::prove(ChunkId chunk, CopyNumber at_least, net::Fingerprint known) {
  auto verified = co_await check(chunk, known);
  // Other errors say nothing about the copy.
  if (!verified.ok() && !verified.is(Code::not_found) && !verified.is(Code::damaged)) co_return verified.error();
  co_return verified.ok() && verified->number >= at_least;
}

Task<Result<net::CopyResult>> Copier::serve_copy(net::RequestContext context, net::CopyChunkRequest request) {
  // It waits for the link while it obtains its bytes, or for the window of those that do. These have timeouts.
  JobPtr awaited;
  const net::RequestRenewal renewal(env_, context, [this, &awaited, &window = lane(request.urgent).memory] {
    const bool waits =
        awaited ? awaited->obtaining : window.waiting() > 0 && std::ranges::any_of(jobs_, &Job::obtaining);
    return waits ? env_.now() : Instant();
  });
  co_return co_await copy(std::move(request), awaited);
}

void Copier::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::CopyChunk>(&Copier::serve_copy, this);
  dispatcher.on<net::VerifyChunk>(verify_copy, this);
}

}  // namespace vnetfs::node
