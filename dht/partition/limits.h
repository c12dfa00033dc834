// Limits of partitions. Limits that other modules depend on are in base/limits.h.
#pragma once

#include "base/limits.h"
#include "dht/tables/limits.h"

namespace vnetfs::dht {

// Limits of one batch: encoded size, and number of conditions and of writes.
inline constexpr std::size_t kBatchBytesMax = kFrameBodyMax - 16 * kKiB;
inline constexpr std::size_t kBatchItemsMax = 4096;
static_assert(kBatchBytesMax >= kRecordValueMax + 64 * kKiB);
// A page of a scan ends when it reaches one of these limits, but holds at least one record.
inline constexpr std::size_t kPageBytesMax = 512 * kKiB;
inline constexpr std::size_t kPageRecordsMax = 10'000;
static_assert(kPageBytesMax + kRecordValueMax + kRecordNameMax + 64 * kKiB <= kFrameBodyMax);

// Sessions per partition (the least recently used ones are dropped), and unacknowledged operations per session.
inline constexpr std::size_t kSessionsMax = 4096;
inline constexpr std::size_t kSessionWindow = 1024;

// Unfinished transactions per partition: those whose home it is, and those that hold intents.
inline constexpr std::size_t kTransactionsMax = 4096;
inline constexpr std::size_t kParticipantsMax = 1024;
// Epochs that a partition keeps.
inline constexpr std::size_t kEpochsInPartitionMax = 1024;
// Blocking transactions named in one outcome.
inline constexpr std::size_t kBlockersMax = 16;

}  // namespace vnetfs::dht
