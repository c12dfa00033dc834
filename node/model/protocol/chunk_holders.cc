#include "node/model/protocol/chunk_holders.h"

#include <algorithm>

namespace vnetfs::node {

namespace {
// Enough to keep the link busy during the round trips between two chunks.
constexpr Duration kTransferWindowTime = seconds(8);
// One chunk at a time: on the slowest links, several connections overflow the queue, and small requests lose packets.
constexpr std::size_t kTransferWindowMin = 1 * kMiB;
// Chunks that are sent share a connection, on which the next one should be waiting.
constexpr std::size_t kSentStreamWindowMin = 2 * kChunkSizeDefault + kMiB;
constexpr std::size_t kSlowLinkBytesPerSecond = 16 * kMiB;
}  // namespace

bool ChunkHolders::slow(net::Direction direction) {
  return link() && link()->window(direction, seconds(1), 0, kSlowLinkBytesPerSecond) < kSlowLinkBytesPerSecond;
}

NodeId ChunkHolders::entry_for(const NodeId& first_owner) {
  if (!single_stream(net::Direction::send)) return first_owner;
  if (entry_.is_zero() || dead(entry_) || !takes_data(entry_)) entry_ = first_owner;
  return entry_;
}

void ChunkHolders::entry_failed(const NodeId& node) {
  if (entry_ == node) entry_ = NodeId();
}

void ChunkHolders::prefer_stream(std::span<NodeId> sources) {
  if (sources.empty() || !single_stream(net::Direction::receive)) return;
  // A source that has stalled or lacks chunks is replaced by the one that delivers instead.
  auto rank = [this](const NodeId& node) {
    const Duration lead = node == source_ ? link()->stall_allowance() : Duration(0);
    return std::pair(!dead(node), last_progress(node) + lead);
  };
  const auto best = std::ranges::max_element(sources, {}, rank);
  std::rotate(sources.begin(), best, best + 1);
  source_ = sources.front();
}

Task<void> ChunkHolders::connect_early(NodeId) { co_return; }

std::size_t ChunkHolders::window(net::Direction direction, std::size_t max) {
  const bool queues = direction == net::Direction::send && single_stream(direction);
  return link()
             ? link()->window(direction, kTransferWindowTime, queues ? kSentStreamWindowMin : kTransferWindowMin, max)
             : max;
}

Instant ChunkHolders::late_at(const NodeId& node, Instant begun, Duration delay) {
  return (link() ? link()->explains_wait_until(begun, last_progress(node)) : begun) + delay;
}

Task<Status> ChunkHolders::await_bandwidth(std::size_t) { co_return Status(); }

Task<Result<HeldBytes>> ChunkHolders::get_shard(NodeId node, ChunkId chunk, ValueForm shard, std::uint64_t offset,
                                                std::uint64_t length, Duration timeout) {
  return get(node, value_id(chunk, shard), offset, length, timeout);
}

Task<Result<HeldBytes>> ChunkHolders::get_tiered(NodeId, ChunkId, std::uint64_t, std::uint64_t, Duration) {
  co_return Code::unsupported;
}

Task<Result<HeldBytes>> ChunkHolders::get_part(NodeId, ByteVector, std::uint64_t, std::uint64_t, Duration) {
  co_return Code::unsupported;
}

Task<Result<std::vector<Receipt>>> ChunkHolders::put_and_relay(NodeId, net::PutChunkRequest, Buffer, Duration) {
  co_return Code::unsupported;
}

Task<Result<Receipt>> ChunkHolders::touch_shard(NodeId, ChunkId, chunker::CodePolicy, Duration) {
  co_return Code::unsupported;
}

Task<Result<net::EncodedChunk>> ChunkHolders::encode(NodeId, net::EncodeChunkRequest, Buffer, Duration) {
  co_return Code::unsupported;
}

Task<Result<Receipt>> prove(ChunkHolders& holders, NodeId node, ChunkId chunk, Duration timeout) {
  CO_ASSIGN_OR_RETURN(Receipt found, co_await holders.touch(node, chunk, timeout));
  if (!found.checked) co_return Error(Code::permission_denied, "the holder has not verified its copy");
  std::vector<Receipt> staged(1, std::move(found));
  CO_ASSIGN_OR_RETURN(std::vector<Receipt> durable, co_await holders.sync(node, std::move(staged), timeout));
  if (durable.size() != 1) co_return Error(Code::internal, "the holder returned a wrong number of receipts");
  co_return std::move(durable.front());
}

}  // namespace vnetfs::node
