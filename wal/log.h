// The write-ahead log. Many owners append to one log; all waiting batches share one write and one sync.
//
// Loop thread only. The caller must hold a lock on the directory. A failed write or sync ends the process (fail_stop),
// since data written after the last successful sync may be lost.
#pragma once

#include <memory>
#include <string>

#include "base/env.h"
#include "base/task_group.h"
#include "wal/committer.h"
#include "wal/options.h"
#include "wal/owners.h"
#include "wal/recovery.h"
#include "wal/report.h"
#include "wal/segments.h"

namespace vnetfs::wal {

struct Body;

struct StoredRecord {
  OwnerId owner = 0;
  std::uint16_t kind = 0;
  Lsn lsn;
  bool last_of_batch = false;
  ByteView payload;  // valid during the call
};

class ReplayHandler {
 public:
  virtual ~ReplayHandler() = default;
  // An error stops the replay and becomes its result.
  virtual Status record(const StoredRecord& record) = 0;
};

class Log {
 public:
  // Opens the log in the directory, or creates it. A damaged log opens, too: recovery() lists the owners that have lost
  // records, for which replay() is incomplete. Returns `bad_config`, and changes nothing, if the cipher is not
  // that of the log.
  static Task<Result<std::unique_ptr<Log>>> open(Env& env, std::string directory, Options options);
  // close() or stop() must have returned.
  ~Log();
  Log(const Log&) = delete;
  Log& operator=(const Log&) = delete;

  const RecoveryReport& recovery() const { return report_; }

  // Passes on all records that were not truncated, in log order, up to the end of the log at the time of the call.
  // Appends may continue meanwhile. Returns `damaged` if records are missing that recovery had found.
  Task<Status> replay(ReplayHandler& to) { return replay_filtered(std::nullopt, Lsn(), to); }
  // Records of one owner, beginning at `from`.
  Task<Status> replay_owner(OwnerId owner, Lsn from, ReplayHandler& to) { return replay_filtered(owner, from, to); }
  // Reads all groups from this position on from the disk. Returns `damaged` like replay().
  Task<Status> verify(Lsn from);

  // Writes the batch atomically and returns when it is durable. Waits while the log has no space. The records must stay
  // unchanged until then. Batches of one owner keep the order of these calls.
  //   no_space    the disk is full; truncation still works
  //   too_large   the batch or a record exceeds its limit
  //   cancelled   unknown outcome: the batch may still become durable
  // After any other error all batches queued behind this one have failed, too. Until the next successful append a
  // restart may still find the failed batch, as a whole.
  Task<Result<BatchPosition>> append(std::span<const Record> batch) {
    return committer_.append(Request{.batch = batch});
  }
  // The same without a coroutine, for callers with many batches in flight. The completion is notified once.
  Status submit(std::span<const Record> batch, Completion& completion) {
    return committer_.submit(Request{.batch = batch}, completion);
  }
  // Takes back a batch of submit() if it still waits for space. Then the completion is not notified.
  bool withdraw(Completion& completion) { return committer_.withdraw(completion); }
  // For a batch that its owner must write before it can truncate, such as a snapshot. It may use half of the space that
  // is reserved for truncation, and overtakes batches that wait for space, even those of the same owner.
  Status submit_from_reserve(std::span<const Record> batch, Completion& completion) {
    return committer_.submit(Request{.batch = batch, .from_reserve = true}, completion);
  }
  Task<Result<BatchPosition>> append_from_reserve(std::span<const Record> batch) {
    return committer_.append(Request{.batch = batch, .from_reserve = true});
  }
  // No further segment could be created, usually because the disk is full. The owners returned by retaining_owners()
  // should truncate.
  bool out_of_segments() const { return segments_.spare_failure().has_value() && !segments_.has_spare(); }
  // Batches are waiting for space: callers should slow down.
  bool congested() const { return committer_.congested(); }

  // Discards the owner's records before this position; durable on return.
  Task<Status> truncate(OwnerId owner, Lsn before);
  // Discards all records of the owner and forgets it; durable on return. The owner may append again later.
  Task<Status> drop_owner(OwnerId owner);

  // For a pause in the writes: appends the table of all owners, unless the log ends with one. A recovery then takes
  // damage to the last records for what it is, instead of a torn write, and knows whose records they were.
  void confirm() { committer_.confirm(); }

  // Position after the last durable group.
  Lsn end() const { return committer_.end().position; }
  // Owners that keep the oldest segments from being reused, oldest first. They should write a checkpoint and truncate.
  std::vector<RetainingOwner> retaining_owners(std::size_t count_max) const {
    return owners_.retaining_owners(count_max, segments_.current());
  }
  std::size_t live_segments() const { return segments_.live(); }
  std::size_t spare_segments() const { return segments_.spares(); }
  // Deletes spare segments beyond the minimum, to free disk space while few writes are expected.
  void release_spares() { segments_.release_spares(); }

  // Writes what is pending and a final empty group, which lets the next recovery tell damage to the last records from a
  // torn write. Returns an error if any of it failed.
  Task<Status> close();
  // Stops at once. Pending appends fail with `cancelled`.
  Task<void> stop();

 private:
  Log(Env& env, std::string directory, const Options& options);
  Task<Status> start(Recovered recovered);
  Task<Status> begin_log(std::vector<Recovered::Spare>& spares);
  Task<Status> wipe(Slot& slot);
  Status check_owners(std::size_t owners) const;
  Task<Status> rewrite_last_group(Recovered& recovered);
  struct SegmentReplay {
    SegmentId segment = 0;
    File* file = nullptr;
    std::uint64_t bytes = 0;
    std::optional<OwnerId> only;
    Lsn from, stop;
    std::uint64_t sequence = 0;  // of the last group; 0 if the next group may have any sequence
    std::uint64_t group_end = 0;
  };
  Task<Status> replay_filtered(std::optional<OwnerId> only, Lsn from, ReplayHandler& to);
  Task<Status> replay_segment(SegmentReplay& what, ReplayHandler& to);
  bool known_damage(SegmentId segment, std::uint64_t from, std::uint64_t end) const;
  Error damaged_since_start(const SegmentReplay& what, std::uint64_t offset) const;
  Status replay_pieces(const SegmentReplay& what, const Body& body, ReplayHandler& to) const;

  Env& env_;
  const Options options_;
  RecoveryReport report_;
  std::map<SegmentId, LostTail> lost_tails_;
  Segments segments_;
  Owners owners_;
  Committer committer_;
  TaskGroup writer_;
  TaskGroup helpers_;
};

}  // namespace vnetfs::wal
