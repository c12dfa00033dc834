#include "node/client/mount/content_edit.h"

#include <algorithm>

#include "node/model/protocol/edit_request.h"

namespace vnetfs::node {

namespace {

using PieceAt = WriteBuffer::Pieces::const_iterator;

// The bytes of consecutive pieces.
Buffer join(PieceAt from, PieceAt to) {
  std::size_t size = 0;
  for (PieceAt piece = from; piece != to; ++piece) size += piece->second.bytes.size();
  Buffer joined = Buffer::allocate(size);
  auto end = joined.writable().begin();
  for (PieceAt piece = from; piece != to; ++piece) end = std::ranges::copy(piece->second.bytes, end).out;
  return joined;
}

PieceAt end_of_run(PieceAt from, PieceAt last) {
  std::uint64_t end = from->first;
  PieceAt piece = from;
  for (; piece != last && piece->first == end && piece->second.hole == 0; ++piece) end += piece->second.length();
  return piece;
}

}  // namespace

std::vector<FileEdit> edits_of(const WriteBuffer& changes) {
  std::vector<FileEdit> edits(1);
  if (changes.cut()) {
    // What was cut off reads as zeros if the file was extended again.
    edits.front().size = changes.end();
    if (*changes.cut() < changes.end()) {
      FileRange& zeros = edits.front().holes.emplace_back();
      zeros.offset = *changes.cut();
      zeros.length = changes.end() - zeros.offset;
    }
  } else {
    edits.front().size_min = changes.end();
  }
  const PieceAt last = changes.pieces().end();
  for (PieceAt piece = changes.pieces().begin(); piece != last;) {
    if (edits.back().ranges.size() + edits.back().holes.size() >= kEditRangesMax) edits.emplace_back();
    if (piece->second.hole > 0) {
      FileRange& hole = edits.back().holes.emplace_back();
      hole.offset = piece->first;
      hole.length = piece->second.hole;
      ++piece;
      continue;
    }
    const PieceAt end = end_of_run(piece, last);
    FileEdit::Range& range = edits.back().ranges.emplace_back();
    range.offset = piece->first;
    range.bytes = join(piece, end);
    piece = end;
  }
  return edits;
}

bool is_one_range(const WriteBuffer& changes) {
  const WriteBuffer::Pieces& pieces = changes.pieces();
  if (changes.cut() || pieces.empty() || end_of_run(pieces.begin(), pieces.end()) != pieces.end()) return false;
  return pieces.begin()->first + changes.bytes() == changes.end();
}

Task<Result<Piece>> WrittenRange::read(MutableBytes into) {
  // The file was removed meanwhile, and its changes were discarded.
  if (changes_.empty()) co_return Error(Code::stale, "the file was moved or removed");
  Piece piece;
  piece.bytes = std::min<std::uint64_t>(into.size(), changes_.end() - next_);
  changes_.apply(next_, into.first(piece.bytes));
  next_ += piece.bytes;
  co_return piece;
}

FileEdit append_of(const WriteBuffer& changes) {
  FileEdit edit;
  edit.append = true;
  edit.ranges.emplace_back().bytes = join(changes.pieces().begin(), changes.pieces().end());
  return edit;
}

}  // namespace vnetfs::node
