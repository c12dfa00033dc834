#include "node/server/service/chunk_service.h"

#include <algorithm>
#include <utility>

#include "chunker/unpack.h"
#include "node/model/access/may_write.h"
#include "node/model/protocol/chunk_messages.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/model/schema/chunk_record.h"
#include "node/server/service/response_memory.h"

namespace vnetfs::node {

namespace {

// Reads for replication that may wait at the same time; other nodes try another holder or retry later.
constexpr std::size_t kCopiesWaitingMax = 4;
constexpr Duration kAskOwnMax = milliseconds(500);
// In the form of a staged receipt: its holder has verified the bytes that the client sent. The receipt is only marked
// as checked when the copy is durable, since a checked one tells clients that the chunk existed.
constexpr std::uint16_t kFormVerified = 0x8000;

Task<Result<net::PutChunkResponse>> put(ChunkService& service, net::RequestContext context,
                                        net::PutChunkRequest request) {
  CopyThrottle::ClientRequest timed(&service.throttle(), RequestKind::put_chunk, context);
  CO_RETURN_IF_ERROR(check_may_write(context));
  if (service.drains && service.drains()) co_return Error(Code::busy, "this node is being drained");
  if (context.payload.empty()) co_return Error(Code::invalid_argument, "the chunk is empty");
  timed.received(context.payload.size());
  net::PutChunkResponse response;
  Receipt& receipt = response.receipt;
  if (reads_everything(*context.peer)) {
    CO_ASSIGN_OR_RETURN(receipt,
                        co_await service.put(request.id, std::move(context.payload), request.form, response.existed));
  } else {
    CO_ASSIGN_OR_RETURN(receipt, co_await service.put_checked(request.id, std::move(context.payload), request.form));
  }
  co_return response;
}

// If that cannot be found out, the client sends the chunk.
Task<bool> is_own(ChunkService& service, const net::RequestContext& context, ChunkId chunk) {
  if (!service.access().used_by) co_return false;
  const Duration timeout = std::min<Duration>(kAskOwnMax, context.deadline - service.env().now());
  auto own = co_await service.access().used_by(chunk, context.peer->credential, timeout);
  co_return own.ok() && *own;
}

Task<Result<net::TouchChunkResponse>> touch(ChunkService& service, net::RequestContext context,
                                            net::TouchChunkRequest request) {
  CopyThrottle::ClientRequest timed(&service.throttle(), RequestKind::put_chunk, context);
  CO_RETURN_IF_ERROR(check_may_write(context));
  if (!reads_everything(*context.peer)) {
    // Asked even if the chunk is not here, since the time of the response would tell.
    const bool own = co_await is_own(service, context, request.id);
    if (!own) co_return Code::not_found;
  }
  net::TouchChunkResponse response;
  CO_ASSIGN_OR_RETURN(response.receipt, co_await service.touch(request.id));
  co_return response;
}

Task<Result<net::SyncChunksResponse>> sync(ChunkService& service, net::RequestContext context,
                                           net::SyncChunksRequest request) {
  CopyThrottle::ClientRequest timed(&service.throttle(), RequestKind::sync_chunks, context);
  CO_RETURN_IF_ERROR(check_may_write(context));
  net::SyncChunksResponse response;
  CO_ASSIGN_OR_RETURN(response.receipts, co_await service.sync(std::move(request.receipts)));
  co_return response;
}

net::Reply<net::ReadChunk> reply_with(Chunk chunk, net::ChunkTokens tokens) {
  return {{chunk.length, chunk.form, chunk.number, std::move(tokens)}, std::move(chunk.bytes)};
}

Task<Result<net::Reply<net::ReadChunk>>> get(ChunkService& service, ChunkStore& store, net::RequestContext context,
                                             net::ReadChunkRequest request) {
  CopyThrottle::ClientRequest timed(&service.throttle(), RequestKind::get_chunk, context);
  if (needs_tokens(*context.peer))
    co_return Error(Code::permission_denied, "permission denied: the file of this chunk must be opened first");
  const Id value = value_id(request.id, request.shard);
  Chunk chunk;
  // Only members replicate chunks; the flag is ignored for clients.
  if (request.background && context.peer->role == net::Role::member) {
    CO_ASSIGN_OR_RETURN(chunk, co_await service.get_to_copy(value));
  } else {
    CO_ASSIGN_OR_RETURN(chunk, co_await store.get(value, request.offset, request.length));
  }
  kill_point(service.env(), kill_points::kChunkRead);
  timed.sent(chunk.bytes.size());
  co_return reply_with(std::move(chunk), net::ChunkTokens());
}

// The records of a manifest node of which the copy is read as a whole. Tokens are issued only for what the real node
// names.
Result<std::vector<chunker::Record>> records_of(const ChunkId& node, std::uint8_t level, const Chunk& copy) {
  const Error damaged(Code::damaged, "the copy is no manifest node");
  auto header = chunker::decode_header(copy.bytes);
  if (!header.ok() || header->plain_size > chunker::kNodeSizeMax) return damaged;
  chunker::FileExtent placed;
  placed.extent.chunk = node;
  placed.extent.length = header->plain_size;
  placed.extent.stored_size = copy.length;
  placed.extent.compressed = !header->plain();
  ASSIGN_OR_RETURN(Buffer plain, chunker::unpack(placed, copy.bytes, chunker::AlreadyVerified::nothing));
  return chunker::decode_node(plain.view(), level);
}

static_assert(chunker::kHeaderSize + chunker::kNodeSizeMax < kCodedBytesMin, "only copies of nodes provide tokens");

// A value belongs to the chunk only if it has the form from which its id was derived. Others seem not to exist.
Task<Result<Chunk>> read_value(ChunkStore& store, const net::ReadChunkRequest& request) {
  auto value = co_await store.get(value_id(request.id, request.shard), request.offset, request.length);
  const bool other =
      value.ok() ? shard_of(value->form) != request.shard : request.shard != 0 && value.is(Code::invalid_argument);
  if (other || value.is(Code::not_found)) co_return Code::not_found;
  co_return value;
}

Task<Result<net::Reply<net::ReadChunk>>> read(ChunkService& service, ChunkStore& store, ResponseMemory& memory,
                                              net::RequestContext context, net::ReadChunkRequest request) {
  CopyThrottle::ClientRequest timed(&service.throttle(), RequestKind::get_chunk, context);
  const std::string& key = context.peer->credential;
  const net::ChunkToken& token = *request.token;
  if (!service.access().tokens || !service.access().tokens->valid(request.id, token, key))
    co_return Error(Code::expired, "the permission to read the chunk is not valid any more; open the file again");
  const ChunkGrant grant = ChunkGrant::of(token);
  const bool has_header = request.offset == 0 && request.length >= chunker::kHeaderSize;
  if (ChunkGrant::withhold_data(token) || (grant.plain_size != 0 && !has_header)) co_return only_part_readable();
  const std::size_t bytes_max = std::clamp<std::uint64_t>(request.length, 1, kChunkStoredMax);
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory.reserve(key, bytes_max));
  CO_ASSIGN_OR_RETURN(Chunk chunk, co_await read_value(store, request));
  kill_point(service.env(), kill_points::kChunkRead);
  if (grant.plain_size != 0) CO_RETURN_IF_ERROR(check_plain_size(grant, chunk.form, chunk.bytes));
  net::ChunkTokens tokens;
  if (token.level > 0 && request.shard == 0 && chunk.bytes.size() == chunk.length) {
    const auto level = static_cast<std::uint8_t>(token.level - 1);
    CO_ASSIGN_OR_RETURN(const std::vector<chunker::Record> records, records_of(request.id, level, chunk));
    tokens = service.access().tokens->extend(token, records, key);
  }
  timed.sent(chunk.bytes.size());
  co_return reply_with(std::move(chunk), std::move(tokens));
}

Task<Status> erase(ChunkStore& store, net::EraseChunkRequest request) {
  if (!request.up_to.valid()) co_return Error(Code::invalid_argument, "invalid copy number");
  CO_RETURN_IF_ERROR(co_await store.erase(request.id, request.up_to));
  co_return Status();
}

}  // namespace

