// The epochs of a partition whose records stay readable. Merges keep the versions that are visible at their positions.
// Part of the replicated state.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "dht/partition/command.h"
#include "dht/tables/record_tree.h"

namespace vnetfs::dht {

// A version of a record, which is visible at the positions from its own index up to `end`, excluding that.
struct VisibleVersion {
  PackedRecordPtr record;
  Version end = 0;
};

class SnapshotEpochs {
 public:
  struct RetainedEpoch {
    SnapshotEpoch id = 0;
    Version position = 0;  // the log index: records of the epoch have at most this version
    RecordTotals totals;
    VORTEX_FIELDS(id, position, totals)
  };

  // --- commands ---
  // Records cannot be changed until the epoch is kept or given up. False if it was given up already.
  bool pause(SnapshotEpoch epoch);
  void resume(SnapshotEpoch epoch);
  // False if there is no pause for this epoch any more, so that records may have changed since it began.
  bool keep(SnapshotEpoch epoch, Version index, RecordTotals totals);
  // A command for the epoch that arrives later has no effect.
  void forget(SnapshotEpoch epoch);
  // Removes the version from the totals of the epochs that had it.
  void note_purged(const VisibleVersion& version);

  // Those of the first positions().
  void set_totals(std::span<const RecordTotals> totals);

  // As many epochs are needed as a partition may keep.
  bool full() const;
  // The epoch for which changes are paused; 0 if there is none.
  SnapshotEpoch paused_for() const { return paused_for_; }
  // No pause begins for this epoch or an earlier one.
  SnapshotEpoch latest() const { return latest_; }
  const std::vector<RetainedEpoch>& retained() const { return retained_; }
  // Nothing if the epoch is not kept.
  std::optional<Version> position_of(SnapshotEpoch epoch) const;
  // Those of all epochs with greater ids, and the present.
  Positions positions(SnapshotEpoch after = 0) const;

  void encode(Encoder& out) const { out(latest_, paused_for_, retained_); }
  // False if invalid.
  bool decode(Decoder& in);

 private:
  std::vector<RetainedEpoch> retained_;  // in the order of their ids and positions
  SnapshotEpoch latest_ = 0;             // of all that a command has named
  SnapshotEpoch paused_for_ = 0;
};

}  // namespace vnetfs::dht
