#include "node/client/mount/write_buffer.h"

#include <algorithm>
#include <iterator>

#include "base/decrease.h"
#include "base/limits.h"

namespace vnetfs::node {

namespace {

// Consecutive writes are gathered in pieces of up to this size.
constexpr std::size_t kPieceMax = kMiB;
// From this size on, a piece that grows gets its full memory at once.
constexpr std::size_t kReserveFrom = 128 * kKiB;

std::uint64_t end_of(const WriteBuffer::Pieces::value_type& piece) { return piece.first + piece.second.length(); }

}  // namespace

// Returns the second part.
WriteBuffer::Pieces::iterator WriteBuffer::split(Pieces::iterator piece, std::uint64_t at) {
  CHECK(piece->first < at && at < end_of(*piece));
  const std::uint64_t kept = at - piece->first;
  Piece rest;
  if (piece->second.hole > 0) {
    rest.hole = std::exchange(piece->second.hole, kept) - kept;
  } else {
    ByteVector& bytes = piece->second.bytes;
    rest.bytes.assign(bytes.begin() + static_cast<std::ptrdiff_t>(kept), bytes.end());
    bytes.resize(kept);
  }
  return pieces_.emplace_hint(std::next(piece), at, std::move(rest));
}

void WriteBuffer::clear(std::uint64_t offset, std::uint64_t length) {
  const std::uint64_t end = offset + std::min(length, UINT64_MAX - offset);
  auto at = pieces_.lower_bound(offset);
  if (at != pieces_.begin() && end_of(*std::prev(at)) > offset) at = split(std::prev(at), offset);
  while (at != pieces_.end() && at->first < end) {
    if (end_of(*at) > end) split(at, end);
    decrease(bytes_, at->second.bytes.size());
    at = pieces_.erase(at);
  }
}

void WriteBuffer::write(std::uint64_t offset, ByteView bytes) {
  if (bytes.empty()) return;
  const std::uint64_t end = offset + bytes.size();
  end_ = std::max(end_, end);
  auto after = pieces_.upper_bound(offset);
  if (after != pieces_.begin() && std::prev(after)->second.hole == 0) {
    auto& [start, piece] = *std::prev(after);
    const std::uint64_t at = offset - start, had = piece.bytes.size();
    if (at + bytes.size() <= had) {
      std::copy(bytes.begin(), bytes.end(), piece.bytes.begin() + static_cast<std::ptrdiff_t>(at));
      return;
    }
    const bool free = after == pieces_.end() || after->first >= end;
    if (at == had && free && had + bytes.size() <= kPieceMax) {
      if (had + bytes.size() >= kReserveFrom) piece.bytes.reserve(kPieceMax);
      piece.bytes.insert(piece.bytes.end(), bytes.begin(), bytes.end());
      bytes_ += bytes.size();
      return;
    }
  }
  clear(offset, bytes.size());
  bytes_ += bytes.size();
  pieces_.emplace(offset, Piece{.bytes = to_vector(bytes)});
}

void WriteBuffer::punch(std::uint64_t offset, std::uint64_t length) {
  if (length == 0) return;
  clear(offset, length);
  pieces_.emplace(offset, Piece{.hole = length});
}

void WriteBuffer::resize(std::uint64_t size) {
  clear(size, UINT64_MAX);
  cut_ = std::min(cut_.value_or(size), size);
  end_ = size;
}

void WriteBuffer::extend(std::uint64_t size) { end_ = std::max(end_, size); }

void WriteBuffer::add(const WriteBuffer& later, std::uint64_t offset, std::uint64_t length) {
  if (later.cut_) resize(*later.cut_);
  extend(later.end_);
  const std::uint64_t end = offset + length;
  auto piece = later.pieces_.upper_bound(offset);
  if (piece != later.pieces_.begin()) --piece;
  for (; piece != later.pieces_.end() && piece->first < end; ++piece) {
    const std::uint64_t from = std::max(piece->first, offset), to = std::min(end_of(*piece), end);
    if (from >= to) continue;
    if (piece->second.hole > 0) {
      punch(from, to - from);
    } else {
      write(from, ByteView(piece->second.bytes).subspan(from - piece->first, to - from));
    }
  }
}

std::uint64_t WriteBuffer::size_after(std::uint64_t size) const {
  return std::max(std::min(size, cut_.value_or(size)), end_);
}

bool WriteBuffer::touches(std::uint64_t offset, std::uint64_t length) const {
  const std::uint64_t end = offset + length;
  if (cut_ && *cut_ < end) return true;
  auto after = pieces_.lower_bound(end);
  return after != pieces_.begin() && end_of(*std::prev(after)) > offset;
}

void WriteBuffer::apply(std::uint64_t offset, MutableBytes range) const {
  const std::uint64_t end = offset + range.size();
  auto position_of = [&](std::uint64_t at) { return range.begin() + static_cast<std::ptrdiff_t>(at - offset); };
  if (cut_ && *cut_ < end) std::fill(position_of(std::max(*cut_, offset)), range.end(), std::uint8_t(0));
  auto piece = pieces_.upper_bound(offset);
  if (piece != pieces_.begin()) --piece;
  for (; piece != pieces_.end() && piece->first < end; ++piece) {
    const std::uint64_t from = std::max(piece->first, offset), to = std::min(end_of(*piece), end);
    if (from >= to) continue;
    if (piece->second.hole > 0) {
      std::fill(position_of(from), position_of(to), std::uint8_t(0));
    } else {
      auto begin = piece->second.bytes.begin() + static_cast<std::ptrdiff_t>(from - piece->first);
      std::copy_n(begin, to - from, position_of(from));
    }
  }
}

}  // namespace vnetfs::node
