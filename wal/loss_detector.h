// Detects lost records while recovery reads the log. Each owner's records are numbered without gaps, so a later record
// proves that none is missing before it.
#pragma once

#include <map>
#include <vector>

#include "wal/format.h"
#include "wal/owners.h"
#include "wal/report.h"

namespace vnetfs::wal {

class LossDetector {
 public:
  struct State {
    std::uint64_t sequence = 0;
    Lsn truncated;
    Lsn confirmed;  // no record is missing up to here, or the loss has been reported
    std::vector<Owner::Span> spans;
  };

  // Must be called in log order.
  void record(const RecordHeader& header, Lsn lsn, ByteView payload);
  // The record's header is intact, its payload is not.
  void damaged(const RecordHeader& header, Lsn lsn, Lsn end);
  // Nothing can be recognised in [from, to).
  void unknown(Lsn from, Lsn to) { unknown_.push_back(Range{from, to}); }

  // Call once, at the end; adds the losses to the report. The sequence of an owner that may have lost records is
  // raised, so that the gap is still visible to later recoveries.
  void finish(RecoveryReport& report);
  // Without dropped owners.
  const std::map<OwnerId, State>& owners() const { return owners_; }

 private:
  void advance(const RecordHeader& header, Lsn lsn, Lsn confirmed);
  void table(ByteView payload, Lsn lsn);
  void missing(OwnerId owner, bool certain, Lsn after, Lsn before, std::uint64_t count);
  // The end of the last unrecognisable range between the two positions.
  Lsn damage_end(Lsn after, Lsn before) const;

  std::map<OwnerId, State> owners_;
  struct Range {
    Lsn from, to;
  };
  std::vector<Range> unknown_;
  std::vector<OwnerLoss> losses_;
  Lsn last_table_;
  // An owner table was read before any damage: an owner that is not in it is newer and starts at sequence 1.
  bool all_known_ = false;
};

}  // namespace vnetfs::wal
