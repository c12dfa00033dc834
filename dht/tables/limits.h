// Limits of the tables in which a replica stores its records.
#pragma once

#include <cstdint>

#include "base/id.h"
#include "base/limits.h"

namespace vnetfs::dht {

inline constexpr std::size_t kRecordNameMax = 1024;
static_assert(kRecordNameMax >= 4 * kNameMax);
// A sort key is the section, the partition key and the name. One more byte makes the least key above another one.
inline constexpr std::size_t kKeyPrefixBytes = 1 + Id::kSize;
inline constexpr std::size_t kSortKeyMax = kKeyPrefixBytes + kRecordNameMax + 1;

// Tables contain values up to this size. Larger ones are in value files, so that merges need not copy them.
inline constexpr std::size_t kTableValueMax = 1 * kKiB;
// No more values are appended to a file of this size.
inline constexpr std::uint64_t kValueFileBytes = 64 * kMiB;

// A data block ends with the key with which it reaches this size. An index block describes so many data blocks.
inline constexpr std::size_t kDataBlockBytes = 4 * kKiB;
inline constexpr std::size_t kBlocksPerIndex = 64;
// Enough for the top block of a table of 200 GiB.
inline constexpr std::size_t kBlockBytesMax = 32 * kMiB;
// A cursor reads at most this much at once.
inline constexpr std::size_t kReadAheadBytesMax = 256 * kKiB;
// Records that are encoded and written at once, and bytes of a file that are synced at once.
inline constexpr std::size_t kWriteStepBytes = 512 * kKiB;
inline constexpr std::uint64_t kUnsyncedBytesMax = 8 * kMiB;
// A cursor lets other tasks run after it has passed so many records.
inline constexpr std::size_t kStepsBeforeYield = 2048;

// Tables of one replica that are merged at once; from the second number on, even if their sizes differ much. With more
// tables than the third, the replica refuses new data until merges have caught up.
inline constexpr std::size_t kTablesMerged = 4, kTablesCrowded = 12, kTablesMax = 24;
static_assert(kTablesMerged < kTablesCrowded && kTablesCrowded < kTablesMax);

}  // namespace vnetfs::dht
