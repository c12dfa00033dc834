// Reads the groups of a segment and finds damaged ranges between them.
#pragma once

#include <set>
#include <vector>

#include "base/disk.h"
#include "wal/format.h"

namespace vnetfs::wal {

// A read buffer over a segment. Unreadable blocks are returned as zeros and remembered.
class SegmentReader {
 public:
  SegmentReader(File& file, std::uint64_t bytes) : file_(file), bytes_(bytes) {}
  std::uint64_t bytes() const { return bytes_; }
  // [offset, offset + length) must lie in the segment. Valid until the next call.
  Task<Result<ByteView>> at(std::uint64_t offset, std::size_t length);
  // Discards the buffer, so that the next call reads from disk.
  void discard() { window_bytes_ = 0; }
  // True if any block that was read in this range was unreadable.
  bool unreadable(std::uint64_t from, std::uint64_t to) const;

 private:
  Task<Status> fill(std::uint64_t from, std::size_t length);
  File& file_;
  const std::uint64_t bytes_;
  Buffer window_;
  std::uint64_t window_at_ = 0;
  std::size_t window_bytes_ = 0;
  std::set<std::uint64_t> bad_blocks_;  // offsets
};

struct ScanResult {
  enum class Kind { group, gap, end };
  Kind kind = Kind::end;
  GroupHeader header;      // of a group
  std::uint64_t from = 0;  // range in the segment
  std::uint64_t to = 0;
  ByteView bytes;  // of a group or a gap, valid until the next call
};

class GroupScanner {
 public:
  GroupScanner(File& file, std::uint64_t bytes, std::uint64_t log_id, SegmentId segment)
      : reader_(file, bytes), log_id_(log_id), segment_(segment) {}
  // Returns the groups in order. Bytes that are no group are a gap if a later group of this segment follows, and the
  // end of the segment otherwise. Records are not verified.
  Task<Result<ScanResult>> next();
  // Reads the bytes of `found` from disk again, since a read error may be transient.
  Task<Status> read_again(ScanResult& found);
  SegmentReader& reader() { return reader_; }

 private:
  Task<Result<bool>> group_at(std::uint64_t offset, GroupHeader& header);
  SegmentReader reader_;
  const std::uint64_t log_id_;
  const SegmentId segment_;
  std::uint64_t at_ = 0;
  std::uint64_t sequence_ = 0;  // of the last group found
};

// A part of a group or a gap.
struct Piece {
  enum class Kind { record, damaged, unknown };
  Kind kind = Kind::record;
  RecordHeader header;  // valid for records and damaged records
  Lsn lsn;
  Lsn end;
  ByteView payload;  // of a record, as it is stored: see open_payload()
};

struct Body {
  std::vector<Piece> pieces;
  bool intact = false;        // all records match their checksums
  bool padding_zero = false;  // zeros up to the end of the last block
};

// `group` holds all bytes of the group.
void read_group(const GroupHeader& header, ByteView group, Body& body);
// Recognises records among bytes whose group headers are lost. The end of a segment may hold records of an older
// segment; so only the first `groups_max` runs of records are returned (0: all).
void read_gap(std::uint64_t log_id, Lsn at, ByteView gap, std::uint64_t groups_max, Body& body);

}  // namespace vnetfs::wal
