#include "node/client/transfer/cache_log.h"

#include <algorithm>
#include <charconv>
#include <map>

#include "base/log.h"

namespace vnetfs::node {

namespace {

constexpr std::uint64_t kSegmentsOfFullLog = 32;
// A log has more segments after its size was raised. Each keeps two files open.
constexpr std::size_t kCacheSegmentsMax = 2 * kSegmentsOfFullLog;
constexpr std::string_view kSegmentPrefix = "segment-";

std::string segment_name(std::uint64_t number) { return std::string(kSegmentPrefix) + std::to_string(number); }

// By their numbers, the newest first. Other files are ignored.
auto segments_among(const std::vector<DirectoryEntry>& entries) {
  std::map<std::uint64_t, CacheSegment::Size, std::greater<>> segments;
  for (const DirectoryEntry& entry : entries) {
    const std::string& name = entry.name;
    if (entry.directory || !name.starts_with(kSegmentPrefix)) continue;
    std::uint64_t number = 0;
    std::from_chars(name.data() + kSegmentPrefix.size(), name.data() + name.size(), number);
    if (name == segment_name(number).append(CacheSegment::kDataSuffix)) segments[number].data_bytes = entry.size;
    if (name == segment_name(number).append(CacheSegment::kIndexSuffix))
      segments[number].records = entry.size / CachedRange::kEncodedSize;
  }
  return segments;
}

}  // namespace

CacheLog::CacheLog(Env& env, std::string directory, std::uint64_t bytes_max, std::uint64_t ranges_max)
    : env_(env), directory_(std::move(directory)), bytes_max_(bytes_max), ranges_max_(ranges_max) {}

std::uint64_t CacheLog::cost_of(CacheSegment::Size size) const {
  if (size.records > ranges_max_) return UINT64_MAX;
  return std::max(size.bytes(), size.records * (bytes_max_ / ranges_max_));
}

std::uint64_t CacheLog::cost() const {
  std::uint64_t sum = 0;
  for (const auto& segment : segments_) sum += cost_of(segment->size());
  return sum;
}

std::uint64_t CacheLog::bytes() const {
  std::uint64_t sum = 0;
  for (const auto& segment : segments_) sum += segment->size().bytes();
  return sum;
}

std::shared_ptr<CacheSegment> CacheLog::make_segment(std::uint64_t number, CacheSegment::Size size) const {
  return std::make_shared<CacheSegment>(env_, directory_ + "/" + segment_name(number), size);
}

Task<Status> CacheLog::open() {
  CO_ASSIGN_OR_RETURN(const std::vector<DirectoryEntry> entries, co_await env_.disk().list(directory_));
  const auto found = segments_among(entries);
  if (!found.empty()) next_number_ = found.begin()->first + 1;
  for (const auto& listed : found) {
    const std::shared_ptr<CacheSegment> segment = make_segment(listed.first, listed.second);
    if (segments_.size() < kCacheSegmentsMax && cost_of(listed.second) <= bytes_max_ - cost()) {
      const Status opened = co_await segment->open();
      if (opened.ok()) {
        segments_.push_back(segment);
        continue;
      }
      env_.log().warn("cache", "removing a segment that cannot be read", Field("why", opened.error()));
    }
    CO_RETURN_IF_ERROR(co_await segment->remove_files());
  }
  co_return Status();
}

std::optional<CacheLog::Piece> CacheLog::find_piece(std::uint64_t name, std::uint64_t offset, std::uint64_t end) const {
  std::uint64_t newer = 0;
  for (const auto& segment : segments_) {
    if (const CachedRange* range = segment->find(name, offset))
      return Piece{segment, *range, offset, std::min(end, range->end()) - offset, newer > bytes_max_ / 4 * 3};
    newer += cost_of(segment->size());
  }
  return std::nullopt;
}

std::vector<CacheLog::Piece> CacheLog::find(std::uint64_t name, std::uint64_t offset, std::uint64_t length) const {
  std::vector<Piece> pieces;
  for (std::uint64_t at = offset; at < offset + length; at += pieces.back().length) {
    std::optional<Piece> piece = find_piece(name, at, offset + length);
    if (!piece) return {};
    pieces.push_back(std::move(*piece));
  }
  return pieces;
}

Task<Status> CacheLog::append(const ContentKey& key, std::uint64_t offset, ByteView bytes) {
  const std::uint64_t needed = cost_of(CacheSegment::Size::of_range(bytes.size()));
  if (needed > bytes_max_) co_return Status();
  while (cost() > bytes_max_ - needed || segments_.size() > kCacheSegmentsMax)
    CO_RETURN_IF_ERROR(co_await remove_oldest());
  if (empty() || cost_of(segments_.front()->size()) >= bytes_max_ / kSegmentsOfFullLog) {
    const std::shared_ptr<CacheSegment> segment = make_segment(next_number_, CacheSegment::Size());
    CO_RETURN_IF_ERROR(co_await segment->open());
    segments_.push_front(segment);
    ++next_number_;
  }
  co_return co_await segments_.front()->append(key, offset, bytes);
}

Task<Status> CacheLog::remove_oldest() {
  CO_RETURN_IF_ERROR(co_await segments_.back()->remove_files());
  segments_.pop_back();
  co_return Status();
}

}  // namespace vnetfs::node