Receipt ChunkService::receipt(const ChunkId& chunk, const PutResult& result) const {
  Receipt receipt{.node = self_,
                  .chunk = chunk,
                  .copy = result.number,
                  .length = result.length,
                  .form = result.form,
                  .checked = result.existed};
  sealer_.seal(receipt);
  return receipt;
}

Task<Result<Receipt>> ChunkService::put(ChunkId chunk, Buffer stored, std::uint16_t form, bool& existed, bool matches) {
  // Readers rely on the recorded form, so it must match the bytes.
  CO_ASSIGN_OR_RETURN(chunker::ChunkHeader header, chunker::decode_header(stored));
  bool fits = header.stored_size() == stored.size() && form_of(header) == form;
  if (!fits) co_return Error(Code::invalid_argument, "the chunk's header does not match its size or form");
  CO_ASSIGN_OR_RETURN(PutResult result, co_await store_.put(chunk, std::move(stored), form, matches));
  existed = result.existed;
  kill_point(env_, kill_points::kChunkStaged);
  co_return receipt(chunk, result);
}

Task<Result<Receipt>> ChunkService::put_checked(ChunkId chunk, Buffer stored, std::uint16_t form) {
  const auto length = static_cast<std::uint32_t>(stored.size());
  auto work = [chunk, form, stored] { return is_chunk(chunk, form, stored.view()); };
  const bool right = co_await env_.pool().run(std::move(work));
  if (!right) co_return Error(Code::invalid_argument, "the bytes of the chunk do not match its id");
  bool existed = false;
  CO_ASSIGN_OR_RETURN(Receipt receipt, co_await put(chunk, std::move(stored), form, existed, true));
  // A copy that existed may have another form.
  receipt.length = length;
  receipt.form = form | kFormVerified;
  receipt.checked = false;
  sealer_.seal(receipt);
  co_return receipt;
}

