#include "node/server/service/chunk_encoder.h"

#include <algorithm>

#include "base/backoff.h"
#include "base/bounded_tasks.h"
#include "base/loop_scheduler.h"
#include "base/mac.h"
#include "base/pool.h"
#include "dht/ring/spread.h"
#include "net/channel.h"
#include "net/request_renewal.h"
#include "node/model/access/may_write.h"

namespace vnetfs::node {

namespace {

// The limits for encoding new chunks. The bytes of those that wait count for the limits of their senders.
constexpr std::size_t kArrivingRequestsMax = 512, kArrivingBytesMax = 96 * kMiB;
// The limits for encoding the node's own copies. Urgent conversions have a second budget of this size.
constexpr std::size_t kConversionsMax = 32, kConversionBytesMax = 32 * kMiB;
constexpr Duration kStageShardTimeout = seconds(20);
// Asking a busy target again costs less than giving up the whole stripe.
constexpr Duration kBusyTargetAwaited = seconds(1), kBusyTargetPause = milliseconds(50);

// The size of a stored form and all its shards.
std::size_t encoding_bytes(const net::EncodeChunkRequest& request, std::size_t stored_size) {
  return stored_size + stored_size * request.targets.size() / request.code.data;
}

// Each has a new random key, as in Copier.
Task<void> add_fingerprints(Env& env, const std::vector<Buffer>& shards, net::EncodedChunk& encoded) {
  for (std::size_t i = 0; i < shards.size(); ++i) {
    net::Fingerprint& made = encoded.fingerprints.emplace_back();
    env.random().fill(made.key);
    made.length = static_cast<std::uint32_t>(shards[i].size());
    made.form = encoded.receipts[i].form;
    auto work = [key = made.key, shard = shards[i].view()] { return gmac(key, shard); };
    made.mac = co_await env.pool().run(work);
  }
}

Task<Status> forward_copy(ChunkHolders& holders, NodeId node, ChunkId chunk, const Chunk& own) {
  CO_RETURN_IF_ERROR(co_await holders.put(node, chunk, own.form, own.bytes, kStageShardTimeout));
  co_return Status();
}

// A request without a code and a payload: stages this node's copy on the targets. The client touches them for receipts.
Task<Result<net::EncodedChunk>> forward_copies(Env& env, ChunkStore& store, ChunkHolders& holders, Semaphore& memory,
                                               const net::EncodeChunkRequest& request) {
  if (request.targets.size() >= kReplicasMax ||
      !std::ranges::all_of(request.targets, std::bind_front(&ChunkHolders::takes_data, &holders)))
    co_return Error(Code::invalid_argument, "these nodes cannot take copies");
  CO_ASSIGN_OR_RETURN(const wal::values::ValueInfo there, co_await store.stat(request.chunk));
  CO_ASSIGN_OR_RETURN(const Permit reserved, co_await memory.acquire(there.length));
  CO_ASSIGN_OR_RETURN(const Chunk own, co_await store.get(request.chunk));
  BoundedTasks tasks(env.loop(), kReplicasMax);
  for (const NodeId& node : request.targets) co_await tasks.start(forward_copy(holders, node, request.chunk, own));
  CO_RETURN_IF_ERROR(co_await tasks.join());
  co_return net::EncodedChunk();
}

}  // namespace

ChunkEncoder::ChunkEncoder(ChunkStore& store, ChunkService& service, ChunkHolders& holders)
    : env_(service.env()),
      store_(store),
      service_(service),
      holders_(holders),
      arriving_{{env_.loop(), kArrivingRequestsMax}, {env_.loop(), kArrivingBytesMax}},
      urgent_{{env_.loop(), kConversionsMax}, {env_.loop(), kConversionBytesMax}},
      background_{{env_.loop(), kConversionsMax}, {env_.loop(), kConversionBytesMax}},
      admission_(env_.loop(), 1) {}

void ChunkEncoder::serve(net::Dispatcher& dispatcher) { dispatcher.on<net::EncodeChunk>(&ChunkEncoder::handle, this); }

Task<Result<net::EncodedChunk>> ChunkEncoder::handle(net::RequestContext context, net::EncodeChunkRequest request) {
  CopyThrottle::ClientRequest timed(&service_.throttle(), RequestKind::put_chunk, context);
  CO_RETURN_IF_ERROR(check_may_write(context));
  // A conflict with the shards of another stored form would tell a limited key that the content exists.
  bool permitted = reads_everything(*context.peer);
  if (request.existing) permitted = co_await service_.may_find(context, request.chunk);
  if (!permitted) co_return Error(Code::permission_denied, "this access key must store new chunks as copies");
  const net::RequestRenewal renewal(env_, context, [this, targets = request.targets, begun = env_.now()] {
    Instant last;
    for (const NodeId& node : targets)
      last = std::max(last, std::min(holders_.last_progress(node), holders_.late_at(node, begun, Duration(0))));
    return last;
  });
  if (!request.code.coded() && !request.existing && context.payload.empty())
    co_return co_await forward_copies(env_, store_, holders_, arriving_.memory, request);
  if (context.peer->role != net::Role::member && !request.existing && context.payload.size() < kCodedBytesMin)
    co_return Error(Code::invalid_argument, "the chunk is too small to be coded");
  timed.received(context.payload.size());
  co_return co_await encode(std::move(request), std::move(context.payload));
}

Status ChunkEncoder::check_targets(const net::EncodeChunkRequest& request) {
  const int shards = request.code.data + request.code.parity;
  if (request.code.data == 0 || request.code.parity == 0 || shards > chunker::kShardsMax)
    return Error(Code::invalid_argument, "the erasure code is invalid");
  if (std::ssize(request.targets) != shards ||
      dht::spread_of(request.targets, holders_).distinct(dht::Spread::kDisk) != request.targets.size())
    return Error(Code::invalid_argument, "each shard needs a node on a disk of its own");
  for (const NodeId& node : request.targets)
    if (!holders_.takes_data(node) || holders_.dead(node))
      return Error(Code::too_few_nodes,
                   "node " + holders_.name(node) + " cannot take a shard: it is down or not active");
  return Status();
}

Task<Result<net::EncodedChunk>> ChunkEncoder::encode(net::EncodeChunkRequest request, Buffer stored, bool matches) {
  CO_RETURN_IF_ERROR(check_targets(request));
  if (request.existing) co_return co_await touch_stripe(request);
  const LoopCharge shared(env_.loop());
  Lane& lane = !stored.empty() ? arriving_ : request.urgent ? urgent_ : background_;
  const std::optional<Permit> entered = lane.requests.try_acquire(1);
  if (!entered) co_return Error(Code::busy, "too many chunks are being encoded on this node");
  if (stored.empty()) co_return co_await encode_own_copy(request, lane);
  CO_ASSIGN_OR_RETURN(Permit memory, co_await lane.memory.acquire(encoding_bytes(request, stored.size())));
  CO_ASSIGN_OR_RETURN(std::vector<Buffer> shards, co_await make_shards(request, std::move(stored), matches));
  co_return co_await distribute(request, std::move(shards));
}

Task<Result<net::EncodedChunk>> ChunkEncoder::touch_stripe(const net::EncodeChunkRequest& request) {
  // Most chunks are new, and cost no request to other nodes.
  if (service_.find_shard(request.chunk, request.code)) {
    std::vector<Buffer> none(request.targets.size());
    auto found = co_await distribute(request, std::move(none));
    if (!found.is(Code::not_found)) co_return found;
  }
  if (store_.has(request.chunk)) co_return Error(Code::exists, "the chunk is stored as copies");
  co_return Code::not_found;
}

Task<Result<net::EncodedChunk>> ChunkEncoder::encode_own_copy(const net::EncodeChunkRequest& request, Lane& lane) {
  CO_ASSIGN_OR_RETURN(const wal::values::ValueInfo there, co_await store_.stat(request.chunk));
  const std::size_t bytes = encoding_bytes(request, there.length);
  if (!request.urgent) {
    CO_ASSIGN_OR_RETURN(Permit turn, co_await admission_.acquire(1));
    CO_RETURN_IF_ERROR(co_await service_.throttle().admit(bytes - there.length));
  }
  CO_ASSIGN_OR_RETURN(Permit memory, co_await lane.memory.acquire(bytes));
  CopyThrottle::BackgroundCopy copying(service_.throttle());
  CO_ASSIGN_OR_RETURN(Chunk own, co_await store_.get(request.chunk));
  auto shards = co_await make_shards(request, std::move(own.bytes), false);
  // Makes the store verify the copy as well, remove it and report it.
  if (shards.is(Code::damaged)) (void)(co_await store_.touch(request.chunk)).ok();
  if (!shards.ok()) co_return shards.error();
  CO_ASSIGN_OR_RETURN(net::EncodedChunk encoded, co_await distribute(request, *shards));
  co_await add_fingerprints(env_, *shards, encoded);
  co_return encoded;
}

Task<Result<std::vector<Buffer>>> ChunkEncoder::make_shards(const net::EncodeChunkRequest& request, Buffer stored,
                                                            bool matches) {
  kill_point(env_, kill_points::kEncoding);
  auto work = [&request, &stored, matches]() -> Result<std::vector<Buffer>> {
    if (!matches && !is_chunk(request.chunk, 0, stored))
      return Error(Code::damaged, "the bytes of the chunk do not match its id");
    return chunker::make_shards(request.code, request.chunk, stored);
  };
  co_return co_await env_.pool().run(work);
}

Task<Result<net::EncodedChunk>> ChunkEncoder::distribute(const net::EncodeChunkRequest& request,
                                                         std::vector<Buffer> shards) {
  kill_point(env_, kill_points::kDistributing);
  net::EncodedChunk encoded;
  std::vector<Receipt>& receipts = encoded.receipts;
  receipts.resize(shards.size());
  BoundedTasks tasks(env_.loop(), shards.size());
  for (std::size_t i = 0; i < shards.size(); ++i)
    co_await tasks.start(stage(request, i, std::move(shards[i]), receipts[i]));
  CO_RETURN_IF_ERROR(co_await tasks.join());
  // Existing shards may be in any order, and may be left from different attempts.
  std::ranges::sort(receipts, {}, &Receipt::form);
  for (int index = 0; const Receipt& receipt : receipts)
    if (shard_index(receipt.form) != index++ || receipt.layout != receipts.front().layout)
      co_return Error(Code::not_found, "the nodes do not have all shards of the chunk");
  kill_point(env_, kill_points::kDistributed);
  co_return encoded;
}

Task<Status> ChunkEncoder::stage(const net::EncodeChunkRequest& request, std::size_t index, Buffer shard,
                                 Receipt& receipt) {
  const NodeId node = request.targets[index];
  Backoff backoff(env_, env_.now() + kBusyTargetAwaited, kBusyTargetPause, 4 * kBusyTargetPause);
  Result<Receipt> staged = Code::busy;
  while (true) {
    if (shard.empty()) {
      staged = co_await holders_.touch_shard(node, request.chunk, request.code, kStageShardTimeout);
    } else {
      CO_ASSIGN_OR_RETURN(const chunker::ShardHeader header, chunker::decode_shard_header(shard));
      const ValueForm form = shard_form(header.layout, header.index);
      const auto put = request.sync ? &ChunkHolders::put_and_sync : &ChunkHolders::put;
      staged = co_await (holders_.*put)(node, request.chunk, form, shard, kStageShardTimeout);
    }
    if (!staged.is(Code::busy) || backoff.expired()) break;
    CO_RETURN_IF_ERROR(co_await backoff.pause(staged.error().retry_after_ms()));
  }
  if (!staged.ok()) co_return std::move(staged).error().with_context("shard on node " + holders_.name(node));
  receipt = std::move(*staged);
  co_return Status();
}

}  // namespace vnetfs::node
