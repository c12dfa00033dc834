// Keeps epochs of the whole cluster: all records stay readable as they were at one time. docs/design/snapshots.md
// describes the protocol and what happens when a node fails in the middle of it.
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

// Epochs that a cluster keeps.
inline constexpr std::size_t kEpochsMax = 512;
static_assert(kEpochsMax < kEpochsInPartitionMax);
// Changes of records are paused for at most this time, even if the node that keeps the epoch fails.
inline constexpr Duration kPauseMax = milliseconds(500);

// After each attempt to keep an epoch, all changes can be made for at least this time, so that pauses take up at most a
// fifth of the time, whatever clients request.
inline constexpr Duration kEpochsApart = 4 * kPauseMax;

// An epoch is kept as long as it has a hold. Any number of snapshots can share one epoch, each with a hold of its own.
struct EpochHold {
  SnapshotEpoch epoch = 0;
  Key owner;               // the record that needs the epoch; it is written and erased together with the hold
  std::int64_t taken = 0;  // when the epoch was kept, in nanoseconds since 1970
  VORTEX_FIELDS(epoch, owner, taken)
};

// The epochs up to `until` are sealed: they get no holds for further owners.
struct EpochSeal {
  SnapshotEpoch until = 0;
  Condition unchanged;
};

class EpochCoordinator {
 public:
  // All references must outlive this object.
  EpochCoordinator(Env& env, PartitionClient& client, Records& records, Operations& operations)
      : env_(env), client_(client), records_(records), operations_(operations) {}

  // Keeps one epoch during this call. The caller must either commit a batch that confirm() has extended, within
  // `kConfirmedWithin`, or call give_up(). After an error nothing is kept. `precondition_failed` if the conditions do
  // not hold before changes are paused.
  static constexpr Duration kConfirmedWithin = seconds(20);
  Task<Result<SnapshotEpoch>> keep(std::vector<Condition> conditions, Duration timeout);
  // Returns false if a batch has confirmed the epoch, which resolves an unknown outcome. After an error that is still
  // not known; what is not needed is forgotten later.
  Task<Result<bool>> give_up(SnapshotEpoch epoch);
  // Adds the first hold of an epoch to the batch, which is refused if it comes too late.
  static void confirm(Batch& batch, const EpochHold& hold);
  // Adds another hold of the same epoch. The batch is refused if `existing` has been released.
  // For a new owner, the batch must also require an unchanged seal that does not include the epoch.
  static void share(Batch& batch, const EpochHold& existing, Key owner);
  Task<Result<EpochSeal>> read_seal(Duration timeout);
  // Seals the epoch of this hold and all earlier ones, none of which can be pending. No effect if the seal has changed.
  Task<Status> seal(EpochSeal before, EpochHold hold, Duration timeout);
  // Removes deleted records from the epochs up to `until`, which must be sealed. It spares the keys that the present or
  // a later epoch has. The keys must be sorted.
  Task<Status> purge(PartitionNumber partition, std::vector<Key> keys, SnapshotEpoch until, Duration timeout);
  // Writes a hold again that a recovery may have lost.
  static void restore(Batch& batch, const EpochHold& hold);
  static void release(Batch& batch, SnapshotEpoch epoch, const Key& owner);
  // To be called when a batch has released a hold: if it was the last one, removes what was kept for the epoch.
  // Partitions that cannot be reached do that later.
  Task<void> forget_if_released(SnapshotEpoch epoch, Duration timeout);
  // At most `count` holds, those of later epochs first.
  Task<Result<std::vector<EpochHold>>> holds(std::size_t count, Duration timeout);
  // No epoch after this one has a hold.
  static Condition is_latest(SnapshotEpoch epoch);
  // Exists from the beginning of each attempt until `kEpochsApart` after its end. If its coordinator fails, needed()
  // removes it, provided that it is called again and again.
  static Key pending_key();
  // 0 if not known yet.
  std::uint32_t partitions() const { return client_.partitions(); }
  // All epochs that are confirmed, or are being kept now. Gives up one whose coordinator has failed.
  Task<Result<std::set<SnapshotEpoch>>> needed(Duration timeout);

 private:
  using Step = Task<Status> (EpochCoordinator::*)(PartitionNumber partition, SnapshotEpoch epoch, Instant deadline);
  struct Round {
    PartitionNumber next = 0;
    Status status;
  };
  // Takes the step in all partitions at the same time. Ends with the first error.
  Task<Status> in_all_partitions(Step step, SnapshotEpoch epoch, Instant deadline);
  Task<void> work(Round& round, TaskGroup& group, Step step, SnapshotEpoch epoch, Instant deadline);
  Task<Status> reach(PartitionNumber partition, SnapshotEpoch epoch, Instant deadline);
  Task<Status> pause(PartitionNumber partition, SnapshotEpoch epoch, Instant deadline);
  Task<Status> keep_in(PartitionNumber partition, SnapshotEpoch epoch, Instant deadline);
  Task<Status> forget_in(PartitionNumber partition, SnapshotEpoch epoch, Instant deadline);
  // Only one epoch is being kept at a time. Its id is the version of the record `pending`, which says so. When that
  // ends, the record becomes empty, and stays for `kEpochsApart`.
  Task<Result<SnapshotEpoch>> begin(const std::vector<Condition>& conditions, Instant deadline);
  // A partition that continues with old data repeats its versions. So the record `pending`, which has this version
  // and value, is written again until its version is no id of an earlier epoch.
  Task<Result<SnapshotEpoch>> skip_used_ids(Version version, ByteVector value, Instant deadline);
  Task<Result<bool>> end(SnapshotEpoch epoch, Duration timeout);
  Task<void> forget(SnapshotEpoch epoch, Duration timeout);
  // The epoch that is being kept, or 0. Removes the record `pending` when its time is over.
  Task<Result<SnapshotEpoch>> read_pending(Duration timeout);

  Env& env_;
  PartitionClient& client_;
  Records& records_;
  Operations& operations_;
  // The version of the record `pending`, 0 if there is none, and since when this node has known it.
  SnapshotEpoch pending_ = 0;
  Instant pending_since_;
  SnapshotEpoch used_until_ = 0;  // the highest id that a hold or a partition has shown to this node
};

}  // namespace vnetfs::dht
