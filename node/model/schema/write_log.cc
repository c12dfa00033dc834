#include "node/model/schema/write_log.h"

#include <algorithm>

namespace vnetfs::node {

namespace {

// A single change adds at most a few thousand entries.
constexpr std::uint64_t kIndexBytesMax = 2 * kLogEntriesMax * LogEntry::kEncodedSize;

Error invalid_log() { return Error(Code::damaged, "the write log of a file is invalid"); }

bool range_within(std::uint64_t begin, std::uint64_t length, std::uint64_t end) {
  return begin <= end && length <= end - begin;
}

}  // namespace

std::size_t WriteLog::entries() const {
  std::size_t count = recent.size();
  for (const IndexBlock& block : blocks) count += block.length / LogEntry::kEncodedSize;
  return count;
}

Status validate(const WriteLog& log, const chunker::Manifest& manifest) {
  if (log.manifest != manifest.etag)
    return Error(Code::damaged, "the write log belongs to another version of the file");
  if (log.base > manifest.size || log.first > chunker::kFileSizeMax) return invalid_log();
  std::uint64_t bytes = 0;
  for (const IndexBlock& block : log.blocks) {
    const bool placed =
        block.position >= log.first && range_within(block.position, block.length, log.position_of(manifest.size));
    if (!placed || !range_within(bytes, block.length, kIndexBytesMax)) return invalid_log();
    bytes += block.length;
  }
  return Status();
}

Status LogIndex::add_block(ByteView bytes) {
  auto entries = decode<std::vector<LogEntry>>(bytes);
  if (!entries.ok()) return invalid_log();
  return add(*entries);
}

Status LogIndex::add(const std::vector<LogEntry>& entries) {
  for (const LogEntry& entry : entries) {
    if (entry.position < first_) continue;
    const bool valid = entry.length > 0 && range_within(entry.offset, entry.length, chunker::kFileSizeMax) &&
                       range_within(entry.position, entry.hole ? 0 : entry.length, end_);
    if (!valid) return invalid_log();
    const std::uint64_t end = entry.offset + entry.length;
    split_at(entry.offset);
    split_at(end);
    const auto behind = visible_.erase(visible_.lower_bound(entry.offset), visible_.lower_bound(end));
    visible_.emplace_hint(behind, entry.offset, entry);
  }
  return Status();
}

void LogIndex::split_at(std::uint64_t offset) {
  const auto after = visible_.lower_bound(offset);
  if (after == visible_.begin()) return;
  LogEntry& front = std::prev(after)->second;
  const std::uint64_t kept = offset - front.offset;
  if (kept >= front.length) return;
  visible_.emplace_hint(after, offset, LogEntry{offset, front.length - kept, front.position + kept, front.hole});
  front.length = kept;
}

LogIndex::Range LogIndex::find(std::uint64_t begin, std::uint64_t end) const {
  Range range;
  range.offset = begin;
  const auto after = visible_.upper_bound(begin);
  if (after != visible_.end()) end = std::min(end, after->first);
  const LogEntry* before = after == visible_.begin() ? nullptr : &std::prev(after)->second;
  range.logged = before != nullptr && begin - before->offset < before->length;
  if (range.logged) {
    end = std::min(end, before->offset + before->length);
    if (!before->hole) range.stored = base_ + (before->position - first_) + (begin - before->offset);
  } else if (begin < base_) {
    end = std::min(end, base_);
    range.stored = begin;
  }
  range.length = end - begin;
  return range;
}

std::vector<chunker::FileExtent>::const_iterator extent_from(const std::vector<chunker::FileExtent>& extents,
                                                             std::uint64_t offset) {
  return std::ranges::partition_point(
      extents, [offset](const chunker::FileExtent& placed) { return placed.offset + placed.extent.length <= offset; });
}

}  // namespace vnetfs::node
