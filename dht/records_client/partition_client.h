// A single attempt to access a partition. Implementations find and reach the partition; callers interpret the result
// and retry.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/backoff.h"
#include "base/task.h"
#include "base/time.h"
#include "dht/partition/command.h"

namespace vnetfs::dht {

struct GetAnswer {
  std::optional<Record> record;
  std::optional<TransactionId> writer;  // as in ReadResult
};

struct ScanAnswer {
  Page page;
  std::vector<TransactionId> writers;
};

class PartitionClient {
 public:
  virtual ~PartitionClient() = default;

  // 0 until find_partitions() has succeeded.
  virtual std::uint32_t partitions() const = 0;
  virtual Task<Status> find_partitions(Instant deadline) = 0;

  // After an error for which was_not_executed() is true, the partition is unchanged.
  virtual Task<Result<GetAnswer>> get(PartitionNumber partition, Key key, Instant deadline) = 0;
  virtual Task<Result<ScanAnswer>> scan(PartitionNumber partition, Id partition_key, ByteVector from, ByteVector end,
                                        ScanLimits limits, Instant deadline) = 0;
  // Records at an epoch; `expired` if it is not kept any more.
  virtual Task<Result<Page>> scan_epoch(PartitionNumber partition, SnapshotEpoch epoch, Id partition_key,
                                        ByteVector from, ByteVector end, ScanLimits limits, Instant deadline) = 0;
  // The command must remain valid until the result is returned.
  virtual Task<Result<Outcome>> apply(PartitionNumber partition, const Command& command, Instant deadline) = 0;
  virtual Task<Result<TransactionState>> state_of(TransactionId transaction, Instant deadline) = 0;
  // See Records::reserve().
  virtual Task<void> reserve(PartitionNumber, Key, Reserve, Instant) { co_return; }
};

// Does this error guarantee that the command was not and will not be executed?
bool was_not_executed(Code code);
// May a retry succeed?
bool may_retry(Code code);
// Pauses after a failed attempt. Returns its error if a retry cannot succeed, and `timed_out` at the deadline.
Task<Status> pause_before_retry(Backoff& backoff, Error error);

}  // namespace vnetfs::dht
