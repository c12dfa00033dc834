#include "node/client/remote/remote_holders.h"

#include <algorithm>
#include <array>

#include "dht/ring/spread.h"
#include "net/messages/tenants.h"
#include "node/model/access/file_layout.h"
#include "node/model/protocol/chunk_messages.h"
#include "node/model/protocol/chunk_read_messages.h"

namespace vnetfs::node {

std::vector<NodeId> RemoteHolders::owners(const ChunkId& chunk, std::size_t count) {
  std::vector<NodeId> owners = view_.ring().owners(chunk, std::min(count, dht::kOwnersMax));
  std::stable_partition(owners.begin(), owners.end(), [this](const NodeId& node) { return !view_.dead(node); });
  return owners;
}

std::vector<NodeId> RemoteHolders::targets(const std::string& storage_class, const ChunkId& chunk, std::size_t count) {
  const dht::Ring& ring = view_.ring();
  std::vector<NodeId> nodes = ring.owners_in(storage_class, chunk, std::min(count, dht::kOwnersMax));
  auto read_only = [&ring](const NodeId& node) {
    return std::ranges::lower_bound(ring.nodes(), node, {}, &dht::RingNode::id)->location.read_only;
  };
  if (std::ranges::any_of(nodes, read_only)) {
    nodes = ring.owners_in(storage_class, chunk, dht::kOwnersMax);
    std::erase_if(nodes, read_only);
    dht::spread_first(nodes, count, view_);
  }
  return nodes;
}

bool RemoteHolders::takes_data(const NodeId& node) {
  return std::ranges::binary_search(view_.ring().nodes(), node, {}, &dht::RingNode::id);
}

template <class Method>
Task<Result<net::Reply<Method>>> RemoteHolders::call(NodeId node, typename Method::Request request,
                                                     net::CallOptions options) {
  const Instant deadline = env_.now() + options.timeout;
  if (view_.target(node).address.host.empty()) co_await view_.discover(node, deadline);
  while (true) {
    auto reply = co_await peers_.call<Method>(view_.target(node), request, options);
    // Another node can store or send a chunk, but only this one can sync its copies.
    const bool irreplaceable = std::is_same_v<Method, net::SyncChunks>;
    if (!reply.is(Code::too_few_nodes) && !(irreplaceable && reply.is(Code::busy))) co_return reply;
    const Duration pause = milliseconds(reply.error().retry_after_ms());
    if (pause == Duration(0) || env_.now() + pause >= deadline) co_return reply;
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, pause));
    options.timeout = deadline - env_.now();
  }
}

Task<void> RemoteHolders::connect_early(NodeId node) {
  constexpr std::array kPurposes = {net::Purpose::bulk, net::Purpose::control};  // the second one for the sync
  for (const net::Purpose purpose : kPurposes)
    (void)(co_await peers_.channel(view_.target(node), purpose, env_.now())).ok();
}

// After an error, the holders enforce the limit.
Task<Status> RemoteHolders::await_bandwidth(std::size_t bytes) {
  if (!paced()) co_return Status();
  const net::AwaitBandwidthRequest request{static_cast<std::uint32_t>(bytes)};
  const net::Target member = *view_.pacer();
  auto reply = co_await peers_.call<net::AwaitBandwidth>(member, request, net::CallOptions(net::kCallTimeoutMax));
  if (reply.is(Code::cancelled)) co_return reply.error();
  co_return Status();
}

Task<Result<Receipt>> RemoteHolders::put(NodeId node, ChunkId chunk, std::uint16_t form, Buffer stored,
                                         Duration timeout) {
  return put(node, {.id = chunk, .form = form}, std::move(stored), timeout);
}

Task<Result<Receipt>> RemoteHolders::put_and_sync(NodeId node, ChunkId chunk, std::uint16_t form, Buffer stored,
                                                  Duration timeout) {
  return put(node, {.id = chunk, .form = form, .sync = true}, std::move(stored), timeout);
}

Task<Result<Receipt>> RemoteHolders::put(NodeId node, net::PutChunkRequest request, Buffer stored, Duration timeout) {
  if (own.vouch) request.voucher = own.vouch(request.id);
  if (own.put && node == own.id) {
    auto response = co_await own.put(request, stored, timeout);
    if (response.ok()) co_return response->receipt;
    if (!response.is(Code::unreachable)) co_return response.error();
  }
  net::CallOptions options(timeout, std::move(stored));
  CO_ASSIGN_OR_RETURN(auto reply, co_await call<net::PutChunk>(node, request, std::move(options)));
  co_return reply.response.receipt;
}

Task<Result<std::vector<Receipt>>> RemoteHolders::put_and_relay(NodeId node, net::PutChunkRequest request,
                                                                Buffer stored, Duration timeout) {
  net::CallOptions options(timeout, std::move(stored));
  CO_ASSIGN_OR_RETURN(auto reply, co_await call<net::PutChunk>(node, std::move(request), std::move(options)));
  reply.response.relayed.push_back(reply.response.receipt);
  co_return std::move(reply.response.relayed);
}

