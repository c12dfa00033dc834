// The records of the trash, and the policies for the trash and for scheduled snapshots. See docs/design/trash.md.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "dht/partition/key_space.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

// Each partition has a bin: one partition key for the trash and the retention policies of its directories. So a removal
// stays in one partition, and what was removed below a path is one range of each bin. Returns them by partition.
std::vector<Id> trash_bins(std::uint32_t partitions);

// A removed name. A file that is not to be kept in the trash has such a record, too, for the mounts that may have it
// open (departure.h). That one is unlisted: its path is only its last name, without a slash. Entry and header are
// nested as records, so that each has its own format.
struct TrashRecord {
  static constexpr std::uint8_t kFormat = 1;
  std::string path;
  ByteVector entry;
  Id partition_key;  // of the entry; the content record of an inode that it contains stays there
  // Only for a directory: its header, and parts of its RetentionPolicy.
  ByteVector header;
  std::optional<std::uint32_t> trash_s;
  bool audit = false;
  bool below_audit = false;  // a directory above it had audit=on
  VORTEX_FIELDS(path, entry, partition_key, header, trash_s, kExtensions, audit, below_audit)
};

// The end of the name of a TrashRecord. Names are always in memory, so expiring and counting read no values.
struct TrashLabel {
  static constexpr std::size_t kBytes = 28;
  FileTime removed = 0;
  std::uint32_t kept_s = 0;
  std::uint64_t size = 0;  // of the file; 0 if it had other names
  std::uint64_t id = 0;    // random
  VORTEX_FIELDS(removed, kept_s, size, id)
};

dht::Key trash_key(const Id& bin, std::string_view path, const TrashLabel& label);
// Nothing if it is not the name of a TrashRecord.
std::optional<TrashLabel> trash_label_in(ByteView key_name);
// False for other records, too.
bool is_listed_in_trash(ByteView key_name);
// The names of the records of this path, and with `below` also of the paths below it. Names contain only the beginning
// of a long path, so the range may have other records, too.
struct TrashRange {
  ByteVector begin, end;
};
TrashRange trash_range(std::string_view path, bool below);

// Under the id of an inode that has a record of its own: the number of its names in the trash, at least 1. The inode
// stays as long as this record exists.
struct TrashedNames {
  static constexpr std::uint8_t kFormat = 1;
  std::uint64_t count = 0;
  VORTEX_FIELDS(count)
};

struct SnapshotRule {
  std::uint32_t every_s = 0;
  std::uint32_t kept = 0;  // number of snapshots
  bool operator==(const SnapshotRule&) const = default;
  VORTEX_FIELDS(every_s, kept, kExtensions)
};

// How long a directory keeps earlier states. Removed with the directory.
struct RetentionPolicy {
  // Backups contain this format, whose rules have no extensions.
  struct Format1 {
    static constexpr std::uint8_t kFormat = 1;
    std::optional<std::uint32_t> trash_s;
    std::vector<std::pair<std::uint32_t, std::uint32_t>> snapshots;
    bool audit = false;
    RetentionPolicy upgraded() const;
    VORTEX_FIELDS(trash_s, snapshots, kExtensions, audit)
  };
  using Previous = Format1;

  static constexpr std::uint8_t kFormat = 2;
  std::optional<std::uint32_t> trash_s;  // none: as in the directory above
  std::vector<SnapshotRule> snapshots;
  bool audit = false;  // all changes below it enter the ledger
  VORTEX_FIELDS(trash_s, snapshots, kExtensions, audit)

  bool empty() const { return !trash_s && snapshots.empty() && !audit; }
  std::uint64_t snapshots_kept() const;
};

inline constexpr Duration kTrashTimeMax = std::chrono::hours(24 * 365);
inline constexpr Duration kSnapshotIntervalMin = seconds(10), kSnapshotIntervalMax = std::chrono::hours(24 * 365);
// For all schedules of a cluster together; those with the same interval share their epochs. The other epochs are for
// snapshots that are taken by hand, the first ones of new schedules, and the new one before the oldest is deleted.
inline constexpr std::uint64_t kScheduledEpochsMax = 400;

// Fails with `bad_config`, naming the setting and its valid values.
Status validate(const RetentionPolicy& policy);

// "1h:24,1d:7" or "none".
Result<std::vector<SnapshotRule>> parse_snapshot_rules(std::string_view text);
std::string format_snapshot_rules(const std::vector<SnapshotRule>& rules);
// A time from 0 to `most`, rounded up to seconds. `setting` is named in errors.
Result<std::uint32_t> parse_seconds(std::string_view setting, std::string_view text, Duration most);

}  // namespace vnetfs::node
