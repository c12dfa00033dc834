// The replicated state of one partition. Deterministic: applying the same commands at the same indices gives the same
// state and outcomes on every replica.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <vector>

#include "dht/partition/command.h"
#include "dht/partition/intents.h"
#include "dht/partition/sessions.h"
#include "dht/partition/snapshot_epochs.h"
#include "dht/partition/summaries.h"
#include "dht/partition/transaction_records.h"
#include "dht/tables/record_tree.h"

namespace vnetfs::dht {

// All that a command needs to know about the records. It is read first (readers.h), so that applying never waits.
struct Prior {
  std::optional<std::uint32_t> failed;    // the first condition that does not hold
  PackedRecordPtr found;                  // the record that violates it, if any
  std::vector<DerivedChange> derived;     // otherwise, what follows from the writes that take effect now
  std::vector<PackedRecordPtr> replaced;  // for each of these writes, then for each derived change: the record or null
  // For each key of a purge: the versions that the present and the epochs have, the newest first.
  std::vector<std::vector<VisibleVersion>> histories;
};

// The current record. If `writer` is set, that transaction may already be committed and have written this key: ask its
// home before relying on the record.
struct ReadResult {
  PackedRecordPtr record;
  std::optional<TransactionId> writer;
};

// The records of a section are divided into slices by the first byte of their partition keys.
inline constexpr std::size_t kSlices = 256;

class Partition {
 public:
  explicit Partition(PartitionNumber number, Summarizer summarizer = Summarizer())
      : number_(number), summarizer_(summarizer) {}
  // Continues independently, and shares the records.
  Partition copy() const;

  // The command must be valid, and indices must increase.
  Outcome apply(Version index, Command command, const Prior& prior);
  // For a partition without tables.
  Outcome apply(Version index, Command command);

  // Nothing if that would need the disk. The value may be in a file.
  std::optional<ReadResult> get_cached(const Key& key) const;
  // Transactions whose home is this partition are not reported: their intents exist only while they are pending.
  std::optional<TransactionId> foreign_writer(const Key& key) const;
  // For derived records, these are the writers of any record with the partition key.
  std::vector<TransactionId> foreign_writers(const Id& partition_key, const ByteVector& from,
                                             const ByteVector& end) const;
  TransactionState state_of(const TransactionId& transaction) const;

  PartitionNumber number() const { return number_; }
  const Summarizer& summarizer() const { return summarizer_; }
  const RecordTree& records() const { return records_; }
  RecordTree& records() { return records_; }
  const Intents& intents() const { return intents_; }
  const TransactionRecords& transaction_records() const { return transaction_records_; }
  const Sessions& sessions() const { return sessions_; }
  Sessions& sessions() { return sessions_; }
  const SnapshotEpochs& epochs() const { return epochs_; }
  // Estimated memory use.
  std::size_t footprint() const;

  // The index of the latest command.
  Version applied() const { return applied_; }
  // All records that later commands write have a higher version than this.
  Version settled() const;
  // No later command has changed what can be read in the section, or in its slice, now or at an epoch.
  Version changed(Section section) const { return changed_sections_[section]; }
  Version changed(Section section, std::size_t slice) const {
    return std::min(changed(section), changed_slices_[slice]);
  }

  // Continues at this index with the records that it has. `totals`: theirs, for each of epochs().positions().
  void accept_losses(Version index, std::span<const RecordTotals> totals);

  // Everything except the records.
  ByteVector encode_head() const;
  // Replaces it. False if it is invalid; the partition must then be discarded.
  bool decode_head(ByteView head);

 private:
  // The outcome if the operation must not be executed (again).
  std::optional<Outcome> earlier_outcome(const Command& command);
  Outcome batch(const Command& command, const Prior& prior);
  Outcome prepare(Command& command, const Prior& prior);
  Outcome decide(const Command& command, const Prior& prior);
  Outcome resolve(const Command& command, const Prior& prior);
  Outcome finish(const Command& command);
  Outcome pause(SnapshotEpoch epoch);
  Outcome keep(SnapshotEpoch epoch);
  Outcome purge(const Command& command, const Prior& prior);

  // The outcome if the batch is blocked or a condition fails; none if it can be executed.
  std::optional<Outcome> check_batch(const Command& command, const TransactionId& own, const Prior& prior);
  void write(Version version, const std::vector<Write>& writes, const Prior& prior);
  void put(const Key& key, Version version, const std::optional<ByteVector>& value, const PackedRecord* replaced);
  void resolve_here(const TransactionId& transaction, bool commit, const Prior& prior);
  void release(std::uint64_t session, std::uint64_t below);
  void note_changed(const KeyView& key);
  void note_all_changed();

  PartitionNumber number_;
  Summarizer summarizer_;
  Version applied_ = 0;
  RecordTree records_;
  Sessions sessions_;
  Intents intents_;
  TransactionRecords transaction_records_;
  SnapshotEpochs epochs_;
  std::array<Version, kSections> changed_sections_{};
  std::array<Version, kSlices> changed_slices_{};  // in any section
};

}  // namespace vnetfs::dht
