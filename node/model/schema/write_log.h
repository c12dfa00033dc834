// The write log of a file: changes that were appended to its manifest instead of being put into their places. Appending
// costs the same wherever the changes belong. README.md describes the format.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "chunker/manifest.h"

namespace vnetfs::node {

// A reader has the entries in memory. Changes wait for a compaction when there are so many.
inline constexpr std::size_t kLogEntriesMax = 128 * 1024;
// More entries than this are moved from the content record to an index block.
inline constexpr std::size_t kLogRecentMax = 1024;

// Positions count the bytes that were appended since the log began.
struct LogEntry {
  static constexpr std::size_t kEncodedSize = 25;
  std::uint64_t offset = 0, length = 0;  // in the file
  std::uint64_t position = 0;            // of its bytes; of a hole: where the log ended
  bool hole = false;
  bool operator==(const LogEntry&) const = default;
  VORTEX_FIELDS(offset, length, position, hole)
};

// An encoded list of entries, in the log behind their bytes.
struct IndexBlock {
  std::uint64_t position = 0, length = 0;
  bool operator==(const IndexBlock&) const = default;
  VORTEX_FIELDS(position, length)
};

struct WriteLog {
  chunker::Etag manifest{};  // to which it belongs
  // Random. While it stays the same, the manifest is only appended to.
  std::uint64_t id = 0;
  std::uint64_t base = 0;   // so many bytes of the manifest are in their places; the log follows
  std::uint64_t first = 0;  // the position of the byte at `base`; entries before it were compacted
  std::vector<IndexBlock> blocks;
  std::vector<LogEntry> recent;  // after those of the blocks
  bool operator==(const WriteLog&) const = default;
  VORTEX_FIELDS(manifest, id, base, first, blocks, recent)

  bool empty() const { return blocks.empty() && recent.empty(); }
  std::size_t entries() const;
  // Convert between positions and offsets in the manifest.
  std::uint64_t offset_of(std::uint64_t position) const { return base + (position - first); }
  std::uint64_t position_of(std::uint64_t offset) const { return first + (offset - base); }
};

// `damaged` unless the log belongs to this manifest, and its blocks are within it.
Status validate(const WriteLog& log, const chunker::Manifest& manifest);

// Tells where in the manifest each byte of a file is.
class LogIndex {
 public:
  struct Range {
    std::uint64_t offset = 0, length = 0;  // in the file
    std::optional<std::uint64_t> stored;   // the offset in the manifest; none: zeros
    bool logged = false;
  };

  // The log must be valid. Add its blocks in their order, and then its recent entries.
  LogIndex(const WriteLog& log, std::uint64_t manifest_size)
      : base_(log.base), first_(log.first), end_(log.position_of(manifest_size)) {}
  // Both fail with `damaged`.
  Status add_block(ByteView bytes);
  Status add(const std::vector<LogEntry>& entries);

  // The range that begins at `begin`, up to `end` at most.
  Range find(std::uint64_t begin, std::uint64_t end) const;

 private:
  // Makes the offset the beginning of an entry, if it is within one.
  void split_at(std::uint64_t offset);

  std::uint64_t base_, first_, end_;
  std::map<std::uint64_t, LogEntry> visible_;  // by offset, without overlaps
};

// The first of these ordered extents that ends behind the offset.
std::vector<chunker::FileExtent>::const_iterator extent_from(const std::vector<chunker::FileExtent>& extents,
                                                             std::uint64_t offset);

}  // namespace vnetfs::node
