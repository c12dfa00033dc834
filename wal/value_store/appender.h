// Writes records: a queue, and several writers that each append to a segment of their own.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "base/env.h"
#include "base/event.h"
#include "base/pending_result.h"
#include "base/task_group.h"
#include "wal/value_store/catalog.h"

namespace vnetfs::wal::values {

struct StoreCore;

// A record to be written. Owned by the coroutine that waits for it.
struct PendingRecord {
  explicit PendingRecord(Loop& loop) : outcome(loop) {}
  RecordHeader header;
  std::vector<std::uint64_t> checksums;
  ByteView value;
  PendingResult<> outcome;
};

// Appends batches to its segment, one at a time, and opens a new segment when it is full.
class SegmentWriter {
 public:
  explicit SegmentWriter(StoreCore& core, bool preallocates = false) : core_(core), preallocates_(preallocates) {}
  // Writes all records or none, and updates the catalog. After an error the segment is truncated to its previous
  // length, so that no failed record appears after a restart.
  Task<Status> write(std::span<PendingRecord* const> batch);
  // Makes the segment immutable, after the current write.
  void seal();
  // Returns the space that was set aside for a segment and not used. No write may be in progress.
  Task<void> end_preallocation();
  // When that is due, unless more large values come.
  std::optional<Instant> preallocation_expires() const { return preallocation_expires_; }

 private:
  Task<void> preallocate(const Segment& segment, std::uint64_t batch_bytes);
  Task<Status> open_segment();
  Task<Status> write_to(std::shared_ptr<Segment> segment, std::span<PendingRecord* const> batch);
  Task<Status> undo_write(std::shared_ptr<Segment> segment, bool file_is_new);

  StoreCore& core_;
  const bool preallocates_;
  std::shared_ptr<Segment> segment_;
  // The latest segment, if it was preallocated. Holding it would keep all its space when it is deleted.
  std::weak_ptr<File> preallocated_;
  std::uint64_t preallocated_end_ = 0;
  std::optional<Instant> preallocation_expires_;
  bool writing_ = false, seal_wanted_ = false;
};

class Appender {
 public:
  explicit Appender(StoreCore& core);
  // Returns when the record has been written, even if the caller is cancelled.
  Task<Status> append(PendingRecord& record);
  // Waits for the current writes and fails the rest with `closed`.
  Task<void> stop();
  void seal_all();

 private:
  static constexpr std::size_t kBatchBytes = kMiB;
  static constexpr std::size_t kBatchRecords = 384;
  // A writer that writes less than this will soon take the next batch itself.
  static constexpr std::size_t kQuickBytes = 256 * kKiB;

  Task<void> run(SegmentWriter& writer);
  std::vector<PendingRecord*> take();

  Env& env_;
  std::deque<PendingRecord*> queue_;
  std::size_t queued_bytes_ = 0;
  std::size_t idle_ = 0;   // waiting writers
  std::size_t quick_ = 0;  // writers with a small batch
  bool stopping_ = false;
  std::vector<std::unique_ptr<SegmentWriter>> writers_;
  Event work_;
  TaskGroup group_;
};

}  // namespace vnetfs::wal::values
