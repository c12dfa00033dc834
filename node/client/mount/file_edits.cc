#include "node/client/mount/file_edits.h"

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
    if (*changes.cut() < changes.end()) edits.front().holes.push_back({*changes.cut(), changes.end() - *changes.cut()});
  } else {
    edits.front().size_min = changes.end();
  }
  const PieceAt last = changes.pieces().end();
  for (PieceAt piece = changes.pieces().begin(); piece != last;) {
    if (edits.back().ranges.size() + edits.back().holes.size() >= kEditRangesMax) edits.emplace_back();
    if (piece->second.hole > 0) {
      edits.back().holes.push_back({.offset = piece->first, .length = piece->second.hole});
      ++piece;
      continue;
    }
    const PieceAt end = end_of_run(piece, last);
    edits.back().ranges.push_back({.offset = piece->first, .bytes = join(piece, end)});
    piece = end;
  }
  return edits;
}

bool is_one_range(const WriteBuffer& changes) {
  const WriteBuffer::Pieces& pieces = changes.pieces();
  if (changes.cut() || pieces.empty() || end_of_run(pieces.begin(), pieces.end()) != pieces.end()) return false;
  return pieces.begin()->first + changes.bytes() == changes.end();
}

FileEdit append_of(const WriteBuffer& changes) {
  return {.ranges = {{.bytes = join(changes.pieces().begin(), changes.pieces().end())}}, .append = true};
}

}  // namespace vnetfs::node
