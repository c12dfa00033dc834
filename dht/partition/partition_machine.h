// A partition as the state machine of a Raft group: its state, its value files, checkpoints and snapshots.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/metrics.h"
#include "base/task_group.h"
#include "dht/groups/state_machine.h"
#include "dht/partition/partition.h"
#include "dht/partition/state_stream.h"
#include "dht/partition/value_files.h"

namespace vnetfs::dht {

// The result of apply(), returned to the proposer. If `found_in_file`, the found record contains the location of its
// value instead of the value.
struct ApplyResult {
  Outcome outcome;
  bool found_in_file = false;
  VORTEX_FIELDS(outcome, found_in_file)
};

class PartitionMachineFactory;

class PartitionMachine final : public groups::StateMachine {
 public:
  PartitionMachine(PartitionMachineFactory& machines, PartitionNumber number, std::string directory);
  ~PartitionMachine() override;

  std::uint32_t format() const override { return state_.epochs().used() ? kStateFormatWithEpochs : kStateFormat; }
  Result<ByteVector> apply(groups::Index index, ByteView command) override;
  std::unique_ptr<groups::FrozenState> freeze() override;
  void checkpointed() override;
  Task<void> checkpoint_failed() override;
  Task<Status> load(wal::CheckpointReader& from) override;
  Task<Status> add_piece(std::uint32_t format, ByteVector piece) override;
  Task<Status> pieces_end() override;
  std::size_t memory_bytes() const override { return memory_; }
  Task<void> stop() override;

  const Partition& state() const { return state_; }
  // The record's value, from memory or from a file. `not_found` if the record has changed since. stop() waits for these
  // reads.
  Task<Result<ByteVector>> value(PackedRecordPtr record);
  Task<Result<ByteVector>> value_at(ValueLocation location);
  const ValueFiles& values() const { return values_; }

 private:
  friend class FrozenPartition;
  // A value that a checkpoint moved to another location.
  struct Moved {
    Key key;
    Version version = 0;
    ValueLocation to;
  };
  Task<Status> keep_large(std::vector<StateReader::LargeRecord> records);
  // Checks that all referenced value files exist.
  Status check_values() const;
  void account();
  // Reports a pause, and removes records that only forgotten epochs needed.
  void follow_epochs();
  Task<void> clean_up_epochs();

  PartitionMachineFactory& machines_;
  Partition state_;
  ValueFiles values_;
  std::unique_ptr<StateReader> reader_;  // while a snapshot is being received
  std::vector<Moved> moved_;             // by the current or latest checkpoint
  std::size_t memory_ = 0, kept_memory_ = 0;
  SnapshotEpoch pause_reported_ = 0;
  bool cleaning_up_ = false;
  std::size_t readers_ = 0;
  WaitPoint* no_readers_ = nullptr;  // stop() waits here
  TaskGroup tasks_;
};

// Creates the state machines of a node and accounts for their total memory.
class PartitionMachineFactory final : public groups::StateMachineFactory {
 public:
  struct Options {
    std::size_t memory_max = 4 * kGiB;
    std::size_t open_files_max = 128;
    const Cipher* cipher = nullptr;
    CommandDecoder decoder = decode_command;
    Options() {}
  };
  explicit PartitionMachineFactory(Env& env, Options options = Options());
  std::unique_ptr<groups::StateMachine> make(groups::GroupId group, std::string directory) override;

  // If true, batches that add data are refused.
  bool full() const { return memory_ >= options_.memory_max; }
  // The same: records that are kept for epochs take up their share of the memory.
  static constexpr std::size_t kKeptShare = 2;
  bool kept_full() const { return kept_memory_ >= options_.memory_max / kKeptShare; }
  // Called when changes of a partition's records are paused for an epoch, on every replica.
  using OnPause = std::function<void(PartitionNumber, SnapshotEpoch)>;
  void on_pause(OnPause observer) { on_pause_ = std::move(observer); }
  std::size_t memory() const { return memory_; }
  Env& env() { return env_; }

 private:
  friend class PartitionMachine;
  Env& env_;
  Options options_;
  OpenFiles open_;
  std::size_t memory_ = 0, kept_memory_ = 0;
  OnPause on_pause_;
  Gauge& memory_gauge_;
  Gauge& retained_gauge_;
};

}  // namespace vnetfs::dht
