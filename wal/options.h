// Options and common types of the log.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

#include "base/bytes.h"
#include "base/cipher.h"
#include "base/result.h"
#include "wal/limits.h"
#include "wal/lsn.h"

namespace vnetfs::wal {

struct Options {
  std::size_t segment_bytes = kSegmentBytesDefault;
  // At most half of a segment.
  std::size_t group_bytes = kGroupBytesDefault;
  // With more segments in use, appends wait until owners truncate.
  std::size_t live_segments_max = kLiveSegmentsMaxDefault;
  // Empty segments to keep ready, and the number above which they are deleted.
  std::size_t spares_min = kSparesMinDefault;
  std::size_t spares_max = kSparesMaxDefault;
  bool direct = true;
  // Returns the free space that creating a segment must leave on the disk, for checkpoints and for deleting data. May
  // be empty.
  std::function<std::uint64_t()> disk_reserve;
  // Encrypts the payloads of records, and must outlive the log. A log keeps the key that it was created with, or none.
  const Cipher* cipher = nullptr;
  // The errors of a disk may pass, so a log whose end cannot be read is not opened. With this it is, and all owners are
  // told that they may have lost records.
  bool accept_unreadable_end = false;

  Options() {}
  // Returns `bad_config` naming the setting.
  Status check() const;
  // Maximum size of a batch, with record headers and seals.
  std::size_t batch_bytes_max() const { return group_bytes / 4 * 3; }
  // Maximum number of owners: their table must leave space for a batch.
  std::size_t owners_max() const;
};

// The payload is the concatenation of `prefix` and `payload`.
struct Record {
  OwnerId owner = 0;
  std::uint16_t kind = 0;
  ByteView prefix;
  ByteView payload;
};

// Positions of the first and the last record of a batch.
struct BatchPosition {
  Lsn first, last;
};

// An owner that keeps old segments from being reused.
struct RetainingOwner {
  OwnerId owner = 0;
  Lsn oldest;                         // no earlier record is needed
  std::size_t segments_retained = 0;  // from that segment up to the current one
};

}  // namespace vnetfs::wal
