// The replicated state of one partition. Deterministic: applying the same commands at the same indices gives the same
// state and outcomes on every replica.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "dht/partition/command.h"
#include "dht/partition/intents.h"
#include "dht/partition/record_map.h"
#include "dht/partition/sessions.h"
#include "dht/partition/snapshot_epochs.h"
#include "dht/partition/transaction_records.h"

namespace vnetfs::dht {

// The result of a command. The record that violated a condition is still packed, since its value may be in a file.
struct Applied {
  Outcome outcome;  // without `found`
  PackedRecordPtr found;
};

// The current record. If `writer` is set, that transaction may already be committed and have written this key: ask its
// home before relying on the record.
struct ReadResult {
  PackedRecordPtr record;
  std::optional<TransactionId> writer;
};

class Partition {
 public:
  explicit Partition(PartitionNumber number) : number_(number) {}

  // The command must be valid, and indices must increase.
  Applied apply(Version index, Command command);

  // Transactions whose home is this partition are not reported: their intents exist only while they are pending.
  ReadResult get(const Key& key) const;
  ScanResult scan(const Id& partition_key, const ByteVector& from, const ByteVector& end, ScanLimits limits) const;
  // The records at an epoch; nothing if it is not kept.
  std::optional<ScanResult> scan_epoch(SnapshotEpoch epoch, const Id& partition_key, const ByteVector& from,
                                       const ByteVector& end, ScanLimits limits) const {
    return epochs_.scan(epoch, records_, partition_key, from, end, limits);
  }
  TransactionState state_of(const TransactionId& transaction) const;

  // Replaces the value by its location in a file, unless the record has changed and is not kept for an epoch.
  bool move_value(const KeyView& key, Version version, ByteView location);
  // Removes some of the records that only forgotten epochs needed. Returns whether there are more.
  bool clean_up_epochs(std::size_t records_max) { return epochs_.clean_up(records_max); }

  PartitionNumber number() const { return number_; }
  const RecordMap& records() const { return records_; }
  const Intents& intents() const { return intents_; }
  const TransactionRecords& transaction_records() const { return transaction_records_; }
  const Sessions& sessions() const { return sessions_; }
  const SnapshotEpochs& epochs() const { return epochs_; }
  // The present records, then those that were changed after each epoch.
  std::vector<const RecordMap*> all_records() const;
  // Estimated memory use, mostly of records.
  std::size_t footprint() const;

  // Everything except the records.
  void encode_tables(Encoder& out) const;
  // Restore a state from a snapshot or checkpoint: first the tables, then the epochs, if there are any, then the
  // records. `map`: the position in all_records(). False if invalid.
  bool decode_tables(Decoder& in);
  bool decode_epochs(Decoder& in) { return epochs_.decode(in); }
  bool restore_record(const KeyView& key, Version version, ByteView value, bool in_file, std::size_t map = 0);

 private:
  // The outcome if the operation must not be executed (again).
  std::optional<Applied> earlier_outcome(const Command& command);
  Applied batch(Version index, const Command& command);
  Applied prepare(Version index, Command& command);
  Applied decide(const Command& command);
  Applied resolve(const Command& command);
  Applied finish(const Command& command);
  Applied pause(SnapshotEpoch epoch);
  Applied keep(Version index, SnapshotEpoch epoch);

  // The outcome if the batch is blocked or a condition fails; none if it can be executed.
  std::optional<Applied> check_batch(const Command& command, const TransactionId& own);
  const PackedRecord* find_violation(const Condition& condition, bool& met) const;
  void write(Version version, const std::vector<Write>& writes);
  void resolve_here(const TransactionId& transaction, bool commit);
  void release(std::uint64_t session, std::uint64_t below);

  PartitionNumber number_;
  RecordMap records_;
  Sessions sessions_;
  Intents intents_;
  TransactionRecords transaction_records_;
  SnapshotEpochs epochs_;
};

}  // namespace vnetfs::dht
