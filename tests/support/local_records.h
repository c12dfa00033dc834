// Records without a cluster: the real state machines of the partitions, in memory, behind the regular interface. They
// outlive their clients, like a cluster.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/env.h"
#include "dht/partition/partition.h"
#include "dht/records.h"
#include "dht/records_client/split_batch.h"

namespace vnetfs::dht {

// The partitions, shared by any number of LocalRecords.
class LocalPartitions {
 public:
  explicit LocalPartitions(std::uint32_t count = 16, Summarizer summarizer = Summarizer());

  std::uint32_t count() const { return static_cast<std::uint32_t>(partitions_.size()); }
  Partition& partition(PartitionNumber number) { return partitions_.at(number).state; }
  // The newest version in the partition.
  Version newest(PartitionNumber number) const { return partitions_.at(number).last_index; }
  // The current value.
  std::optional<Record> get(const Key& key);
  Page scan(const Id& partition_key, const ByteVector& from, const ByteVector& end, ScanLimits limits);
  Commit commit(Batch batch);
  // Applies a command as it would be read from the partition's log.
  Outcome apply(PartitionNumber number, Command command) { return apply(partitions_.at(number), std::move(command)); }
  // Number of completed commits.
  std::uint64_t commits() const { return commits_; }

 private:
  struct Group {
    Group(PartitionNumber number, Summarizer summarizer) : state(number, summarizer) {}
    Partition state;
    Version last_index = 0;
    OperationId last_operation;
  };
  Outcome apply(Group& group, Command command);
  Command command(Group& group, CommandKind kind, Batch batch);
  Commit commit_within(Group& group, BatchPart part, std::size_t writes);
  Commit commit_across(std::vector<BatchPart> parts, std::size_t writes);

  std::vector<Group> partitions_;
  std::uint64_t commits_ = 0;
};

struct LocalRecordsOptions {
  Duration delay_max{0};  // of every call; random
  // Probabilities for every call: `busy` and `timed_out`; for commits also an unknown outcome although the commit took
  // effect, or although it did not.
  double busy = 0, timed_out = 0, unknown_done = 0, unknown_not_done = 0;

  LocalRecordsOptions() {}
};

class LocalRecords final : public Records {
 public:
  LocalRecords(Env& env, LocalPartitions& partitions, LocalRecordsOptions options = LocalRecordsOptions())
      : env_(env), partitions_(partitions), options_(options) {}

  Task<Result<std::optional<Record>>> get(Key key, Duration timeout) override;
  Task<Result<Page>> scan(Id partition_key, ByteVector from, ByteVector end, ScanLimits limits,
                          Duration timeout) override;
  Task<Result<Commit>> commit(Batch batch, Duration timeout) override;

  // Called before each commit, for tests that need an event at exactly that moment.
  void before_commit(std::function<void(const Batch&)> hook) { before_commit_ = std::move(hook); }
  void set_options(LocalRecordsOptions options) { options_ = options; }

 private:
  // Waits, and fails if so decided; then nothing has taken effect.
  Task<Status> arrive(Duration timeout);
  Duration draw_delay();

  Env& env_;
  LocalPartitions& partitions_;
  LocalRecordsOptions options_;
  std::function<void(const Batch&)> before_commit_;
};

}  // namespace vnetfs::dht
