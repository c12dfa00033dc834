// Limits of the log. README.md explains how they depend on each other.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/limits.h"

namespace vnetfs::wal {

// Groups begin and end at multiples of this size, the unit of disk writes.
inline constexpr std::size_t kBlock = 4096;

inline constexpr std::size_t kSegmentBytesDefault = 4 * kMiB;
inline constexpr std::size_t kSegmentBytesMin = 64 * kKiB;
inline constexpr std::size_t kSegmentBytesMax = 1 * kGiB;

// Maximum size of a group. Two buffers of this size are allocated. A batch is never split.
inline constexpr std::size_t kGroupBytesDefault = 2 * kMiB;
inline constexpr std::size_t kGroupBytesMin = 16 * kKiB;
inline constexpr std::size_t kGroupBytesMax = 64 * kMiB;

// The table of all owners is part of the first group of every segment.
inline constexpr std::size_t kOwnersMax = 32 * 1024;
// While no further segment can be created, this share of the last one is reserved for truncation; half of the reserve
// is also available to submit_from_reserve().
inline constexpr std::size_t kReserveShare = 8;
inline constexpr std::size_t kReserveBlocksMin = 4;

// Reached after 64 PiB of the smallest segments.
inline constexpr std::uint32_t kSegmentNumberMax = 0xFFFF'FFF0;
// A larger distance between the oldest and the newest segment is treated as damage.
inline constexpr std::uint32_t kSegmentSpanMax = 1024 * 1024;
inline constexpr std::size_t kLiveSegmentsMaxMax = kSegmentSpanMax / 2;
inline constexpr std::size_t kLiveSegmentsMaxDefault = 512;
inline constexpr std::size_t kSparesMinDefault = 1;
// More than a busy host retires at once, so that it creates no segments.
inline constexpr std::size_t kSparesMaxDefault = 48;
// Callers that wait for space.
inline constexpr std::size_t kAppendQueueMax = 64 * 1024;
// Bytes zeroed at a time while a segment is created; bytes read at a time during recovery.
inline constexpr std::size_t kPrepareStep = 128 * kKiB;
inline constexpr std::size_t kReadWindow = 1 * kMiB;

static_assert(kSegmentBytesDefault >= 2 * kGroupBytesDefault, "any group fits a segment beside its reserve");
static_assert(kGroupBytesDefault / 4 * 3 >= kFrameBodyMax + 64 * kKiB, "the body of any request fits a batch");
static_assert(kReserveBlocksMin * kBlock <= kSegmentBytesMin / 4, "the reserve is a small part of a segment");
static_assert(kPrepareStep % kBlock == 0 && kReadWindow % kBlock == 0);

}  // namespace vnetfs::wal
