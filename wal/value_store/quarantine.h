// Copies that have failed verification. The store cannot know whether such a copy is the last one, or whether the fault
// will pass. So it stays in the index and in its segment until it is intact again, is replaced, or is erased by the
// user of the store. The quarantine is not persistent: after a restart, the next read or scrub finds the fault again.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "base/env.h"
#include "base/event.h"
#include "wal/value_store/location.h"
#include "wal/value_store/segment.h"

namespace vnetfs::wal::values {

struct StoreCore;

struct QuarantinedCopy {
  std::shared_ptr<Segment> segment;
  Location location;
  // With the current copy number. If the stored header is unreadable, number and length are upper bounds, and the form
  // is 0.
  RecordHeader header;
  // Its checksums are valid, but its bytes do not match its id. Reading it again would change nothing.
  bool wrong_content = false;

  // It was found incomplete after a crash, and may never have been acknowledged.
  bool may_be_torn() const { return !segment->pinned && segment->has_gap_at(location.offset()); }
};

// Unless noted otherwise, the caller must hold the lock of the id, and the id must be in the index.
class Quarantine {
 public:
  explicit Quarantine(StoreCore& core);

  // These three need no lock. The copy is valid until it leaves the quarantine.
  const QuarantinedCopy* find(const Id& id) const;
  std::size_t size() const { return copies_.size(); }
  // Counts the copies, except those that may be torn.
  std::uint64_t damaged() const;

  // Reads the copy, and quarantines or releases it accordingly. Returns whether it is quarantined now.
  Task<bool> verify(Id id);
  // The same, but takes the lock. Does nothing if the value was moved or erased meanwhile.
  Task<void> recheck(Id id, Location location);
  // Rechecks the values that begin in a region without readable records. Reports the region if there are none.
  Task<void> recheck_region(std::shared_ptr<Segment> segment, Gap region);
  Task<void> add_wrong_content(Id id);
  // The copy has proven intact. Does nothing if it is not quarantined.
  void release(const Id& id);
  // The copy was replaced or erased.
  void forget(const Id& id);

  // Reads quarantined copies and damaged gaps again, at growing intervals, until it is cancelled.
  Task<void> keep_retrying();

 private:
  Task<void> add(Id id, std::string reason);
  bool has_work() const;
  Task<Status> retry();

  StoreCore& core_;
  std::map<Id, QuarantinedCopy> copies_;  // at most one for each entry of the index
  const Instant opened_;
  Instant last_added_;
  Event added_;
};

}  // namespace vnetfs::wal::values
