// The records of a replica as a log-structured merge tree: changes go to a buffer, buffers become tables, and tables
// are merged. No result depends on when that happens.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "dht/tables/recent_records.h"
#include "dht/tables/record_view.h"

namespace vnetfs::dht {

// The present records. Equal on all replicas.
struct RecordTotals {
  std::uint64_t records = 0;
  std::uint64_t bytes = 0;   // of their sort keys and values
  std::uint64_t digest = 0;  // of their sort keys and versions; it proves that a repair has found exactly these
  VORTEX_FIELDS(records, bytes, digest)

  void add(const RecordVersion& record);
  void remove(const RecordVersion& record);
  bool operator==(const RecordTotals&) const = default;
};

class RecordTree {
 public:
  RecordTree() { view_.buffers.emplace_back(); }
  RecordTree(const RecordTree& other)
      : view_(other.view_), preserved_(other.preserved_), totals_(other.totals_), purges_(other.purges_) {}
  RecordTree(RecordTree&&) = default;
  RecordTree& operator=(const RecordTree& other) { return *this = RecordTree(other); }
  RecordTree& operator=(RecordTree&&) = default;

  // Adds a record or a tombstone. `replaced` is the present record with its key, or null.
  void put(PackedRecordPtr record, const PackedRecord* replaced);
  // The present records stay readable at the current position, as long as merges are told so.
  void preserve();
  // Removes a key that has no present record from all earlier positions. `bytes`: of the versions that they have.
  void purge(ByteView sort_key, Version version, std::uint64_t bytes);

  const RecordView& view() const { return view_; }
  // The present record, which is null if there is none. Nothing if that would need the disk. Its value may be in a file
  // of the tables of view().
  std::optional<PackedRecordPtr> find_cached(const KeyView& key) const;
  // The present records with this partition key and a name in [from, end).
  std::unique_ptr<RecordCursor> scan(const Id& partition_key, ByteView from, ByteView end) const;
  // The same with a cursor that is used again. It may be null, or be from scan() of any tree. `end` is not empty.
  void scan(std::unique_ptr<RecordCursor>& cursor, const Id& partition_key, ByteView from, ByteView end) const;
  // For a tree without tables.
  const PackedRecord* find(const KeyView& key) const;
  void visit(const KeyView& from, const std::function<bool(const PackedRecord&)>& f) const;

  const RecordTotals& totals() const { return totals_; }
  std::uint64_t size() const { return totals_.records; }
  std::size_t buffer_bytes() const;
  // The sum since restore().
  std::uint64_t purged_bytes() const { return purges_.bytes; }

  // --- for checkpoints, merges and snapshots ---
  // Later changes go to a new buffer. Returns the number of those before it.
  std::size_t seal();
  // The sealed buffers were not written: joins them as far as preserve() allows.
  void unseal();
  // Replaces the oldest buffers and some adjacent tables by their merge, which may be null. With buffers, the tables
  // must be the newest ones. `dropped`: the latest version of a tombstone that the merge has left out.
  void replace(std::size_t buffers, std::span<const TablePtr> tables, TablePtr merged, Version dropped);
  void set_totals(RecordTotals totals) { totals_ = totals; }
  // Replaces everything.
  void restore(RecordTotals totals, std::vector<TablePtr> tables, Version complete_after);

 private:
  bool would_overwrite_purge(ByteView sort_key) const;

  RecordView view_;
  std::vector<bool> preserved_{false};  // for each buffer: the next one must not overwrite its records
  RecordTotals totals_;
  struct Purges {
    std::uint64_t bytes = 0;
    bool unpreserved = false;  // there was one since preserve()
  } purges_;
  std::shared_ptr<Gaps> gaps_ = std::make_shared<Gaps>();  // shared with cursors
  mutable RecentRecords recent_;  // cleared when the tables change, since values move to other files
};

}  // namespace vnetfs::dht
