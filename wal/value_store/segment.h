// The state of one segment file.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/codec.h"
#include "base/disk.h"
#include "wal/value_store/format.h"

namespace vnetfs::wal::values {

// A region without readable records: an interrupted write, or damage.
struct Gap {
  std::uint64_t offset = 0, length = 0;
  VORTEX_FIELDS(offset, length)

  bool contains(std::uint64_t at) const { return at >= offset && at < offset + length; }
  bool operator==(const Gap&) const = default;
};

// Shared with readers: its file stays readable for them after it was deleted.
struct Segment {
  std::uint32_t number = 0;
  std::uint32_t ordinal = 0;  // its position in the catalog
  std::uint64_t epoch = 0;
  std::uint64_t checksum_seed = 0;
  std::string path;
  std::shared_ptr<File> file;  // null while closed

  std::uint64_t end = 0;        // end of the last complete record
  std::uint64_t durable = 0;    // end of the synced part
  bool dirty = false;           // has unsynced changes, so the file stays open
  bool sealed = false;          // immutable: nothing more is written to it
  bool pinned = false;          // some of its gaps are damage, so they must be saved before it is deleted
  bool retries_gaps = false;    // it is not reclaimed yet, because its gaps may become readable
  bool reclaim_failed = false;  // reclaiming could not open it or save its gaps since the last start
  std::uint64_t used_at = 0;    // for closing the least recently used files

  // Live data. Values and touches count in the segment that holds their record.
  std::uint64_t live_bytes = 0;
  std::uint32_t values = 0, touches = 0;
  std::uint32_t quarantined = 0;  // of the values
  // Tombstones that must be kept while the one or two segments exist that may still hold the erased record.
  std::map<std::pair<std::uint32_t, std::uint32_t>, std::uint32_t> tombstones;
  std::uint64_t tombstone_count = 0;  // their total number
  // Numbers of existing segments from which records were copied to this one.
  std::set<std::uint32_t> copied_from;
  std::vector<Gap> gaps;  // that opening the store has skipped

  bool has_gap_at(std::uint64_t offset) const {
    return std::ranges::any_of(gaps, [=](auto& gap) { return gap.contains(offset); });
  }
  bool empty() const { return values == 0 && touches == 0 && tombstone_count == 0; }
  std::uint64_t live_total() const { return live_bytes + tombstone_count * kRecordHeaderBytes; }
  // Share of dead bytes among the records. 0 for a segment that reclaiming has just filled.
  double dead_share() const {
    if (end <= kSegmentHeaderBytes) return 0;
    const std::uint64_t records = end - kSegmentHeaderBytes, live = live_total();
    return live >= records ? 0 : 1 - static_cast<double>(live) / static_cast<double>(records);
  }
};

}  // namespace vnetfs::wal::values
