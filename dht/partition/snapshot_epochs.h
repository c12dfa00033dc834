// The epochs of a partition whose records stay readable, and the records that are kept for them.
//
// A record that a command replaces or deletes is moved here if it existed at the latest epoch. The state at an epoch
// therefore consists of what was changed after it, in the order of the epochs, and of the present records that have
// not changed since. Part of the replicated state; without epochs it is empty and costs nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "dht/partition/command.h"
#include "dht/partition/record_map.h"

namespace vnetfs::dht {

struct ScanResult {
  std::vector<PackedRecordPtr> records;
  ByteVector next;  // the name to continue from; a page of an epoch may be empty although more follows
  std::vector<TransactionId> writers;
  std::size_t bytes = 0;  // of the records in a response

  // If the page is full, sets `next` instead and returns false. The first record always fits.
  bool add(const PackedRecord& record, ScanLimits limits);
};

class SnapshotEpochs {
 public:
  struct RetainedEpoch {
    SnapshotEpoch id = 0;
    Version position = 0;    // the log index: records of the epoch have at most this version
    bool forgotten = false;  // its records are being removed
    RecordMap changed;       // existed at the epoch, and were changed before the next one was kept
  };

  // --- commands ---
  // Records cannot be changed until the epoch is kept or given up. False if it was given up already.
  bool pause(SnapshotEpoch epoch);
  void resume(SnapshotEpoch epoch);
  // False if there is no pause for this epoch any more, so that records may have changed since it began.
  bool keep(SnapshotEpoch epoch, Version index);
  // A command for the epoch that arrives later has no effect.
  void forget(SnapshotEpoch epoch);

  // As many epochs are needed as a partition may keep.
  bool full() const;
  // The epoch for which changes are paused; 0 if there is none.
  SnapshotEpoch paused_for() const { return paused_for_; }
  // The record is about to be replaced or deleted.
  void before_change(const PackedRecord& record);

  // The records of an epoch, with `present` as the present ones; nothing if the epoch is not kept.
  std::optional<ScanResult> scan(SnapshotEpoch epoch, const RecordMap& present, const Id& partition_key,
                                 const ByteVector& from, const ByteVector& end, ScanLimits limits) const;
  // A record in the range that is not a present one, but existed at an epoch that is kept.
  const PackedRecord* find_used(const KeyView& from, const ByteVector& end) const;

  // Removes up to so many records that only forgotten epochs needed. Has no effect on any result, so replicas may do
  // it at different times. Returns whether there are more.
  bool clean_up(std::size_t records_max);
  bool has_forgotten() const;
  // As Partition::move_value().
  bool move_value(const KeyView& key, Version version, ByteView location);

  // False if the partition has never had an epoch.
  bool used() const { return latest_ != 0; }
  const std::vector<RetainedEpoch>& retained() const { return retained_; }
  std::size_t footprint() const;
  // Everything except the records.
  void encode(Encoder& out) const;
  // False if invalid.
  bool decode(Decoder& in);
  // Restores a record of the epoch retained()[number]. False if invalid.
  bool restore(std::size_t number, PackedRecordPtr record);

 private:
  const RetainedEpoch* find(SnapshotEpoch epoch) const;

  std::vector<RetainedEpoch> retained_;  // in the order of their ids and positions
  SnapshotEpoch latest_ = 0;             // of all that a command has named
  SnapshotEpoch paused_for_ = 0;
};

}  // namespace vnetfs::dht
