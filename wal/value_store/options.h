// Options of a value store, and its damage reports.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/cipher.h"
#include "base/id.h"
#include "base/limits.h"
#include "wal/value_store/copy_number.h"

namespace vnetfs::wal::values {

// A damaged record, or a region without a readable record. Damaged data is never returned to readers.
struct Damage {
  std::optional<Id> id;  // the value whose copy is affected; nothing if no value is known to be here
  std::uint32_t segment = 0;
  std::uint64_t offset = 0, length = 0;
  std::string what;
  // The data may never have been synced, so it may be an interrupted write rather than damage.
  bool torn = false;
};

// True if the disk reported a read error; false if it returned wrong data.
bool unreadable(const Damage& damage);

struct ValueStoreOptions {
  // Name in logs and metrics; a process may have several stores.
  std::string name = "values";
  // Boot epoch; must increase with every start. 0: the store counts its starts itself.
  std::uint64_t epoch = 0;
  std::uint64_t segment_bytes = 256 * kMiB;
  // Number of segments that are written concurrently.
  unsigned writers = 4;
  // While the disk has plenty of space, some is set aside for the segments that get large values.
  bool preallocates = false;
  // Puts fail when less free disk space than this would remain, so that erasing, reclaiming and opening still work.
  std::uint64_t reserve_bytes = 256 * kMiB;
  // Returns free space that others will need soon: puts leave it as well. May be empty.
  std::function<std::uint64_t()> needed_by_others;
  // Maximum size of all segments; 0: limited by the disk only.
  std::uint64_t capacity_bytes = 0;
  // Returns how much of that others use. May be empty.
  std::function<std::uint64_t()> capacity_used_by_others;
  // New values are refused when the entries of the index take this much memory.
  std::uint64_t index_bytes_max = UINT64_MAX;
  // Segments are reclaimed when at least this share of their bytes is dead; half of it while space is scarce, and 5%
  // while puts are refused.
  double reclaim_dead_share = 0.4;
  // I/O rate of reclaiming, reads and writes together; 0: unlimited, but clients go first.
  double reclaim_bytes_per_second = 64 * kMiB;
  // Reclaim space, write index checkpoints and retry quarantined copies automatically.
  bool background = true;
  // Write an index checkpoint after at least so many new records or bytes. Larger stores use a share of their size
  // instead.
  std::uint64_t checkpoint_records_min = 16 * 1024;
  std::uint64_t checkpoint_bytes_min = 256 * kMiB;
  // Maximum size of the quarantine directory. Beyond it, segments with damaged gaps are kept.
  std::uint64_t quarantine_bytes_max = kGiB;
  std::size_t open_files_max = 256;
  // Maximum number of records that opening the store holds in memory, at about 256 bytes each. If more records follow
  // the last index checkpoint, the segments are read in several passes.
  std::size_t open_records_max = kMiB;
  // Returns whether a value matches its id. Called on the pool before an existing value gets a new copy number, unless
  // the value was verified recently. A value that does not match is quarantined as if it were damaged. Empty: every
  // value matches.
  std::function<bool(const Id&, std::uint16_t form, ByteView value)> matches_id;
  // Called on the loop thread, once for every damage found.
  std::function<void(const Damage&)> on_damage;
  // Called on the loop thread for a value that was damaged or unreadable, and is intact again.
  std::function<void(const Id&)> on_readable;
  // Encrypts values and ids, and must outlive the store. A store keeps the key that it was created with, or none.
  const Cipher* cipher = nullptr;

  ValueStoreOptions() {}
};

}  // namespace vnetfs::wal::values
