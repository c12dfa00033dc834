// Reclaims the space of dead records: copies the live records of the segments with the most dead data, and deletes
// these segments.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "base/token_bucket.h"
#include "wal/value_store/core.h"
#include "wal/value_store/reports.h"
#include "wal/value_store/scanner.h"

namespace vnetfs::wal::values {

// Crash safety: at any time each live record exists at its old position, at its new one, or at both.
class Reclaimer {
 public:
  explicit Reclaimer(StoreCore& core);

  // Is there a segment worth reclaiming?
  bool wanted() const;
  // Reclaims one group of segments completely. Returns an empty report if none is worth it.
  Task<Result<ReclaimReport>> step();
  void set_rate(double bytes_per_second);
  // Space is scarce, and segments that are still being written have much dead data. Only sealed ones can be reclaimed.
  bool should_seal() const;
  // Segments are worth reclaiming, but the copies of none would fit on the disk.
  bool lacks_space() const;

 private:
  // The share of dead bytes from which on a segment is reclaimed: the less space there is, the smaller.
  double dead_share_wanted() const;
  std::vector<std::shared_ptr<Segment>> choose() const;
  bool eligible(const Segment& segment) const;
  Task<Result<std::shared_ptr<File>>> prepare(std::shared_ptr<Segment> segment);
  Task<Status> evacuate(std::shared_ptr<Segment> segment, ReclaimReport& report);
  struct Move;
  using Moves = std::vector<std::unique_ptr<Move>>;
  Task<Result<bool>> still_needed(std::shared_ptr<Segment> segment, SegmentScanner& scanner, const ScanItem& item,
                                  KeyLock& lock, Moves& moves, ReclaimReport& report);
  Task<Status> flush(Moves& moves, ReclaimReport& report);
  Task<Status> rewrite_touches(std::shared_ptr<Segment> segment, ReclaimReport& report);
  void forget(Segment& segment, ReclaimReport& report);
  Task<Status> throttle(std::uint64_t bytes);

  StoreCore& core_;
  SegmentWriter writer_;  // separate from other writers, since copied records tend to live longer than new ones
  TokenBucket rate_;
};

}  // namespace vnetfs::wal::values
