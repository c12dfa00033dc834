// Tracks, for each owner, which segments hold records that it still needs.
#pragma once

#include <unordered_map>
#include <vector>

#include "wal/format.h"
#include "wal/options.h"
#include "wal/segments.h"

namespace vnetfs::wal {

struct Owner {
  OwnerId id = 0;
  std::uint64_t sequence = 0;  // of its last record, including pending ones
  Lsn truncated;               // durable truncation point
  struct Span {
    SegmentId segment = 0;
    Lsn last;
  };
  // Segments with durable records that it needs, oldest first.
  std::vector<Span> spans;
  // Index of its entry in the effects of the group being filled, and the number of its effects in all groups.
  std::uint64_t effect_group = 0;
  std::size_t effect_at = 0;
  std::size_t effects = 0;
};

class Owners {
 public:
  explicit Owners(Segments& segments) : segments_(segments) {}

  Owner* find(OwnerId id);
  const Owner* find(OwnerId id) const { return const_cast<Owners*>(this)->find(id); }
  // A new owner starts truncated at `end`, the current end of the log. References stay valid until the owner is
  // removed.
  Owner& find_or_add(OwnerId id, Lsn end);
  std::size_t size() const { return owners_.size(); }

  // Durable records up to `last`, all in one segment.
  void wrote(Owner& owner, Lsn last);
  void truncate(Owner& owner, Lsn before);
  // Removes the owner if it has no records and nothing pending.
  void forget_if_unused(Owner& owner);

  // Sorted by owner id.
  std::vector<OwnerState> table() const;
  // Owners that need the oldest segments, oldest first.
  std::vector<RetainingOwner> retaining_owners(std::size_t count_max, SegmentId current) const;

 private:
  Segments& segments_;
  std::unordered_map<OwnerId, Owner> owners_;
};

}  // namespace vnetfs::wal
