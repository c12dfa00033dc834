// The records of the trash. See docs/design/trash.md.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "dht/partition/key_space.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

// Each partition has a bin: one partition key for the trash and the index of settings of its directories. So a removal
// stays in one partition, and what was removed below a path is one range of each bin. Returns them by partition.
std::vector<Id> trash_bins(std::uint32_t partitions);

// A removed name. A file that is not to be kept in the trash has such a record, too, for the mounts that may have it
// open (departure.h). That one is unlisted: its path is only its last name, without a slash. Entry and header are
// nested as records, so that each has its own format.
struct TrashRecord {
  static constexpr std::uint8_t kFormat = 1;
  std::string path;
  ByteVector entry;
  Id partition_key;      // of the entry; the content record of an inode that it contains stays there
  ByteVector header;     // only for a directory
  bool audited = false;  // audit=on applied to it
  TenantTag tenant;      // that has removed it
  VORTEX_FIELDS(path, entry, partition_key, header, kExtensions, audited, tenant)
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

}  // namespace vnetfs::node
