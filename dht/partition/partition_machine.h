// A partition as the state machine of a Raft group: its state, its files, checkpoints and snapshots.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/env.h"
#include "base/metrics.h"
#include "dht/groups/state_machine.h"
#include "dht/partition/partition.h"
#include "dht/tables/compactor.h"

namespace vnetfs::dht {

inline constexpr std::uint32_t kStateFormat = 4;

// The content of a checkpoint.
struct PartitionManifest {
  TreeManifest records;
  ByteVector head;  // Partition::encode_head()
  VORTEX_FIELDS(records, head)
};
Task<Result<PartitionManifest>> read_manifest(wal::CheckpointReader& from);

// Sums over state machines.
struct MachineTotals {
  std::uint64_t machines = 0, tables = 0;
  std::uint64_t memory = 0;  // without the cache
  std::uint64_t buffer_bytes = 0, retained_bytes = 0, disk_bytes = 0;
};

class PartitionMachineFactory;
class SnapshotDecoder;
class TableRepair;

// apply() returns an encoded Outcome.
class PartitionMachine final : public groups::StateMachine {
 public:
  PartitionMachine(PartitionMachineFactory& machines, Partition state, std::shared_ptr<ReplicaFiles> files);
  ~PartitionMachine() override;

  std::uint32_t format() const override { return kStateFormat; }
  Result<ByteVector> apply(groups::Index index, ByteView command) override;
  Task<Status> prepare(groups::Index index, std::vector<raft::Content> commands) override;

  std::unique_ptr<groups::FrozenState> freeze() override;
  void checkpointed() override;
  bool wants_checkpoint() const override;
  Task<Status> load(wal::CheckpointReader& from) override;

  std::unique_ptr<groups::SnapshotSource> snapshot() override;
  std::unique_ptr<groups::StateMachine> successor() const override;
  groups::Index settled() const override { return state_.settled(); }
  Task<Status> add_piece(std::uint32_t format, ByteVector piece) override;
  Task<Status> pieces_end() override;

  void maintain(groups::Index members_have, bool eager) override;
  std::optional<Error> damage() const override { return files_->damage(); }
  Task<Status> repair(groups::OtherReplicas& others) override;
  Task<Result<ByteVector>> answer_repair(ByteVector question) override;
  Task<Status> salvage(const groups::ReplicaRemains& remains, groups::OtherReplicas& others) override;
  std::size_t memory_bytes() const override { return share_.memory; }
  std::uint64_t rewrite_bytes() const override;
  Task<void> stop() override { return compactor_.stop(); }

  const Partition& state() const { return state_; }
  // Checkpoints or merges do not keep up, so that no data should be added now.
  bool congested() const;
  bool scrubbing() const { return compactor_.scrubbing(); }

 private:
  class Frozen;
  Task<Status> prefetch(raft::Content command);
  void account();
  void account_files();
  void report_pause();
  void report_changes(groups::Index index);

  PartitionMachineFactory& machines_;
  Partition state_;
  // Shared with a successor.
  const std::shared_ptr<ReplicaFiles> files_;
  Compactor compactor_;
  const std::unique_ptr<TableRepair> repair_;
  std::optional<std::pair<groups::Index, Prior>> prepared_;
  std::optional<Compactor::Flushed> saved_;   // by the checkpoint that is being completed
  std::unique_ptr<SnapshotDecoder> decoder_;  // while a snapshot is being received
  MachineTotals share_;
  SnapshotEpoch pause_reported_ = 0;
  bool eager_ = false;
  bool repaired_ = false;  // the last checkpoint may name damaged tables
};

// Creates the state machines of a node, which share its memory for metadata: a quarter for buffers, the rest as a
// cache.
class PartitionMachineFactory final : public groups::StateMachineFactory {
 public:
  struct Options {
    std::size_t memory = 1 * kGiB;
    std::size_t open_files_max = 512;
    const Cipher* cipher = nullptr;
    CommandDecoder decoder = decode_command;
    Summarizer summarizer;
    Options() {}
  };
  explicit PartitionMachineFactory(Env& env, Options options = Options());
  std::unique_ptr<groups::StateMachine> make(groups::GroupId group, std::string directory) override;

  // Called when changes of a partition's records are paused for an epoch, on every replica.
  using OnPause = std::function<void(PartitionNumber, SnapshotEpoch)>;
  void on_pause(OnPause observer) { on_pause_ = std::move(observer); }
  // Called when a command has changed records in these sections, on every replica.
  using OnChange = std::function<void(PartitionNumber, SectionSet)>;
  void on_change(OnChange observer) { on_change_ = std::move(observer); }
  // Has all replicas verify their files soon.
  void scrub() {
    ++store_.scrubs_asked;
    store_.damaged_replicas = 0;
  }
  std::uint64_t damaged_since_scrub() const { return store_.damaged_replicas; }
  // In use, and the budget.
  std::size_t memory() const { return totals_.memory + store_.cache.bytes(); }
  std::size_t memory_max() const { return options_.memory; }
  // The size of the files of all replicas, and of what is about to be written to them.
  std::uint64_t stored_bytes() const { return totals_.disk_bytes + totals_.buffer_bytes; }

 private:
  friend class PartitionMachine;
  void replace_share(MachineTotals& share, const MachineTotals& now);
  void update_gauges();

  const Options options_;
  TableStore store_;
  MachineTotals totals_;
  OnPause on_pause_;
  OnChange on_change_;
  Gauge& memory_gauge_;
  Gauge& tables_gauge_;
  Gauge& retained_gauge_;
};

}  // namespace vnetfs::dht
