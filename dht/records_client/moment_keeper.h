// Keeps moments of the whole cluster: all records stay readable as they were at one time. docs/moments.md describes the
// protocol and what happens when a node fails in the middle of it.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "base/env.h"
#include "base/task_group.h"
#include "dht/partition/limits.h"
#include "dht/records.h"
#include "dht/records_client/operations.h"

namespace vnetfs::dht {

// Moments that a cluster keeps.
inline constexpr std::size_t kMomentsMax = 512;
static_assert(kMomentsMax < kMomentsInPartitionMax);
// Changes of records are paused for at most this time, even if the node that keeps the moment fails.
inline constexpr Duration kPauseMax = milliseconds(500);

// After each attempt to keep a moment, all changes can be made for at least this time, so that pauses take up at most a
// fifth of the time, whatever clients request.
inline constexpr Duration kMomentsApart = 4 * kPauseMax;

// A moment is kept as long as it has a hold. Any number of snapshots can share one moment, each with a hold of its own.
struct MomentHold {
  MomentId moment = 0;
  Key owner;               // the record that needs the moment; it is written and erased together with the hold
  std::int64_t taken = 0;  // when the moment was kept, in nanoseconds since 1970
  VORTEX_FIELDS(moment, owner, taken)
};

class MomentKeeper {
 public:
  // All references must outlive this object.
  MomentKeeper(Env& env, PartitionClient& client, Records& records, Operations& operations)
      : env_(env), client_(client), records_(records), operations_(operations) {}

  // Keeps one moment during this call. The caller must either commit a batch that confirm() has extended, within
  // `kConfirmedWithin`, or call give_up(). After an error nothing is kept. `precondition_failed` if the conditions do
  // not hold before changes are paused.
  static constexpr Duration kConfirmedWithin = seconds(20);
  Task<Result<MomentId>> keep(std::vector<Condition> conditions, Duration timeout);
  // Returns false if a batch has confirmed the moment, which resolves an unknown outcome. After an error that is still
  // not known; what is not needed is forgotten later.
  Task<Result<bool>> give_up(MomentId moment);
  // Adds the first hold of a moment to the batch, which is refused if it comes too late.
  static void confirm(Batch& batch, const MomentHold& hold);
  // Adds another hold of the same moment. The batch is refused if `existing` has been released.
  static void share(Batch& batch, const MomentHold& existing, Key owner);
  static void release(Batch& batch, MomentId moment, const Key& owner);
  // To be called when a batch has released a hold: if it was the last one, removes what was kept for the moment.
  // Partitions that cannot be reached do that later.
  Task<void> forget_if_released(MomentId moment, Duration timeout);
  // At most `count` holds, those of later moments first.
  Task<Result<std::vector<MomentHold>>> holds(std::size_t count, Duration timeout);
  // No moment after this one has a hold.
  static Condition is_latest(MomentId moment);
  // Exists from the beginning of each attempt until `kMomentsApart` after its end. If its keeper fails, needed()
  // removes it, provided that it is called again and again.
  static Key pending_key();
  // All moments that are confirmed, or are being kept now. Gives up one whose keeper has failed.
  Task<Result<std::set<MomentId>>> needed(Duration timeout);

 private:
  using Step = Task<Status> (MomentKeeper::*)(PartitionNumber partition, MomentId moment, Instant deadline);
  struct Round {
    PartitionNumber next = 0;
    Status status;
  };
  // Takes the step in all partitions at the same time. Ends with the first error.
  Task<Status> in_all_partitions(Step step, MomentId moment, Instant deadline);
  Task<void> work(Round& round, TaskGroup& group, Step step, MomentId moment, Instant deadline);
  Task<Status> reach(PartitionNumber partition, MomentId moment, Instant deadline);
  Task<Status> pause(PartitionNumber partition, MomentId moment, Instant deadline);
  Task<Status> keep_in(PartitionNumber partition, MomentId moment, Instant deadline);
  Task<Status> forget_in(PartitionNumber partition, MomentId moment, Instant deadline);
  // Only one moment is being kept at a time. Its id is the version of the record `pending`, which says so. When that
  // ends, the record becomes empty, and stays for `kMomentsApart`.
  Task<Result<MomentId>> begin(const std::vector<Condition>& conditions, Instant deadline);
  Task<Result<bool>> end(MomentId moment, Duration timeout);
  Task<void> forget(MomentId moment, Duration timeout);
  // The moment that is being kept, or 0. Removes the record `pending` when its time is over.
  Task<Result<MomentId>> read_pending(Duration timeout);
  Task<Status> remove_pending(Duration timeout);

  Env& env_;
  PartitionClient& client_;
  Records& records_;
  Operations& operations_;
  // The version of the record `pending`, 0 if there is none, and since when this node has known it.
  MomentId pending_ = 0;
  Instant pending_since_;
};

}  // namespace vnetfs::dht
