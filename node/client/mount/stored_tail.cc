#include "node/client/mount/stored_tail.h"

#include <algorithm>
#include <ranges>

#include "node/client/transfer/storer.h"

namespace vnetfs::node {

namespace {

// How many bytes at the beginning of both are equal, at most `max`.
std::size_t equal_bytes(const auto& one, const auto& other, std::size_t max) {
  return std::min(static_cast<std::size_t>(std::ranges::mismatch(one, other).in1 - one.begin()), max);
}

}  // namespace

StoredTail::StoredTail(const FileEdit& edit) {
  if (edit.append || edit.ranges.empty()) return;
  const FileEdit::Range& last = edit.ranges.back();
  bytes_ = to_vector(last.bytes.view().last(std::min(last.bytes.size(), kBytesMax)));
  offset_ = last.offset + last.bytes.size() - bytes_.size();
}

void StoredTail::trim(const chunker::Etag& etag, FileEdit& edit) const {
  // A truncation or a hole takes effect before the ranges.
  if (etag != etag_ || edit.append || edit.size || !edit.holes.empty()) return;
  const ByteView stored = bytes_;
  const std::uint64_t stored_end = offset_ + stored.size();
  for (FileEdit::Range& range : edit.ranges) {
    const ByteView written = range.bytes.view();
    const std::uint64_t end = range.offset + written.size();
    std::size_t front = 0, back = 0;
    if (offset_ <= range.offset && range.offset < stored_end)
      front = equal_bytes(written, stored.subspan(range.offset - offset_), written.size() - 1);
    if (offset_ < end && end <= stored_end)
      back = equal_bytes(std::views::reverse(written), std::views::reverse(stored.first(end - offset_)),
                         written.size() - front - 1);
    range = {.offset = range.offset + front, .bytes = range.bytes.slice(front, written.size() - front - back)};
  }
}

}  // namespace vnetfs::node
