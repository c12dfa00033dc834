// All records as they were at an epoch that is kept. They cannot be changed.
#pragma once

#include "dht/records.h"
#include "dht/records_client/operations.h"

namespace vnetfs::dht {

class EpochRecords final : public Records {
 public:
  // `client` must outlive this object.
  EpochRecords(Env& env, PartitionClient& client, SnapshotEpoch epoch) : env_(env), client_(client), epoch_(epoch) {}

  // Reads fail with `expired` when the epoch was forgotten.
  Task<Result<std::optional<Record>>> get(Key key, Duration timeout) override;
  Task<Result<Page>> scan(Id partition_key, ByteVector from, ByteVector end, ScanLimits limits,
                          Duration timeout) override;
  Task<Result<Commit>> commit(Batch batch, Duration timeout) override;

 private:
  Env& env_;
  PartitionClient& client_;
  const SnapshotEpoch epoch_;
  const RecordsClientOptions options_;
};

}  // namespace vnetfs::dht
