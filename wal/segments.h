// The segment files of a log: those in use, and spare ones for the next segments.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/env.h"
#include "wal/newest_marker.h"
#include "wal/options.h"

namespace vnetfs::wal {

struct Slot {
  std::string name;
  std::unique_ptr<File> file;
  std::uint64_t bytes = 0;
};

// "000012.wal"
std::string slot_name(std::uint64_t number);
// Returns nothing for other names.
std::optional<std::uint64_t> slot_number(std::string_view name);
inline constexpr std::string_view kUnfinishedSuffix = ".new";

class Segments {
 public:
  Segments(Env& env, std::string directory, const Options& options);

  // Must be called in ascending order.
  void adopt_live(SegmentId id, Slot slot);
  // A file of the wrong size is deleted instead of reused.
  void adopt_spare(Slot slot);
  // File numbers from this one on are unused.
  void set_next_slot(std::uint64_t number) { next_slot_ = number; }

  const std::string& directory() const { return directory_; }
  SegmentId oldest() const { return live_.front().id; }
  SegmentId current() const { return live_.back().id; }
  std::size_t live() const { return live_.size(); }
  std::size_t spares() const { return spares_.size(); }
  // The file of a segment in use, or the spare that will hold segment current() + 1.
  Slot& slot(SegmentId id);

  bool has_spare() const { return !spares_.empty(); }
  // Updated for every new segment. May be null.
  void set_marker(std::unique_ptr<NewestSegmentMarker> marker) { marker_ = std::move(marker); }
  // Call when the first group of a segment is durable.
  Task<Status> update_marker(SegmentId segment);
  bool full() const { return live_.size() >= options_.live_segments_max; }
  // Makes the first spare the current segment.
  void open_next();

  // Count the owners that need a segment.
  void retain(SegmentId segment) { ++at(segment).owners; }
  void release(SegmentId segment);
  // Takes the oldest segments out of use if no owner needs them. They become spares when group `recorded_by`, which
  // records the new oldest segment, is durable. Returns whether there were any.
  bool retire(std::uint64_t recorded_by);
  void group_durable(std::uint64_t number, Lsn end);
  // While pinned, no segment is reused, so that old segments can be read.
  void pin() { ++pins_; }
  void unpin();

  // Creates and deletes spares as needed, until cancelled. `changed` is called when a spare has become available or
  // could not be created.
  Task<void> keep_spares(std::function<void()> changed);
  // Requests a spare, also after a failure.
  void request_spare();
  // Keeps only the minimum of spares until the next segment is opened.
  void release_spares();
  bool has_retired() const { return !retired_.empty(); }
  // The error of the last attempt to create a spare.
  const std::optional<Error>& spare_failure() const { return failure_; }
  // Creates a segment file filled with zeros. Syncing writes to allocated blocks is about twice as fast.
  Task<Result<Slot>> prepare();

 private:
  struct Live {
    SegmentId id = 0;
    Slot slot;
    std::size_t owners = 0;  // owners that need it
  };
  struct Retired {
    Slot slot;
    std::uint64_t recorded_by = 0;
  };
  Live& at(SegmentId id);
  std::size_t spares_kept() const { return releasing_spares_ ? options_.spares_min : spares_affordable_; }
  Task<void> update_spares_affordable();
  bool needs_spare() const { return spares_.size() + retired_.size() < options_.spares_min; }
  Task<Status> fill(std::string path, Slot& slot);
  // Commits wait behind the zeros of a new segment, so these are written in small steps between the commits.
  Task<Status> pause_filling(std::size_t filled);
  bool filling_is_ahead(std::size_t filled) const;
  // prepare(), unless too little space would remain.
  Task<Result<Slot>> prepare_spare();
  Task<void> remove_one();
  void reuse_retired();

  Env& env_;
  const std::string directory_;
  const Options options_;
  std::deque<Live> live_;  // ids without gaps; the last one is current
  std::deque<Retired> retired_;
  std::deque<Slot> spares_;
  std::deque<Slot> obsolete_;  // to be deleted
  std::uint64_t next_slot_ = 0;
  std::uint64_t durable_ = 0;
  std::uint64_t written_ = 0;             // bytes of the current segment
  std::optional<std::size_t> paused_at_;  // bytes of the segment that is being created
  std::size_t pins_ = 0;
  std::size_t spares_affordable_ = options_.spares_max;
  bool spare_requested_ = true;
  bool releasing_spares_ = false;
  std::optional<Error> failure_;
  std::function<void()> changed_;
  std::unique_ptr<NewestSegmentMarker> marker_;
  WaitPoint demand_;
};

}  // namespace vnetfs::wal
