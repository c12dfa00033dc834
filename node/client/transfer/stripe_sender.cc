#include "node/client/transfer/stripe_sender.h"

#include <algorithm>

#include "base/backoff.h"
#include "base/progress_timer.h"
#include "node/client/transfer/chunk_sender.h"

namespace vnetfs::node {

namespace {

// Longer than a client takes to learn that a node is dead.
constexpr Duration kCodingPause = seconds(20);
constexpr Duration kBusyEncoderAwaited = seconds(1), kBusyEncoderPause = milliseconds(50);

}  // namespace

void StripeSender::pause() { holders_.copies_until = env_.now() + kCodingPause; }

std::vector<NodeId> StripeSender::targets(const ChunkId& chunk) {
  const std::size_t shards = options_.shards(), fatal = options_.code.parity + 1u;
  std::vector<NodeId> owners = holders_.targets(options_.storage_class, chunk, shards);
  owners.resize(std::min(owners.size(), shards));
  const dht::Spread spread = dht::spread_of(owners, holders_);
  const bool usable = spread.distinct(dht::Spread::kDisk) == shards &&
                      std::ranges::none_of(owners, std::bind_front(&ChunkHolders::dead, &holders_)) &&
                      Redundancy::of(fatal, spread.fewest_with(fatal, dht::Spread::kMachine)).meets(options_.required);
  if (!usable) owners.clear();
  return owners;
}

Task<Result<std::vector<Receipt>>> StripeSender::stage(ChunkId chunk, Buffer stored) {
  net::EncodeChunkRequest request{.chunk = chunk, .code = options_.code, .sync = options_.sync_each};
  if (options_.code.coded() && stored.size() >= kCodedBytesMin && env_.now() >= holders_.copies_until)
    request.targets = targets(chunk);
  if (request.targets.empty()) co_return std::vector<Receipt>();
  const NodeId encoder = holders_.entry_for(request.targets.front());
  auto encoded = co_await unless_stalled(encoder, find_or_send(encoder, std::move(request), std::move(stored)));
  if (encoded.ok()) {
    progress_ = env_.now();
    co_return std::move(encoded->receipts);
  }
  if (encoded.is(Code::cancelled)) co_return Code::cancelled;
  // These errors concern this chunk alone.
  if (!encoded.is(Code::exists) && !encoded.is(Code::permission_denied)) {
    pause();
    holders_.entry_failed(encoder);
  }
  co_return std::vector<Receipt>();
}

Task<Result<net::EncodedChunk>> StripeSender::find_or_send(NodeId encoder, net::EncodeChunkRequest request,
                                                           Buffer stored) {
  NodeId asked = request.targets.front();
  if (holders_.single_stream(net::Direction::send)) {
    co_await holders_.connect_early(encoder);
    for (const NodeId& target : request.targets) co_await holders_.connect_early(target);
    // There, the question would wait behind other chunks.
    if (asked == encoder) asked = request.targets[1];
  }
  Result<net::EncodedChunk> found = Code::not_found;
  // A stripe with another layout would refuse the new one. A direct upload is then repeated, and others lose the code.
  if (!options_.sync_each || stored.size() >= options_.probe_from) found = co_await ask(asked, request, Buffer());
  if (found.ok()) stats_.copies_found += found->receipts.size();
  // A gateway also codes for limited keys, since its clients do not see how a chunk was stored.
  const bool sends = found.is(Code::not_found) || (found.is(Code::permission_denied) && holders_.own.encode);
  if (!sends) co_return found;
  CO_ASSIGN_OR_RETURN(net::EncodedChunk encoded, co_await ask(encoder, std::move(request), stored));
  stats_.copies_sent += encoded.receipts.size();
  stats_.bytes_sent += stored.size();
  co_return encoded;
}

// Without bytes, asks for existing shards.
Task<Result<net::EncodedChunk>> StripeSender::ask(NodeId node, net::EncodeChunkRequest request, Buffer stored) {
  request.existing = stored.empty();
  Backoff backoff(env_, env_.now() + kBusyEncoderAwaited, kBusyEncoderPause, 4 * kBusyEncoderPause);
  while (true) {
    Result<net::EncodedChunk> encoded = Code::busy;
    if (holders_.own.encode && !request.existing) {
      encoded = co_await holders_.own.encode(request, stored, options_.put_timeout);
    } else {
      encoded = co_await holders_.encode(node, request, stored, options_.put_timeout);
    }
    if (!encoded.is(Code::busy) || backoff.expired()) co_return encoded;
    CO_RETURN_IF_ERROR(co_await backoff.pause(encoded.error().retry_after_ms()));
  }
}

// While other chunks arrive, this one may only be waiting for the client's link, on which copies would take longer.
Task<Result<net::EncodedChunk>> StripeSender::unless_stalled(NodeId encoder, Task<Result<net::EncodedChunk>> work) {
  const Duration stalled_after = 2 * options_.slow_after;  // for two hops
  auto stalled_at = [this, encoder, stalled_after, begun = env_.now()] {
    return std::max(progress_ + stalled_after, holders_.late_at(encoder, begun, stalled_after));
  };
  return with_moving_deadline(env_, stalled_at, std::move(work));
}

}  // namespace vnetfs::node
