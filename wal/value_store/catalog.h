// The in-memory state of a value store: the index, the segments, and how much live data each segment has. No I/O.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

#include "wal/value_store/index.h"
#include "wal/value_store/segment.h"

namespace vnetfs::wal::values {

// The newest copy number of a value that was put again after its record was written.
struct Touch {
  std::uint64_t number = 0;
  std::uint32_t ordinal = 0;  // of the segment that holds the touch record
};

class Catalog {
 public:
  explicit Catalog(std::uint64_t seed, bool encrypted = false) : seed_(seed), encrypted_(encrypted), index_(seed) {
    segments_.emplace_back();
  }
  void clear() { *this = Catalog(seed_, encrypted_); }

  // --- segments ---
  std::shared_ptr<Segment> add_segment(std::uint32_t number);
  // The file must be deleted already and hold no live data. Tombstones that were kept for it are no longer needed.
  void remove_segment(std::uint32_t number);
  const std::shared_ptr<Segment>& at(std::uint32_t ordinal) const { return segments_[ordinal]; }
  std::shared_ptr<Segment> find_segment(std::uint32_t number) const;
  bool exists(std::uint32_t number) const { return by_number_.count(number) != 0; }
  // Sorted by number.
  std::vector<std::shared_ptr<Segment>> segments() const;
  // While held, ordinals of removed segments are not reused. Required while an index checkpoint is written, since its
  // entries refer to segments by ordinal.
  void hold_ordinals(bool held);
  std::size_t segment_count() const { return by_number_.size(); }

  // --- values ---
  Location find(const Id& id) const { return index_.find(id); }
  // Size of the record for space accounting. Always computed from the hint, so that additions and subtractions match.
  std::uint64_t record_bytes(Location location) const { return value_record_bytes(location.length_hint(), encrypted_); }
  // 0 if it was never touched.
  std::uint64_t touch_number(const Id& id) const;
  const std::unordered_map<Id, Touch>& touches() const { return touches_; }
  const ValueIndex& index() const { return index_; }
  ValueIndex& index() { return index_; }

  // Updates the state for a record that was just written.
  void apply(const RecordHeader& header, Segment& segment, std::uint64_t offset);
  void set_location(const Id& id, Location location);
  void forget(const Id& id);
  void drop_touch(const Id& id);
  void set_touch(const Id& id, std::uint64_t number, Segment& segment);
  void keep_tombstones(Segment& segment, std::uint32_t first_holder, std::uint32_t second_holder,
                       std::uint32_t records = 1);
  // Must a tombstone in `segment` be kept when that segment is reclaimed?
  bool needs_tombstone(const Segment& segment, std::uint32_t first_holder, std::uint32_t second_holder) const;

  std::uint64_t live_bytes() const { return live_bytes_; }
  // Approximate size of an index checkpoint.
  std::uint64_t checkpoint_bytes() const;
  // Must be called when a segment has grown.
  void grow(Segment& segment, std::uint64_t end);
  // Total size of all segments.
  std::uint64_t stored_bytes() const { return stored_bytes_; }

 private:
  Segment& of(Location location) { return *segments_[location.ordinal()]; }

  std::uint64_t seed_;
  bool encrypted_;
  ValueIndex index_;
  std::unordered_map<Id, Touch> touches_;
  std::vector<std::shared_ptr<Segment>> segments_;  // by ordinal; [0] stays empty
  std::vector<std::uint32_t> free_ordinals_, held_ordinals_;
  bool hold_ordinals_ = false;
  std::map<std::uint32_t, std::uint32_t> by_number_;
  std::uint64_t live_bytes_ = 0, stored_bytes_ = 0;
};

}  // namespace vnetfs::wal::values
