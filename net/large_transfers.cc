#include "net/large_transfers.h"

#include <algorithm>

#include "base/limits.h"
#include "base/pool.h"

namespace vnetfs::net {

namespace {

// A buffer for small frames is never larger.
constexpr std::size_t kSmallTransferMax = kReceiveBuffer;
// A client waits for each switch between threads, which matters only at the end of a body or for a short one.
constexpr std::uint64_t kSmallBodyMax = 1 * kMiB;
// The loop reads this much itself. If less has arrived, the link is too slow to need another thread.
constexpr std::size_t kFirstRead = 32 * kKiB;

// If the space is for a frame, the other thread also computes its checksums, however little of it is left.
Task<Result<std::size_t>> read_large(Connection& connection, MutableBytes free_space, FrameParser* parser) {
  const MutableBytes beginning = free_space.first(std::min(kFirstRead, free_space.size()));
  CO_ASSIGN_OR_RETURN(const std::size_t first, co_await connection.read_some(beginning));
  if (first < beginning.size()) co_return first;
  auto read_rest = [&connection, parser, rest = free_space.subspan(first)] {
    const std::size_t size = rest.empty() ? 0 : connection.read_now(rest);
    if (parser && size == rest.size()) parser->checksum_payload();
    return size;
  };
  co_return first + co_await connection.transfer_threads()->run(read_rest);
}

std::size_t bytes_left(const SendQueue::Batch& batch) {
  std::size_t sum = 0;
  for (const ByteView piece : batch.pieces()) sum += piece.size();
  return sum;
}

Task<Status> write_large(Connection& connection, SendQueue::Batch& batch) {
  auto write_now = [&connection, &batch] { return connection.write_now(batch.pieces()); };
  while (is_large_transfer(connection, bytes_left(batch))) {
    batch.skip(co_await connection.transfer_threads()->run(write_now));
    if (batch.pieces().empty()) co_return Status();
    // Waits until there is room again, or reports why there is none.
    const ByteView next = batch.pieces().front().first(1);
    CO_RETURN_IF_ERROR(co_await connection.write(std::span(&next, 1)));
    batch.skip(next.size());
  }
  co_return co_await connection.write(batch.pieces());
}

}  // namespace

bool is_large_transfer(const Connection& connection, std::size_t bytes) {
  return bytes > kSmallTransferMax && connection.transfer_threads() != nullptr;
}

Task<Result<std::size_t>> read_into(Connection& connection, MutableBytes free_space, FrameParser& parser) {
  const std::size_t frame_bytes = std::max(free_space.size(), parser.under_way());
  if (is_large_transfer(connection, frame_bytes)) return read_large(connection, free_space, &parser);
  return connection.read_some(free_space);
}

Task<Result<std::size_t>> read_body_part(Connection& connection, MutableBytes into, std::uint64_t body_left) {
  const bool is_large = body_left > kSmallBodyMax && into.size() >= kSmallTransferMax / 2;
  if (is_large && connection.transfer_threads()) return read_large(connection, into, nullptr);
  return connection.read_some(into);
}

Task<Status> write_batch(Connection& connection, SendQueue::Batch& batch) {
  if (is_large_transfer(connection, batch.bytes())) return write_large(connection, batch);
  return connection.write(batch.pieces());
}

}  // namespace vnetfs::net
