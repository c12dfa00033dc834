// The implementation of Records on top of partitions.
#pragma once

#include "dht/records.h"
#include "dht/records_client/operations.h"

namespace vnetfs::dht {

class RecordsClient final : public Records {
 public:
  RecordsClient(Env& env, PartitionClient& client, RecordsClientOptions options = RecordsClientOptions())
      : env_(env), client_(client), operations_(env, client, options) {}

  Task<Result<std::optional<Record>>> get(Key key, Duration timeout) override;
  Task<Result<Page>> scan(Id partition_key, ByteVector from, ByteVector end, ScanLimits limits,
                          Duration timeout) override;
  Task<Result<Commit>> commit(Batch batch, Duration timeout) override;
  Task<void> reserve(Key key, Reserve step, Duration timeout) override;

  // No calls may follow. Closes the sessions.
  Task<void> stop(Duration timeout = milliseconds(500)) { return operations_.stop(timeout); }
  Operations& operations() { return operations_; }

 private:
  // Waits until the number of partitions is known.
  Task<Status> find_partitions(Instant deadline);

  Env& env_;
  PartitionClient& client_;
  Operations operations_;
};

}  // namespace vnetfs::dht
