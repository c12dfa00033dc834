// Opens a value store: rebuilds its catalog from its files.
#pragma once

#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "wal/value_store/checkpoint.h"
#include "wal/value_store/core.h"
#include "wal/value_store/reports.h"
#include "wal/value_store/scanner.h"

namespace vnetfs::wal::values {

// Position of a record: segment number and offset.
struct RecordPosition {
  std::uint32_t segment = 0;
  std::uint64_t offset = 0;
  bool operator==(const RecordPosition&) const = default;
};
// What the segment tails contain about one value.
struct TailState {
  struct Value {
    std::uint64_t number = 0;
    Location location;
    RecordPosition old;  // the record that it replaced
  };
  struct TouchSeen {
    std::uint64_t number = 0;
    RecordPosition value;
    std::uint32_t ordinal = 0;
  };
  std::uint64_t erased_to = 0;
  RecordPosition erased;  // the record that the highest tombstone refers to
  std::vector<Value> values;
  std::vector<Value> doubtful;  // with wrong checksums: torn, or synced and then damaged
  std::vector<TouchSeen> touches;

  // The newest touch of the value at this position.
  const TouchSeen* touch_of(const RecordPosition& position) const {
    const TouchSeen* newest = nullptr;
    for (const TouchSeen& touch : touches)
      if (touch.value == position && (!newest || touch.number > newest->number)) newest = &touch;
    return newest;
  }
};

// Returns nothing if the header is damaged.
Task<Result<std::optional<SegmentHeader>>> read_segment_header(File& file, std::uint64_t size);

// Fills the catalog, raises the epoch, and makes everything it found durable. The directory must be locked.
Task<Result<OpenReport>> recover(StoreCore& core);

class Recovery final : private CheckpointVisitor {
 public:
  explicit Recovery(StoreCore& core) : core_(core) {}

  Task<Result<OpenReport>> run();

 private:
  Task<Status> read_directory();
  Task<Status> read_store_file();
  Task<Status> find_store_id();
  Task<Status> load_index();
  void open_segments();
  void relocate_missing_touches();
  // Returns the number of records behind the end that the index checkpoint records.
  Task<Result<std::uint64_t>> measure_tail(std::shared_ptr<Segment> segment);
  Task<Result<std::uint64_t>> find_durable_end(std::shared_ptr<Segment> segment, std::shared_ptr<File> file);
  Task<Status> read_tails(std::uint64_t records);
  Task<Status> read_tail(std::shared_ptr<Segment> segment);
  void take_gap(Segment& segment, const ScanItem& item);
  Task<Status> take_record(Segment& segment, SegmentScanner& scanner, const ScanItem& item);
  Task<Status> take_value(Segment& segment, SegmentScanner& scanner, const ScanItem& item);
  bool in_pass(const Id& id) const;
  void report_lost_entries();
  void reserve_for_tail();
  Task<Status> merge_pass();
  bool merge_new(const Id& id, const TailState& state);
  Task<Status> merge(Id id, TailState state);
  void keep_doubtful(const Id& id, const TailState& state);
  void list_doubtful();
  // Returns nothing if the header is unreadable.
  Task<Result<std::optional<std::uint64_t>>> number_at(Id id, Location location);
  Task<Status> raise_epoch();
  Task<Status> make_durable();
  Task<Status> rewrite_tail(std::shared_ptr<Segment> segment, std::shared_ptr<File> file);
  Task<Status> rewrite_header(Segment& segment, File& file);
  Task<Status> drop_empty_segments();
  void note(std::vector<Damage>& list, std::uint32_t segment, std::uint64_t offset, std::uint64_t length,
            std::optional<Id> id, std::string what);
  void forget_index();
  Status apply_deferred_items();

  Status head(const CheckpointHead& head) override;
  Status segment(const CheckpointSegment& described) override;
  Status entries(std::span<const ValueIndex::Entry> entries) override;
  Status touch(const CheckpointTouch& touch) override;

  StoreCore& core_;
  OpenReport report_;
  std::vector<std::uint32_t> segment_numbers_, index_numbers_;
  std::unordered_map<std::uint32_t, std::uint64_t> sizes_;  // sizes of segment files, by number
  std::vector<std::string> leftovers_;                      // unfinished files
  bool store_file_found_ = false;
  int epoch_slot_ = 0;
  std::uint64_t epoch_seen_ = 0;
  bool epoch_doubtful_ = false;                                     // the damaged slot may have held a higher one
  std::unordered_map<std::uint32_t, CheckpointSegment> described_;  // by number
  std::unordered_map<std::uint32_t, std::uint32_t> number_of_;      // segment numbers, by ordinal in the checkpoint
  std::vector<ValueIndex::Entry> deferred_entries_;
  std::vector<CheckpointTouch> deferred_touches_;
  bool index_read_ = false;
  // For the current pass; bounded by options.open_records_max.
  std::unordered_map<Id, TailState> tail_;
  std::uint32_t pass_ = 0, passes_ = 1;
  // Entries of the index checkpoint whose records are not in the catalog: they lie in a tail, or their file is missing.
  // If the tails do not contain the value either, it is lost.
  struct UnresolvedEntry {
    Id id;
    RecordPosition position;
    std::uint64_t length = 0;
    bool file_gone = false;
  };
  std::vector<UnresolvedEntry> unresolved_;
  struct TailRange {
    std::uint64_t begin = 0, durable = 0;
    std::uint64_t undurable_from = 0;  // first record that may not be synced; 0: none
  };
  std::unordered_map<std::uint32_t, TailRange> tails_;  // by number
};

}  // namespace vnetfs::wal::values
