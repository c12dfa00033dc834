#include "node/server/service/chunk_service.h"

#include <algorithm>
#include <utility>

#include "base/deadline.h"
#include "base/join_or_cancel.h"
#include "chunker/unpack.h"
#include "net/request_renewal.h"
#include "node/model/access/chunk_voucher.h"
#include "node/model/access/key_use.h"
#include "node/model/access/may_write.h"
#include "node/model/protocol/chunk_messages.h"
#include "node/model/schema/chunk_record.h"

namespace vnetfs::node {

namespace {

// Reads for replication that may wait at the same time; other nodes try another holder or retry later.
constexpr std::size_t kCopiesWaitingMax = 4;
constexpr Duration kAskOwnMax = milliseconds(500);
// In the form of a staged receipt: its holder has verified the bytes that the client sent. The receipt is only marked
// as checked when the copy is durable, since a checked one tells clients that the chunk existed.
constexpr std::uint16_t kFormVerified = 0x8000;

// Half of what the client waits for this node. It then sends that copy itself.
constexpr Duration kRelayTimeout = seconds(2);

Task<void> relay_copy(ChunkService& service, NodeId node, net::PutChunkRequest request, Buffer stored,
                      std::vector<Receipt>& receipts) {
  request.relay_to.clear();
  const auto receipt = co_await with_timeout(service.env(), kRelayTimeout,
                                             service.relay(node, std::move(request), std::move(stored), kRelayTimeout));
  if (receipt.ok()) receipts.push_back(*receipt);
}

std::optional<net::RelayedTenant> relayed_tenant(const net::PeerInfo& client) {
  if (client.tenant().empty()) return std::nullopt;
  const KeyIdentity& identity = static_cast<const Rights&>(*client.rights).identity();
  return net::RelayedTenant{identity.tenant, identity.tenant_created_ns, identity.bytes_per_s};
}

bool is_vouched_for(const net::PutChunkRequest& request, const net::PeerInfo& client) {
  return request.voucher &&
         ChunkVouchers(static_cast<const Rights&>(*client.rights)).valid(request.id, *request.voucher);
}

Task<Result<net::PutChunkResponse>> put_relayed(ChunkService& service, net::RequestContext context,
                                                net::PutChunkRequest request) {
  if (service.drains && service.drains()) co_return Error(Code::busy, "this node is being drained");
  net::PutChunkResponse response;
  if (request.bytes == net::RelayedBytes::trusted) {
    CO_ASSIGN_OR_RETURN(response.receipt,
                        co_await service.put(request.id, std::move(context.payload), request.form, response.existed));
    co_return response;
  }
  KeyIdentity client;
  if (request.tenant) {
    if (!service.admit_relayed) co_return Error(Code::busy, "this node is starting");
    client.tenant = request.tenant->name;
    client.tenant_created_ns = request.tenant->created_ns;
    client.bytes_per_s = request.tenant->bytes_per_s;
    // The node that relays has charged the bytes.
    CO_RETURN_IF_ERROR(co_await service.admit_relayed(client, 0));
  }
  CO_ASSIGN_OR_RETURN(const auto space, co_await service.tenant_space->reserve_copy(tenant_tag(client), request.id,
                                                                                    context.payload.size()));
  const bool verified = request.bytes == net::RelayedBytes::verified;
  CO_ASSIGN_OR_RETURN(response.receipt,
                      co_await service.put_checked(request.id, std::move(context.payload), request.form, verified));
  co_return response;
}

Task<Result<net::PutChunkResponse>> put(ChunkService& service, net::RequestContext context,
                                        net::PutChunkRequest request) {
  const RequestKind kind = request.sync ? RequestKind::sync_chunks : RequestKind::put_chunk;
  CopyThrottle::ClientRequest timed(&service.throttle(), kind, context);
  CO_RETURN_IF_ERROR(check_may_write(context));
  if (service.drains && service.drains()) co_return Error(Code::busy, "this node is being drained");
  if (context.payload.empty()) co_return Error(Code::invalid_argument, "the chunk is empty");
  if (is_shard(request.form) && context.peer->role != net::Role::member)
    co_return Error(Code::permission_denied, "permission denied: only members store shards");
  timed.received(context.payload.size());
  if (request.relay_to.size() + (request.relay_only ? 0 : 1) > kReplicasMax)
    co_return Error(Code::invalid_argument, "too many copies");
  for (const NodeId& node : request.relay_to)
    if (std::ranges::count(request.relay_to, node) > 1)
      co_return Error(Code::invalid_argument, "a node is named twice");
  const bool relays = !request.relay_to.empty() && service.relay && context.peer->role == net::Role::client;
  if (relays) request.tenant = relayed_tenant(*context.peer);
  const Buffer stored = relays ? context.payload : Buffer();
  net::PutChunkResponse response;
  Receipt& receipt = response.receipt;
  const bool trusted = reads_everything(*context.peer) && !request.voucher;
  request.bytes = trusted ? net::RelayedBytes::trusted : net::RelayedBytes::unknown;
  if (request.relay_only) {
    if (!relays) co_return Error(Code::invalid_argument, "the chunk cannot be relayed");
  } else if (trusted) {
    CO_ASSIGN_OR_RETURN(receipt,
                        co_await service.put(request.id, std::move(context.payload), request.form, response.existed));
  } else {
    const TenantTag tenant = tenant_tag(context.peer->rights.get());
    CO_ASSIGN_OR_RETURN(const auto space,
                        co_await service.tenant_space->reserve_copy(tenant, request.id, context.payload.size()));
    const bool vouched = is_vouched_for(request, *context.peer);
    CO_ASSIGN_OR_RETURN(receipt,
                        co_await service.put_checked(request.id, std::move(context.payload), request.form, vouched));
    request.bytes = net::RelayedBytes::verified;
  }
  if (request.sync && !request.relay_only) {
    CO_ASSIGN_OR_RETURN(receipt, co_await service.sync_one(receipt));
  }
  if (!relays) co_return response;
  if (request.tenant && service.admit_relayed) {
    const KeyIdentity client = static_cast<const Rights&>(*context.peer->rights).identity();
    const std::size_t further = request.relay_to.size() - (request.relay_only ? 1 : 0);
    CO_RETURN_IF_ERROR(co_await service.admit_relayed(client, further * stored.size()));
  }
  TaskGroup relaying(service.env().loop());
  for (const NodeId& node : request.relay_to)
    relaying.spawn(relay_copy(service, node, request, stored, response.relayed));
  co_await join_or_cancel(relaying);
  co_return response;
}

Task<bool> holds_shard(ChunkStore& store, Id value) {
  if (!store.has(value)) co_return false;
  auto there = co_await store.stat(value);
  co_return there.ok() && is_shard(there->form);
}

// Nothing for a copy.
Task<Result<std::optional<chunker::StripeLayout>>> stored_layout(ChunkStore& store, Id value) {
  CO_ASSIGN_OR_RETURN(const Chunk held, co_await store.get(value, 0, chunker::kHeaderSize));
  if (!is_shard(held.form)) co_return std::optional<chunker::StripeLayout>();
  CO_ASSIGN_OR_RETURN(const chunker::ShardHeader header, chunker::decode_shard_header(held.bytes));
  co_return std::optional(header.layout);
}

// `exists` if the store has a valid shard with other bytes. That must stay, since it may be part of a recorded stripe.
Task<Status> check_same_shard(ChunkStore& store, Id value, ByteView shard) {
  CO_ASSIGN_OR_RETURN(const Chunk held, co_await store.get(value));
  if (equal(held.bytes, shard)) co_return Status();
  if (!is_shard(held.form) || !is_chunk(value, held.form, held.bytes)) co_return Code::damaged;
  co_return Error(Code::exists, "the node has this shard with other bytes");
}

Task<Result<net::TouchChunkResponse>> touch(ChunkService& service, net::RequestContext context,
                                            net::TouchChunkRequest request) {
  CopyThrottle::ClientRequest timed(&service.throttle(), RequestKind::put_chunk, context);
  CO_RETURN_IF_ERROR(check_may_write(context));
  // Asked even if the chunk is not here, since the time of the response would tell.
  const bool permitted = co_await service.may_find(context, request.id);
  if (!permitted) co_return Code::not_found;
  net::TouchChunkResponse response;
  if (context.peer->role != net::Role::member) {
    CO_ASSIGN_OR_RETURN(response.receipt, co_await service.touch_copy(request.id));
  } else if (request.code.coded()) {
    CO_ASSIGN_OR_RETURN(response.receipt, co_await service.touch_shard(request.id, request.code));
  } else {
    CO_ASSIGN_OR_RETURN(response.receipt, co_await service.touch(request.id));
  }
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

// The time of a tier says nothing about this disk.
CopyThrottle* throttle_for(ChunkService& service, const net::ReadChunkRequest& request) {
  return request.from_tier ? nullptr : &service.throttle();
}

net::Reply<net::ReadChunk> reply_with(Chunk chunk, net::ChunkTokens tokens) {
  return {{chunk.length, chunk.form, chunk.number, std::move(tokens)}, std::move(chunk.bytes)};
}

Task<Result<net::Reply<net::ReadChunk>>> get(ChunkService& service, ChunkStore& store, net::RequestContext context,
                                             net::ReadChunkRequest request) {
  CopyThrottle::ClientRequest timed(throttle_for(service, request), RequestKind::get_chunk, context);
  if (needs_tokens(*context.peer))
    co_return Error(Code::permission_denied, "permission denied: the file of this chunk must be opened first");
  const Id value = value_id(request.id, request.shard);
  Chunk chunk;
  // Only members replicate chunks; the flag is ignored for clients.
  if (request.background && context.peer->role == net::Role::member) {
    CO_ASSIGN_OR_RETURN(chunk, co_await service.get_to_copy(value));
  } else if (request.from_tier) {
    const net::RequestRenewal renewal(service.env(), context, service.tier_progress);
    CO_ASSIGN_OR_RETURN(chunk, co_await service.get_tiered(request.id, request.offset, request.length));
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

static_assert(chunker::kHeaderSize + chunker::kNodeSizeMax < std::min(kCodedBytesMin, kTieredBytesMin),
              "only copies of nodes provide tokens");

// A value belongs to the chunk only if it has the form from which its id was derived. Others seem not to exist.
Task<Result<Chunk>> read_value(ChunkStore& store, const net::ReadChunkRequest& request) {
  auto value = co_await store.get(value_id(request.id, request.shard), request.offset, request.length);
  const bool other =
      value.ok() ? shard_of(value->form) != request.shard : request.shard != 0 && value.is(Code::invalid_argument);
  if (other || value.is(Code::not_found)) co_return Code::not_found;
  co_return value;
}

Task<Status> check_header(ChunkService& service, ChunkStore& store, ChunkGrant grant, net::ReadChunkRequest request) {
  request.offset = 0;
  request.length = chunker::kHeaderSize;
  auto reading = request.from_tier ? service.get_tiered(request.id, 0, request.length) : read_value(store, request);
  CO_ASSIGN_OR_RETURN(const Chunk header, co_await std::move(reading));
  co_return check_plain_size(grant, header.form, header.bytes);
}

Task<Result<net::Reply<net::ReadChunk>>> read(ChunkService& service, ChunkStore& store, ResponseMemory& memory,
                                              net::RequestContext context, net::ReadChunkRequest request) {
  CopyThrottle::ClientRequest timed(throttle_for(service, request), RequestKind::get_chunk, context);
  const std::string& key = context.peer->credential;
  const net::ChunkToken& token = *request.token;
  if (!service.access().tokens || !service.access().tokens->valid(request.id, token, key))
    co_return Error(Code::expired, "the permission to read the chunk is not valid any more; open the file again");
  const ChunkGrant grant = ChunkGrant::of(token);
  const bool has_header = request.offset == 0 && request.length >= chunker::kHeaderSize;
  if (ChunkGrant::withhold_data(token)) co_return only_part_readable();
  if (grant.plain_size != 0 && !has_header) CO_RETURN_IF_ERROR(co_await check_header(service, store, grant, request));
  const std::size_t bytes_max = std::clamp<std::uint64_t>(request.length, 1, kChunkStoredMax);
  Chunk chunk;
  // Before the reservation, which reads from the disk would wait for.
  if (request.from_tier) {
    const net::RequestRenewal renewal(service.env(), context, service.tier_progress);
    CO_ASSIGN_OR_RETURN(chunk, co_await service.get_tiered(request.id, request.offset, request.length));
  }
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory.reserve(*context.peer, bytes_max));
  if (!request.from_tier) {
    CO_ASSIGN_OR_RETURN(chunk, co_await read_value(store, request));
  }
  kill_point(service.env(), kill_points::kChunkRead);
  if (grant.plain_size != 0 && has_header) CO_RETURN_IF_ERROR(check_plain_size(grant, chunk.form, chunk.bytes));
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

// If that cannot be found out, the client sends the chunk.
Task<bool> ChunkService::may_find(const net::RequestContext& context, ChunkId chunk) {
  if (reads_everything(*context.peer)) co_return true;
  if (!access_.used_by) co_return false;
  const Duration timeout = std::min<Duration>(kAskOwnMax, context.deadline - env_.now());
  auto own = co_await access_.used_by(chunk, without_use(context.peer->credential), timeout);
  co_return own.ok() && *own;
}

// Shards are always checked: a member has made them of a verified chunk.
Receipt ChunkService::receipt(const Id& value, const PutResult& result,
                              std::optional<chunker::StripeLayout> layout) const {
  Receipt receipt{.node = self_,
                  .chunk = chunk_of(value, result.form),
                  .copy = result.number,
                  .length = result.length,
                  .form = result.form,
                  .layout = layout,
                  .checked = result.existed || layout.has_value()};
  sealer_.seal(receipt);
  return receipt;
}

Task<Result<Receipt>> ChunkService::put(ChunkId chunk, Buffer stored, std::uint16_t form, bool& existed, bool matches) {
  CO_RETURN_IF_ERROR(takes_chunks());
  if (is_shard(form)) co_return co_await put_shard(value_id(chunk, form), std::move(stored), form, existed);
  // Readers rely on the recorded form, so it must match the bytes.
  CO_ASSIGN_OR_RETURN(chunker::ChunkHeader header, chunker::decode_header(stored));
  bool fits = header.stored_size() == stored.size() && form_of(header) == form;
  if (!fits) co_return Error(Code::invalid_argument, "the chunk's header does not match its size or form");
  PutResult result;
  const bool taken = co_await holds_shard(store_, chunk);
  if (!taken) {
    CO_ASSIGN_OR_RETURN(result, co_await store_.put(chunk, std::move(stored), form, matches));
  }
  if (taken || is_shard(result.form))
    co_return Error(Code::invalid_argument, "the bytes of the chunk do not match its id");
  existed = result.existed;
  kill_point(env_, kill_points::kChunkStaged);
  co_return receipt(chunk, result, std::nullopt);
}

Task<Result<Receipt>> ChunkService::put_shard(Id value, Buffer shard, ValueForm form, bool& existed) {
  auto check = [&value, form, &shard] { return is_intact_shard(value, form, shard); };
  const bool intact = co_await env_.pool().run(check);
  if (!intact) co_return Error(Code::invalid_argument, "the shard is damaged, or does not match its id and form");
  CO_ASSIGN_OR_RETURN(const chunker::ShardHeader header, chunker::decode_shard_header(shard));
  // A put would give the other shard a new copy number, which keeps it from being erased.
  const Status before = co_await check_same_shard(store_, value, shard);
  if (before.is(Code::exists)) co_return before.error();
  CO_ASSIGN_OR_RETURN(const PutResult result, co_await store_.put(value, shard, form, true));
  if (result.existed) CO_RETURN_IF_ERROR(co_await check_same_shard(store_, value, shard));
  existed = result.existed;
  kill_point(env_, kill_points::kShardStaged);
  co_return receipt(value, result, header.layout);
}

Task<Result<Receipt>> ChunkService::put_checked(ChunkId chunk, Buffer stored, std::uint16_t form, bool vouched) {
  const auto length = static_cast<std::uint32_t>(stored.size());
  if (!vouched) {
    hashed_bytes_.add(length);
    auto work = [chunk, form, stored] { return is_chunk(chunk, form, stored.view()); };
    const bool right = co_await env_.pool().run(std::move(work));
    if (!right) co_return Error(Code::invalid_argument, "the bytes of the chunk do not match its id");
  }
  bool existed = false;
  CO_ASSIGN_OR_RETURN(Receipt receipt, co_await put(chunk, std::move(stored), form, existed, true));
  // A copy that existed may have another form.
  receipt.length = length;
  receipt.form = form | kFormVerified;
  receipt.checked = false;
  sealer_.seal(receipt);
  co_return receipt;
}

Task<Result<Receipt>> ChunkService::touch(Id value) {
  CO_ASSIGN_OR_RETURN(PutResult result, co_await store_.touch(value));
  std::optional<chunker::StripeLayout> layout;
  if (is_shard(result.form)) {
    CO_ASSIGN_OR_RETURN(layout, co_await stored_layout(store_, value));
    if (!layout) co_return Code::not_found;
  }
  kill_point(env_, kill_points::kChunkTouched);
  co_return receipt(value, result, layout);
}

Task<Result<Receipt>> ChunkService::touch_copy(ChunkId chunk) {
  const bool taken = co_await holds_shard(store_, chunk);
  if (taken) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(Receipt touched, co_await touch(chunk));
  if (touched.layout) co_return Code::not_found;
  co_return touched;
}

std::optional<Id> ChunkService::find_shard(const ChunkId& chunk, chunker::CodePolicy code) const {
  for (int index = 0; index < code.data + code.parity; ++index)
    for (const bool compressed : {false, true}) {
      const Id value = value_id(chunk, shard_form({.code = code, .compressed = compressed}, index));
      if (store_.has(value)) return value;
    }
  return std::nullopt;
}

Task<Result<Receipt>> ChunkService::touch_shard(ChunkId chunk, chunker::CodePolicy code) {
  const std::optional<Id> value = find_shard(chunk, code);
  if (!value) co_return Code::not_found;
  CO_ASSIGN_OR_RETURN(Receipt touched, co_await touch(*value));
  // An invented chunk id can lead to a value of another chunk.
  if (touched.chunk != chunk) co_return Code::not_found;
  co_return touched;
}

Task<Status> ChunkService::check_successor(const Receipt& receipt) {
  const Error replaced(Code::forgotten,
                       "a staged copy was replaced by a damaged or different one; send the chunk again");
  const Id value = value_id(receipt.chunk, receipt.form);
  if (!store_.recently_verified(value)) {
    auto touched = co_await store_.touch(value);
    if (touched.is(Code::not_found)) co_return replaced;
    if (!touched.ok()) co_return touched.error();
  }
  auto layout = co_await stored_layout(store_, value);
  if (!layout.ok() && !layout.is(Code::not_found)) co_return layout.error();
  if (!layout.ok() || *layout != receipt.layout) co_return replaced;
  co_return Status();
}

Task<Result<net::PutChunkResponse>> ChunkService::receive(net::RequestContext context, net::PutChunkRequest request) {
  return node::put(*this, std::move(context), std::move(request));
}

Task<Result<net::Reply<net::ReadChunk>>> ChunkService::read(net::RequestContext context,
                                                            net::ReadChunkRequest request) {
  if (!request.token) return node::get(*this, store_, std::move(context), std::move(request));
  return node::read(*this, store_, responses_, std::move(context), std::move(request));
}

Task<Result<Chunk>> ChunkService::get_tiered(ChunkId chunk, std::uint64_t offset, std::uint64_t length) {
  if (!read_tier) co_return Code::unsupported;
  co_return co_await read_tier(chunk, offset, length);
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
    auto there = co_await store_.stat(value_id(receipt.chunk, receipt.form));
    if (!there.ok() && !there.is(Code::not_found)) co_return there.error();
    if (!there.ok() || there->number < receipt.copy)
      co_return Error(Code::forgotten, "a staged copy was erased; send the chunk again");
    if (there->number == receipt.copy) continue;
    others = true;
    CO_RETURN_IF_ERROR(co_await check_successor(receipt));
  }
  if (others) CO_RETURN_IF_ERROR(co_await store_.sync());
  for (Receipt& receipt : staged) {
    receipt.durable = true;
    receipt.checked = receipt.checked || (receipt.form & kFormVerified) != 0;
    receipt.form &= static_cast<std::uint16_t>(~kFormVerified);
    sealer_.seal(receipt);
    if (on_durable) on_durable(value_id(receipt.chunk, receipt.form));
  }
  co_return staged;
}

Task<Result<Receipt>> ChunkService::sync_one(Receipt staged) {
  CO_ASSIGN_OR_RETURN(std::vector<Receipt> durable, co_await sync(std::vector<Receipt>(1, std::move(staged))));
  co_return std::move(durable.front());
}

void ChunkService::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::PutChunk>(&ChunkService::receive, this);
  dispatcher.on<net::PutRelayedChunk>(node::put_relayed, std::ref(*this));
  dispatcher.on<net::TouchChunk>(node::touch, std::ref(*this));
  dispatcher.on<net::SyncChunks>(node::sync, std::ref(*this));
  dispatcher.on<net::ReadChunk>(&ChunkService::read, this);
  dispatcher.on<net::EraseChunk>(
      [this](net::RequestContext, net::EraseChunkRequest request) { return erase(store_, std::move(request)); });
}

}  // namespace vnetfs::node
