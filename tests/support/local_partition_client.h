// The partitions of LocalPartitions behind a bad network, which delays, reorders, duplicates and loses messages.
#pragma once

#include <functional>
#include <optional>

#include "dht/records_client/partition_client.h"
#include "tests/support/local_records.h"

namespace vnetfs::dht {

struct LocalPartitionClientOptions {
  Duration delay_max = milliseconds(3);  // in each direction
  Duration late_max = seconds(3);        // of a command that is delayed or duplicated
  // Probabilities. For a command: the answer is lost; it is delayed until the caller has given up; it is delivered
  // again later.
  double refused = 0, answer_lost = 0, late = 0, doubled = 0;
  // Requests for the state of a transaction fail with this error.
  std::optional<Code> state_error;

  LocalPartitionClientOptions() {}
};

// Commands in transit outlive the client that sent them: they belong to the network.
class LocalNetwork {
 public:
  using After = std::function<void(Duration, std::move_only_function<void()>)>;
  LocalNetwork(LocalPartitions& partitions, After after) : partitions_(partitions), after_(std::move(after)) {}
  Outcome apply(PartitionNumber partition, Command command);
  void apply_later(PartitionNumber partition, Command command, Duration delay);
  LocalPartitions& partitions() { return partitions_; }

 private:
  LocalPartitions& partitions_;
  After after_;
};

class LocalPartitionClient final : public PartitionClient {
 public:
  LocalPartitionClient(Env& env, LocalNetwork& network,
                       LocalPartitionClientOptions options = LocalPartitionClientOptions())
      : env_(env), network_(network), options_(options) {}

  std::uint32_t partitions() const override { return network_.partitions().count(); }
  Task<Status> find_partitions(Instant) override { co_return Status(); }
  Task<Result<GetAnswer>> get(PartitionNumber partition, Key key, Instant deadline) override;
  Task<Result<ScanAnswer>> scan(PartitionNumber partition, Id partition_key, ByteVector from, ByteVector end,
                                ScanLimits limits, Instant deadline) override;
  Task<Result<Page>> scan_epoch(PartitionNumber partition, SnapshotEpoch epoch, Id partition_key, ByteVector from,
                                ByteVector end, ScanLimits limits, Instant deadline) override;
  Task<Result<Outcome>> apply(PartitionNumber partition, const Command& command, Instant deadline) override;
  Task<Result<TransactionState>> state_of(TransactionId transaction, Instant deadline) override;

  void set_options(LocalPartitionClientOptions options) { options_ = options; }
  // Number of commands sent.
  std::uint64_t commands() const { return commands_; }

 private:
  // One direction; sometimes fails with `unreachable`.
  Task<Status> travel();
  Duration draw(Duration max);

  Env& env_;
  LocalNetwork& network_;
  LocalPartitionClientOptions options_;
  std::uint64_t commands_ = 0;
};

}  // namespace vnetfs::dht
