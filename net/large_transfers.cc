#include "net/large_transfers.h"

#include <algorithm>

#include "base/limits.h"
#include "base/pool.h"

namespace vnetfs::net {

namespace {

// A buffer for small frames is never larger.
constexpr std::size_t kSmallTransferMax = kReceiveBuffer;
// The loop reads this much itself. If less than half of it has arrived, the link is too slow to need another thread.
constexpr std::size_t kFirstRead = 64 * kKiB;

// However little of a large frame is left, its checksums are computed on the other thread.
Task<Result<std::size_t>> read_large(Connection& connection, MutableBytes free_space, FrameParser& parser) {
  const MutableBytes beginning = free_space.first(std::min(kFirstRead, free_space.size()));
  CO_ASSIGN_OR_RETURN(const std::size_t first, co_await connection.read_some(beginning));
  if (first < std::min(kFirstRead / 2, free_space.size())) co_return first;
  auto read_rest = [&connection, &parser, rest = free_space.subspan(first)] {
    const std::size_t size = rest.empty() ? 0 : connection.read_now(rest);
    if (size == rest.size()) parser.checksum_payload();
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
  if (is_large_transfer(connection, frame_bytes)) return read_large(connection, free_space, parser);
  return connection.read_some(free_space);
}

Task<Status> write_batch(Connection& connection, SendQueue::Batch& batch) {
  if (is_large_transfer(connection, batch.bytes())) return write_large(connection, batch);
  return connection.write(batch.pieces());
}

}  // namespace vnetfs::net
