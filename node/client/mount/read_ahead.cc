#include "node/client/mount/read_ahead.h"

#include <algorithm>
#include <bit>
#include <iterator>

#include "base/event.h"
#include "base/limits.h"

namespace vnetfs::node {

namespace {

// Segments end at multiples of the usual chunk size, so that most of them concern a single chunk.
constexpr std::uint64_t kSegmentMax = kChunkSizeDefault;
constexpr std::uint64_t kFirstWindow = 256 * kKiB;
constexpr std::size_t kSegmentsAhead = 2;
// Other reads of the mount wait behind the segments, so these shrink with the link.
constexpr Duration kSegmentTime = seconds(2);
constexpr std::size_t kSegmentsMax = 8;
// The kernel sends several requests at once, so a program that reads in order appears to jump a little.
constexpr std::uint64_t kReorderWindow = 2 * kMiB;

}  // namespace

struct ReadAhead::Segment {
  explicit Segment(Loop& loop) : changed(loop) {}
  std::uint64_t end() const { return offset + length; }
  std::uint64_t offset = 0, length = 0;
  std::optional<Result<Buffer>> bytes;
  Event changed;
};

Task<void> ReadAhead::fill(Fetch fetch, SegmentPtr segment) {
  auto bytes = co_await fetch(segment->offset, segment->length);
  if (bytes.ok() && bytes->size() != segment->length) bytes = Error(Code::damaged, "a read returned too few bytes");
  segment->bytes.emplace(std::move(bytes));
  segment->changed.notify_all();
}

ReadAhead::SegmentPtr ReadAhead::begin_segment(std::uint64_t offset, std::uint64_t end) {
  auto segment = std::make_shared<Segment>(env_.loop());
  auto after = segments_.upper_bound(offset);
  const std::uint64_t length =
      std::bit_floor(link_.window(net::Direction::receive, kSegmentTime, 2 * kFirstWindow, window_));
  end = std::max(end, std::min(offset + length, (offset / kSegmentMax + 1) * kSegmentMax));
  if (after != segments_.end()) end = std::min(end, after->first);
  segment->offset = offset;
  segment->length = std::min(end, size_) - offset;
  segments_[offset] = segment;
  if (window_ > 0) window_ = std::min(2 * window_, kSegmentMax);
  group_.spawn(fill(fetch_, segment));
  return segment;
}

ReadAhead::SegmentPtr ReadAhead::segment_at(std::uint64_t offset, std::uint64_t end) {
  auto after = segments_.upper_bound(offset);
  if (after != segments_.begin()) {
    const SegmentPtr& segment = std::prev(after)->second;
    const bool failed = segment->bytes && !segment->bytes->ok();
    if (segment->end() > offset && !failed) return segment;
    if (segment->end() > offset) segments_.erase(std::prev(after));
  }
  return begin_segment(offset, end);
}

void ReadAhead::note_read(std::uint64_t offset, std::uint64_t end) {
  // The reads of a database are often near each other by chance, so only an exact continuation begins a sequence.
  const std::uint64_t jump_max = window_ > 0 ? kReorderWindow : 0;
  const bool in_order = offset <= next_ + jump_max && next_ <= offset + jump_max;
  if (!in_order) {
    window_ = 0;
    next_ = end;
  } else {
    window_ = std::max(window_, kFirstWindow);
    next_ = std::max(next_, end);
  }
  auto unused = [&](const auto& entry) {
    return entry.second->end() + kReorderWindow <= next_ || (!in_order && entry.second->bytes);
  };
  std::erase_if(segments_, unused);
  while (segments_.size() > kSegmentsMax) segments_.erase(segments_.begin());
}

void ReadAhead::fetch_ahead(std::uint64_t end) {
  if (window_ <= kFirstWindow) return;  // not yet known to continue
  auto at = segments_.upper_bound(end);
  if (at != segments_.begin()) --at;
  for (std::size_t ahead = 0; at != segments_.end() && ahead < kSegmentsAhead; ++ahead) {
    const std::uint64_t next = at->second->end();
    if (next >= size_) return;
    auto following = std::next(at);
    const bool there = following != segments_.end() && following->first == next;
    if (!there) begin_segment(next, next);
    ++at;
  }
}

Task<Result<std::vector<Buffer>>> ReadAhead::read(std::uint64_t offset, std::uint64_t length) {
  std::vector<Buffer> out;
  if (offset >= size_) co_return out;
  const std::uint64_t end = offset + std::min(length, size_ - offset);
  note_read(offset, end);
  while (offset < end) {
    SegmentPtr segment = segment_at(offset, end);
    fetch_ahead(end);
    while (!segment->bytes) CO_RETURN_IF_ERROR(co_await segment->changed.notified());
    if (!segment->bytes->ok()) co_return segment->bytes->error();
    const std::uint64_t count = std::min(segment->end(), end) - offset;
    out.push_back((*segment->bytes)->slice(offset - segment->offset, count));
    offset += count;
  }
  co_return out;
}

}  // namespace vnetfs::node
