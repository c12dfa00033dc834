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
constexpr std::size_t kSegmentsMax = 48;
// The streams of a file share this for their windows.
constexpr std::uint64_t kWindowsMax = 2 * kSegmentMax;
constexpr std::size_t kStreamsMax = 8;
// A stream has ended when the file was read so often without it.
constexpr std::uint64_t kStreamEndsAfter = 256;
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

ReadAhead::SegmentPtr ReadAhead::begin_segment(Stream& stream, std::uint64_t offset, std::uint64_t end) {
  auto segment = std::make_shared<Segment>(env_.loop());
  auto after = segments_.upper_bound(offset);
  const std::uint64_t length =
      std::bit_floor(link_.window(net::Direction::receive, kSegmentTime, 2 * kFirstWindow, stream.window));
  end = std::max(end, std::min(offset + length, (offset / kSegmentMax + 1) * kSegmentMax));
  if (after != segments_.end()) end = std::min(end, after->first);
  segment->offset = offset;
  segment->length = std::min(end, size_) - offset;
  segments_[offset] = segment;
  const auto sequential = std::ranges::count_if(streams_, [](const Stream& one) { return one.window > 0; });
  if (stream.window > 0)
    stream.window = std::min({2 * stream.window, kSegmentMax, kWindowsMax / static_cast<std::uint64_t>(sequential)});
  group_.spawn(fill(fetch_, segment));
  return segment;
}

ReadAhead::SegmentPtr ReadAhead::segment_at(Stream& stream, std::uint64_t offset, std::uint64_t end) {
  auto after = segments_.upper_bound(offset);
  if (after != segments_.begin()) {
    const SegmentPtr& segment = std::prev(after)->second;
    const bool failed = segment->bytes && !segment->bytes->ok();
    if (segment->end() > offset && !failed) return segment;
    if (segment->end() > offset) segments_.erase(std::prev(after));
  }
  return begin_segment(stream, offset, end);
}

// The reads of a database are often near each other by chance. So only an exact continuation begins a sequence, and
// it takes two of them if other reads come between.
ReadAhead::Stream& ReadAhead::note_read(std::uint64_t offset, std::uint64_t end) {
  const Stream& last = streams_.front();
  const std::uint64_t jump_max = last.window > 0 ? kReorderWindow : 0;
  const bool follows = offset <= last.next + jump_max && last.next <= offset + jump_max;
  auto found = std::ranges::find(streams_, offset, &Stream::next);
  if (found == streams_.end() && follows) found = streams_.begin();
  if (found == streams_.end()) {
    streams_.emplace_front();
  } else {
    if (std::exchange(found->continued, true) || found == streams_.begin())
      found->window = std::max(found->window, kFirstWindow);
    streams_.splice(streams_.begin(), streams_, found);
  }
  Stream& stream = streams_.front();
  stream.next = std::max(stream.next, end);
  stream.used = ++reads_;
  forget_unused();
  return stream;
}

void ReadAhead::forget_unused() {
  streams_.remove_if([this](const Stream& stream) { return stream.used + kStreamEndsAfter < reads_; });
  if (streams_.size() > kStreamsMax) {
    // Random reads do not displace a sequence.
    const auto oldest = std::find_if(streams_.rbegin(), std::prev(streams_.rend()),
                                     [](const Stream& stream) { return stream.window == 0; });
    streams_.erase(oldest == std::prev(streams_.rend()) ? std::prev(streams_.end()) : std::prev(oldest.base()));
  }
  std::erase_if(segments_, [this](const auto& entry) {
    const Segment& segment = *entry.second;
    auto needs = [&segment](const Stream& stream) {
      return stream.window > 0 && segment.end() + std::min(kReorderWindow, stream.window) > stream.next &&
             segment.offset <= stream.next + (kSegmentsAhead + 1) * kSegmentMax;
    };
    return segment.bytes && std::ranges::none_of(streams_, needs);
  });
  while (segments_.size() > kSegmentsMax) segments_.erase(segments_.begin());
}

void ReadAhead::fetch_ahead(Stream& stream, std::uint64_t end) {
  if (stream.window <= kFirstWindow) return;  // not yet known to continue
  auto at = segments_.upper_bound(end);
  if (at != segments_.begin()) --at;
  for (std::size_t ahead = 0; at != segments_.end() && ahead < kSegmentsAhead; ++ahead) {
    const std::uint64_t next = at->second->end();
    if (next >= size_) return;
    auto following = std::next(at);
    const bool there = following != segments_.end() && following->first == next;
    if (!there) begin_segment(stream, next, next);
    ++at;
  }
}

Task<Result<std::vector<Buffer>>> ReadAhead::read(std::uint64_t offset, std::uint64_t length) {
  std::vector<Buffer> out;
  if (offset >= size_) co_return out;
  const std::uint64_t end = offset + std::min(length, size_ - offset);
  // All segments are begun at once: other reads may end the stream while this one waits.
  Stream& stream = note_read(offset, end);
  std::vector<SegmentPtr> segments;
  for (std::uint64_t at = offset; at < end; at = segments.back()->end())
    segments.push_back(segment_at(stream, at, end));
  fetch_ahead(stream, end);
  for (const SegmentPtr& segment : segments) {
    while (!segment->bytes) CO_RETURN_IF_ERROR(co_await segment->changed.notified());
    if (!segment->bytes->ok()) co_return segment->bytes->error();
    const std::uint64_t count = std::min(segment->end(), end) - offset;
    out.push_back((*segment->bytes)->slice(offset - segment->offset, count));
    offset += count;
  }
  co_return out;
}

}  // namespace vnetfs::node
