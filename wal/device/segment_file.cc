#include "wal/device/segment_file.h"

#include <algorithm>

#include "wal/value_store/format.h"

namespace vnetfs::wal::device {

namespace {
constexpr std::uint8_t kZeroPage[kPageBytes] = {};

// Removes the first `bytes` from the pieces and returns them.
std::vector<ByteView> take_front(std::span<ByteView>& pieces, std::size_t bytes) {
  std::vector<ByteView> taken;
  while (bytes > 0) {
    const std::size_t size = std::min(bytes, pieces[0].size());
    taken.push_back(pieces[0].first(size));
    pieces[0] = pieces[0].subspan(size);
    if (pieces[0].empty()) pieces = pieces.subspan(1);
    bytes -= size;
  }
  return taken;
}
}  // namespace

std::size_t SegmentFile::readable(std::uint64_t offset, std::size_t wanted) const {
  return std::min(wanted, segment_->size - std::min(segment_->size, offset));
}

Task<Result<std::size_t>> SegmentFile::read_at(std::uint64_t offset, MutableBytes into) {
  const std::size_t length = readable(offset, into.size());
  for (std::size_t done = 0; done < length;) {
    const Extent extent = table_.layout().locate(segment_->slots, offset + done, length - done);
    const MutableBytes part = into.subspan(done, extent.length);
    done += extent.length;
    if (!extent.offset) {
      std::ranges::fill(part, std::uint8_t(0));
      continue;
    }
    CO_ASSIGN_OR_RETURN(const std::size_t got, co_await device_.read_at(*extent.offset, part));
    if (got < part.size()) co_return Error(Code::io_error, "the device has shrunk or is gone");
  }
  co_return length;
}

Result<std::size_t> SegmentFile::read_cached(std::uint64_t offset, MutableBytes into) {
  const std::size_t length = readable(offset, into.size());
  const Extent extent = table_.layout().locate(segment_->slots, offset, length);
  if (!extent.offset || extent.length < length) return Code::busy;
  return device_.read_cached(*extent.offset, into.first(length));
}

Task<Status> SegmentFile::write_at(std::uint64_t offset, std::span<const ByteView> pieces) {
  std::uint64_t end = offset;
  for (ByteView piece : pieces) end += piece.size();
  if (offset > segment_->size || end > values::kSegmentBytesMax || segment_->deleted_at != 0)
    co_return Code::unsupported;
  if (end == offset) co_return Status();
  CO_RETURN_IF_ERROR(table_.reserve(*segment_, offset, end));
  // The kernel would read a page from the device before it changes only a part of it.
  const std::size_t padding = end > segment_->size ? (kPageBytes - end % kPageBytes) % kPageBytes : 0;
  std::vector<ByteView> padded(pieces.begin(), pieces.end());
  padded.emplace_back(kZeroPage, padding);
  std::span<ByteView> rest(padded);
  for (std::uint64_t at = offset; at < end;) {
    const Extent extent = table_.layout().locate(segment_->slots, at, end + padding - at);
    const std::vector<ByteView> part = take_front(rest, extent.length);
    CO_RETURN_IF_ERROR(co_await device_.write_at(*extent.offset, part));
    at += extent.length;
  }
  table_.wrote(*segment_, offset, end);
  co_return Status();
}

Task<Status> SegmentFile::truncate(std::uint64_t size) {
  if (size != segment_->size) co_return Code::unsupported;
  co_return Status();
}

}  // namespace vnetfs::wal::device
