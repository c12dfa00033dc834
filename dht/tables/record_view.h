// The records of a replica at one instant, and readers for them. table_cursor.h describes ready() and fetch().
#pragma once

#include <limits>
#include <memory>
#include <optional>
#include <vector>

#include "dht/tables/gaps.h"
#include "dht/tables/record_map.h"
#include "dht/tables/table_cursor.h"

namespace vnetfs::dht {

// Copies are cheap, and keep their records and files whatever happens to the original.
struct RecordView {
  // From the newest to the oldest, and all newer than the tables. They contain tombstones.
  std::vector<RecordMap> buffers;
  TableList tables = std::make_shared<const std::vector<TablePtr>>();
  // Deletions with later versions have tombstones. Earlier ones have them only if an older version would show.
  Version complete_after = 0;
};

// Log indices at which records are read, in ascending order. A version is visible from its own index until the next
// version of its key.
using Positions = std::vector<Version>;
inline constexpr Version kPresent = std::numeric_limits<Version>::max() - 1;

// Finds the present record with a key.
class RecordLookup {
 public:
  RecordLookup(const RecordView& view, const KeyView& key, Caching caching = Caching::keep);
  RecordLookup(const RecordLookup&) = delete;

  bool ready();
  Task<Status> fetch() { return cursor_->fetch(); }
  // The following require ready(). Null if there is no such record.
  PackedRecordPtr record() const { return found_ && !found_->deleted() ? found_ : PackedRecordPtr(); }
  // A tombstone counts, too.
  bool has_any_version() const { return static_cast<bool>(found_); }
  const TableList& tables() const { return tables_; }

 private:
  PackedRecordPtr found_;
  TableList tables_;  // null if the buffers have answered
  std::size_t next_table_ = 0;
  const Caching caching_;
  SortKeyRange range_;
  SortKey end_;
  std::optional<TableCursor> cursor_;
};

// The look-ups that the calling thread has begun so far. Tests count them.
std::uint64_t record_lookups();

// Replaces a location by the value. The record must be from these tables.
Task<Result<PackedRecordPtr>> with_value(TableList tables, PackedRecordPtr record);
// The present record with its value; null if there is none.
Task<Result<PackedRecordPtr>> read_record(RecordView view, Key key);

// Which records a cursor reads.
struct RecordRange {
  // The names in [from, end) of a partition key; an empty end: no upper bound.
  static RecordRange of(const Id& partition_key, ByteView from, ByteView end);
  // All records from a key on, up to another one if given.
  static RecordRange between(const KeyView& from, const std::optional<Key>& end = std::nullopt);

  ByteVector from, end;            // sort keys
  bool one_partition_key = false;  // only that of `from`, in each section
};

struct CursorOptions {
  Positions positions{kPresent};
  // False: for each key only the newest version that is visible at a position and is no tombstone. True: all versions
  // that are visible at one, and its latest purge.
  bool history = false;
  Version after = 0;  // earlier versions are left out
  Caching caching = Caching::keep;
  std::shared_ptr<Gaps> gaps;       // only for the present records of one partition key; may be null
  Version purges_until = kPresent;  // later purges hide nothing
};

// Merges buffers and tables, in the order of a data block.
class RecordCursor {
 public:
  RecordCursor(RecordView view, RecordRange range, CursorOptions options);
  ~RecordCursor();
  RecordCursor(const RecordCursor&) = delete;

  // Begins again, with a range as in RecordRange::of() whose `end` is not empty. This needs no new memory.
  void seek(const Id& partition_key, ByteView from, ByteView end);
  // Makes the next seek() read these records.
  void replace_view(const RecordView& view, const std::shared_ptr<Gaps>& gaps);

  // Also false from time to time, so that fetch() lets other tasks run.
  bool ready();
  Task<Status> fetch(Env& env);
  // The following require ready().
  bool done() const { return active_.empty(); }
  RecordVersion get() const;
  PackedRecordPtr record() const;
  // No later version exists.
  bool is_newest() const { return successor_ > kPresent; }
  // The next later version; above kPresent if there is none.
  Version successor() const { return successor_; }
  void next();

  const TableList& tables() const { return view_.tables; }
  // The versions that it has passed without returning them.
  std::size_t skipped() const { return skipped_; }

 private:
  class Source;
  bool find_record();
  bool open_next_section();
  Source& add_source();
  void close_sources();
  bool has_gaps() const { return options_.gaps && options_.gaps->changes() == gaps_changes_; }
  void note_gap();
  void insert(Source& source);
  // Whether the first version of all sources is to be returned.
  bool examine();
  void advance();

  RecordView view_;
  RecordRange whole_;
  CursorOptions options_;
  std::uint64_t gaps_changes_;
  Section next_section_;
  ByteVector from_, behind_gap_, end_;
  // While nothing was returned from the section: where it begins, and skipped_ at that time.
  ByteView empty_from_;
  std::size_t skipped_before_ = 0;
  SortKeyRange range_;  // that the sources read
  std::vector<std::unique_ptr<Source>> sources_;
  std::size_t open_sources_ = 0;  // the others are kept for later sections
  std::vector<Source*> active_;   // ready and not done; the one with the first version is last
  std::vector<Source*> waiting_;  // not known to be ready
  Version version_ = 0;           // examined last, with key_
  Version successor_ = 0;         // the version of that key before it
  bool key_returned_ = false, key_purged_ = false, at_record_ = false;
  std::size_t steps_ = 0, skipped_ = 0;
  SortKey key_;
};

}  // namespace vnetfs::dht
