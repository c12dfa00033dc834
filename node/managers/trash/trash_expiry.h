// Purges what has been in the trash long enough, in the partitions that this node leads, and counts the rest. When disk
// space is scarce on any node, the time shrinks.
#pragma once

#include <algorithm>
#include <map>

#include "net/messages/status.h"
#include "node/managers/maintenance/events.h"
#include "node/model/protocol/trash_messages.h"
#include "node/server/jobs/job_scheduler.h"
#include "node/server/namespace/tree.h"
#include "node/server/scan/free_space.h"
#include "node/server/scan/led_records.h"
#include "node/server/scan/version_history.h"

namespace vnetfs::node {

// The trash is gone before the grace period of deleted chunks is at its shortest, since that period follows the trash.
inline constexpr std::uint32_t kNoTrashPermille = 100;
static_assert(kNearlyNothingPermille < kNoTrashPermille && kNoTrashPermille < kScarcePermille);

// The share of its time for which the trash keeps something when this share is free, both in thousandths.
constexpr std::uint32_t trash_kept_permille(std::uint32_t free_permille) {
  const std::uint32_t above = std::clamp(free_permille, kNoTrashPermille, kScarcePermille) - kNoTrashPermille;
  return above * 1000 / (kScarcePermille - kNoTrashPermille);
}

class TrashExpiry {
 public:
  // The arguments must outlive it.
  TrashExpiry(Env& env, const LedRecords& records, Tree& tree, FreeSpace& disks, EventLog& events);
  // The trash in the partitions that this node leads, as last counted.
  net::TrashTotals totals() const;
  void start(JobScheduler& jobs);

 private:
  struct Bin {
    std::uint64_t items = 0, bytes = 0;
    VersionHistory history;
    dht::Version first = UINT64_MAX;  // in the history
    dht::Version walked = 0;          // the counts, and `oldest`, include all changes up to it
    // For each time to keep, the least version and the earliest removal: nothing else can be due before that.
    std::map<std::uint32_t, std::pair<dht::Version, TrashLabel>> oldest;
  };
  Task<JobRun> watch_space();
  Task<JobRun> run_once();
  // Returns whether more is due than it has purged.
  Task<Result<bool>> expire(dht::PartitionNumber partition);
  // With `if_awaited`, only the records of tenants that wait for space.
  Task<Status> purge(dht::PartitionNumber partition, std::vector<dht::Key> due, bool if_awaited);
  bool is_due(const TrashLabel& label, dht::Version version, const Bin& bin) const;

  Env& env_;
  const LedRecords& records_;
  Tree& tree_;
  FreeSpace& disks_;
  EventLog& events_;
  std::uint32_t kept_permille_ = 1000;
  std::map<dht::PartitionNumber, Bin> bins_;  // of the partitions that this node leads; removed only between rounds
  Duration walked_{0};                        // the time spent on walking through bins in this round
  Instant paused_until_;
};

}  // namespace vnetfs::node