Task<Result<Receipt>> RemoteHolders::put_relayed(NodeId node, net::PutChunkRequest request, Buffer stored,
                                                 Duration timeout) {
  if (!takes_data(node)) co_return Error(Code::invalid_argument, "the node cannot take copies");
  net::CallOptions options(timeout, std::move(stored));
  CO_ASSIGN_OR_RETURN(auto reply, co_await call<net::PutRelayedChunk>(node, std::move(request), std::move(options)));
  co_return reply.response.receipt;
}

Task<Result<Receipt>> RemoteHolders::touch(NodeId node, ChunkId chunk, Duration timeout) {
  return touch_shard(node, chunk, chunker::CodePolicy(), timeout);
}

Task<Result<Receipt>> RemoteHolders::touch_shard(NodeId node, ChunkId chunk, chunker::CodePolicy code,
                                                 Duration timeout) {
  net::TouchChunkRequest request{.id = chunk, .code = code};
  CO_ASSIGN_OR_RETURN(auto reply, co_await call<net::TouchChunk>(node, request, net::CallOptions(timeout)));
  co_return reply.response.receipt;
}

Task<Result<net::EncodedChunk>> RemoteHolders::encode(NodeId node, net::EncodeChunkRequest request, Buffer stored,
                                                      Duration timeout) {
  net::CallOptions options(timeout, std::move(stored));
  CO_ASSIGN_OR_RETURN(auto reply, co_await call<net::EncodeChunk>(node, std::move(request), std::move(options)));
  co_return std::move(reply.response);
}

Task<Result<std::vector<Receipt>>> RemoteHolders::sync(NodeId node, std::vector<Receipt> staged, Duration timeout) {
  net::SyncChunksRequest request{.receipts = std::move(staged)};
  CO_ASSIGN_OR_RETURN(auto reply, co_await call<net::SyncChunks>(node, std::move(request), net::CallOptions(timeout)));
  co_return std::move(reply.response.receipts);
}

Task<Result<HeldBytes>> RemoteHolders::get(NodeId node, ChunkId chunk, std::uint64_t offset, std::uint64_t length,
                                           Duration timeout) {
  return get_shard(node, chunk, 0, offset, length, timeout);
}

Task<Result<HeldBytes>> RemoteHolders::get_shard(NodeId node, ChunkId chunk, ValueForm shard, std::uint64_t offset,
                                                 std::uint64_t length, Duration timeout) {
  net::ReadChunkRequest request{.id = chunk, .offset = offset, .length = length, .shard = shard};
  if (tokens()) request.token = tokens()->find(chunk);
  return get(node, request, timeout);
}

Task<Result<HeldBytes>> RemoteHolders::get_tiered(NodeId node, ChunkId chunk, std::uint64_t offset,
                                                  std::uint64_t length, Duration timeout) {
  net::ReadChunkRequest request{.id = chunk, .offset = offset, .length = length, .from_tier = true};
  if (tokens()) request.token = tokens()->find(chunk);
  return get(node, request, timeout);
}

Task<Result<HeldBytes>> RemoteHolders::get_part(NodeId node, ByteVector layout, std::uint64_t offset,
                                                std::uint64_t length, Duration timeout) {
  const Id id = FileLayout::id_of(layout);
  std::optional<net::ChunkToken> token;
  if (tokens()) token = tokens()->find(id);
  if (!token) co_return Error(Code::permission_denied, "permission denied: the file must be opened first");
  net::ReadFilePartRequest request{.layout = std::move(layout), .offset = offset, .length = length, .token = *token};
  auto reply = co_await call<net::ReadFilePart>(node, std::move(request), net::CallOptions(timeout));
  if (reply.is(Code::expired)) view_.refused_token(id, view_.target(node));
  if (!reply.ok()) co_return std::move(reply).error();
  if (reply->payload.size() != length) co_return Error(Code::bad_message, "the response has a wrong number of bytes");
  co_return HeldBytes{.bytes = std::move(reply->payload)};
}

Task<Result<HeldBytes>> RemoteHolders::get_to_copy(NodeId node, ChunkId chunk, Duration timeout) {
  net::ReadChunkRequest request{.id = chunk, .length = kChunkStoredMax, .background = true};
  return get(node, request, timeout);
}

Task<Result<HeldBytes>> RemoteHolders::get(NodeId node, net::ReadChunkRequest request, Duration timeout) {
  Result<net::Reply<net::ReadChunk>> reply = Code::unreachable;
  // Only the timeout of a connection follows the progress of a tier.
  if (own.read && node == own.id && !request.from_tier) reply = co_await own.read(request, timeout);
  if (reply.is(Code::unreachable)) reply = co_await call<net::ReadChunk>(node, request, net::CallOptions(timeout));
  if (request.token && reply.is(Code::expired)) view_.refused_token(request.id, view_.target(node));
  if (!reply.ok()) co_return std::move(reply).error();
  if (request.token) tokens()->add(reply->response.tokens);
  HeldBytes held{std::move(reply->payload), reply->response.length, reply->response.form, reply->response.number};
  co_return held;
}

Task<Status> RemoteHolders::erase(NodeId node, ChunkId chunk, CopyNumber up_to, Duration timeout) {
  net::EraseChunkRequest request{.id = chunk, .up_to = up_to};
  CO_RETURN_IF_ERROR(co_await call<net::EraseChunk>(node, request, net::CallOptions(timeout)));
  co_return Status();
}

}  // namespace vnetfs::node
