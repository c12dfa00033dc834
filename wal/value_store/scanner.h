// Reads the records of a segment in order, and finds the next record after a damaged region.
#pragma once

#include <cstdint>
#include <optional>
#include <set>

#include "base/disk.h"
#include "wal/value_store/segment.h"

namespace vnetfs::wal::values {

// Number of attempts before unexpected data counts as damaged.
inline constexpr int kReads = 3;

// A read buffer over a file. Unreadable blocks are returned as zeros and remembered; they do not affect their
// neighbours.
class WindowReader {
 public:
  WindowReader(File& file, std::uint64_t end, std::size_t window) : file_(file), end_(end), window_(window) {}
  // Returns at least `bytes` from `offset` (fewer at the end of the file), and whatever else is buffered. Valid until
  // the next call.
  Task<Result<ByteView>> at(std::uint64_t offset, std::size_t bytes);
  std::uint64_t bytes_read() const { return bytes_read_; }
  std::uint64_t failed_blocks() const { return failed_blocks_; }  // so far; each attempt counts
  // Discards the buffer, so that the next call reads from disk.
  void discard() { held_ = 0; }
  // True if any byte that was read in this range was unreadable.
  bool unreadable(std::uint64_t from, std::uint64_t to) const;

 private:
  Task<Result<std::size_t>> fill(std::uint64_t offset, std::size_t wanted);
  void readable(std::uint64_t from, std::uint64_t to);

  File& file_;
  std::uint64_t end_;
  std::size_t window_;
  std::set<std::uint64_t> bad_blocks_;  // offsets
  ByteVector buffer_;
  std::uint64_t begin_ = 0;
  std::size_t held_ = 0;
  std::uint64_t bytes_read_ = 0, failed_blocks_ = 0;
};

struct ScanItem {
  std::uint64_t offset = 0, length = 0;
  std::optional<RecordHeader> record;  // nothing: a region without a readable record
  bool repaired = false;               // a single-bit error was corrected
  bool truncated = false;              // the file ends within the record
  bool unreadable = false;             // the disk could not read all of it
};

class SegmentScanner {
 public:
  // Reads up to `end`, which may be before the end of the file. The cipher must be that of the store. Ids are
  // deciphered; values are returned as they are stored, see open_blocks().
  SegmentScanner(File& file, std::uint64_t checksum_seed, std::uint64_t begin, std::uint64_t end,
                 std::size_t window = kWindow, const Cipher* cipher = nullptr)
      : reader_(file, end, window), checksum_seed_(checksum_seed), cipher_(cipher), at_(begin), end_(end) {}

  // Returns false at the end. A region between two records is one item without a record. Damage is confirmed by reading
  // again.
  Task<Result<bool>> next(ScanItem& item);
  // All bytes of the last item. Valid until the next call.
  Task<Result<ByteView>> bytes(const ScanItem& item);
  // The same for a value whose checksums match. Reads again on a mismatch; returns nothing if it persists.
  Task<Result<std::optional<ByteView>>> intact_value(const ScanItem& item);
  std::uint64_t position() const { return at_; }
  bool unreadable(const ScanItem& item) const { return reader_.unreadable(item.offset, item.offset + item.length); }
  std::uint64_t bytes_read() const { return reader_.bytes_read(); }

  static constexpr std::size_t kWindow = 256 * kKiB;

 private:
  Task<Result<bool>> record_at(std::uint64_t offset, bool may_repair, ScanItem& item);
  Task<Result<std::uint64_t>> search(std::uint64_t from);

  WindowReader reader_;
  std::uint64_t checksum_seed_;
  const Cipher* cipher_;
  std::uint64_t at_;
  std::uint64_t end_;
};

}  // namespace vnetfs::wal::values