Task<Result<Receipt>> ChunkService::touch(ChunkId chunk) {
  CO_ASSIGN_OR_RETURN(PutResult result, co_await store_.touch(chunk));
  kill_point(env_, kill_points::kChunkTouched);
  co_return receipt(chunk, result);
}

Task<Result<Chunk>> ChunkService::get_to_copy(ChunkId chunk) {
  if (throttle_.waiting() >= kCopiesWaitingMax)
    co_return Error(Code::busy, "too many replication reads are waiting for clients on this node");
  CO_ASSIGN_OR_RETURN(wal::values::ValueInfo there, co_await store_.stat(chunk));
  CO_RETURN_IF_ERROR(co_await throttle_.admit(there.length));
  CopyThrottle::BackgroundCopy copying(throttle_);
  co_return co_await store_.get(chunk);
}

Task<Result<std::vector<Receipt>>> ChunkService::sync(std::vector<Receipt> staged) {
  std::vector<std::uint64_t> sequences;
  if (staged.empty()) co_return std::vector<Receipt>();
  for (const Receipt& receipt : staged) {
    if (receipt.node != self_ || !sealer_.sealed(receipt))
      co_return Error(Code::invalid_argument, "the receipt was not issued by this node");
    if (receipt.copy.epoch != staged.front().copy.epoch)
      co_return Error(Code::invalid_argument, "the receipts are from different boot epochs");
    sequences.push_back(receipt.copy.sequence);
  }
  kill_point(env_, kill_points::kSyncing);
  CO_RETURN_IF_ERROR(co_await store_.sync(staged.front().copy.epoch, std::move(sequences)));
  kill_point(env_, kill_points::kSynced);
  // A copy may have been erased since it was staged, as orphaned or damaged. If there is a newer copy instead, it must
  // be verified and made durable, too.
  bool others = false;
  for (const Receipt& receipt : staged) {
    auto there = co_await store_.stat(receipt.chunk);
    if (!there.ok() && !there.is(Code::not_found)) co_return there.error();
    if (!there.ok() || there->number < receipt.copy)
      co_return Error(Code::forgotten, "a staged copy was erased; send the chunk again");
    if (there->number == receipt.copy) continue;
    others = true;
    if (store_.recently_verified(receipt.chunk)) continue;
    auto touched = co_await store_.touch(receipt.chunk);
    if (touched.is(Code::not_found))
      co_return Error(Code::forgotten, "a staged copy was replaced by a damaged one; send the chunk again");
    if (!touched.ok()) co_return touched.error();
  }
  if (others) CO_RETURN_IF_ERROR(co_await store_.sync());
  for (Receipt& receipt : staged) {
    receipt.durable = true;
    receipt.checked = receipt.checked || (receipt.form & kFormVerified) != 0;
    receipt.form &= static_cast<std::uint16_t>(~kFormVerified);
    sealer_.seal(receipt);
    if (on_durable) on_durable(receipt.chunk);
  }
  co_return staged;
}

void ChunkService::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::PutChunk>(node::put, std::ref(*this));
  dispatcher.on<net::TouchChunk>(node::touch, std::ref(*this));
  dispatcher.on<net::SyncChunks>(node::sync, std::ref(*this));
  auto memory = std::make_shared<ResponseMemory>(env_.loop());
  dispatcher.on<net::ReadChunk>([this, memory](net::RequestContext context, net::ReadChunkRequest request) {
    if (!request.token) return node::get(*this, store_, std::move(context), std::move(request));
    return read(*this, store_, *memory, std::move(context), std::move(request));
  });
  dispatcher.on<net::EraseChunk>(
      [this](net::RequestContext, net::EraseChunkRequest request) { return erase(store_, std::move(request)); });
}

}  // namespace vnetfs::node
