// Scans the partitions that this node leads, again and again, and passes the findings to the garbage collector and the
// repair manager.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "base/task_group.h"
#include "node/managers/maintenance/garbage_collector.h"
#include "node/server/jobs/job_scheduler.h"
#include "node/server/scan/partition_scan.h"

namespace vnetfs::node {

struct MaintenanceScanOptions {
  Duration reclaim_grace = std::chrono::hours(1);
  Duration upload_silence = std::chrono::minutes(10);
  Duration follow_up = seconds(30);
  // Time between two scans of a partition. Longer if scans take long, so that they use a limited share of the time.
  Duration period = seconds(5);
  // Shortens reclaim_grace where space is scarce. May be null.
  const FreeSpace* free_space = nullptr;
  // Delay after the start, until the state of the other members is known.
  Duration quiet = seconds(1);

  MaintenanceScanOptions() {}
};

class MaintenanceScanner {
 public:
  // The arguments must outlive it.
  MaintenanceScanner(Env& env, const LedRecords& records, Placement& placement, GarbageCollector& garbage_collector,
                     MaintenanceScanOptions options);
  // Stop the scheduler before this object.
  void start(JobScheduler& jobs);
  Task<void> stop() { return tasks_.stop(); }
  // Call it when a member changes, or a replica after an idle time.
  void wake();
  // Scans the partition soon, if this node leads it.
  void prioritize(dht::PartitionNumber partition);
  // Scans the partitions that have changed since their last scan. Returns when that is done, or after this time.
  Task<void> catch_up(Duration within);
  // The time since the oldest scan among the partitions that this node leads.
  Duration age() const;

  // Called on the loop thread with the repair tasks of a partition, which replace its earlier ones.
  using OnNeeds = std::function<void(dht::PartitionNumber, std::vector<RepairTask>)>;
  void on_needs(OnNeeds observer) { on_needs_ = std::move(observer); }
  // Called after scans, with all partitions that this node leads.
  using OnScan = std::function<void(const std::vector<dht::PartitionNumber>&)>;
  void on_scan(OnScan observer) { on_scan_ = std::move(observer); }
  // Totals of all partitions that this node leads.
  ReplicationCounts counts() const;
  struct Progress {
    std::size_t led = 0;
    std::size_t current = 0;  // scanned since the members last changed
  };
  Progress progress() const;

 private:
  // A partition that this node leads.
  struct Watched {
    std::optional<ReplicationCounts> counts;  // of the last scan; none before the first one as leader
    std::uint64_t placement_changes_at = 0;   // Placement::changes() at the last scan
    dht::Version version = 0;                 // the latest one in the partition at the last scan
    std::optional<Instant> scanned_at;
    bool prioritize = false;
    bool waits = true;          // time may bring new findings
    ScanCursor cursor;          // where the next scan continues
    Status scanned, collected;  // the results of the last scan and of the last garbage collection
  };

  Task<JobRun> scan_due();
  Task<JobRun> collect_garbage();
  Task<void> collect(dht::PartitionNumber partition, Garbage garbage);
  // The first error among the partitions that this node leads.
  Status first_error(Status Watched::* result) const;
  // When partitions may be due again, unless wake() is called.
  Instant next_check();
  void follow_leaderships();
  bool current(const Watched& watched) const;
  // The partitions to scan now, most urgent first. `urgent`: only those that are marked or whose counts are outdated.
  std::vector<dht::PartitionNumber> due(bool urgent) const;
  Task<Status> scan(std::vector<dht::PartitionNumber> partitions);
  Task<Status> scan_one(dht::PartitionNumber partition, dht::Version version);
  PartitionScanOptions scan_options(dht::PartitionNumber partition) const;
  void record_versions();
  std::optional<dht::PartitionNumber> next_to_collect();

  Env& env_;
  const LedRecords& records_;
  Placement& placement_;
  GarbageCollector& garbage_collector_;
  const MaintenanceScanOptions options_;
  OnNeeds on_needs_;
  OnScan on_scan_;
  std::map<dht::PartitionNumber, Watched> watched_;
  // The histories of all replicas on this node, so that the ages of records are known when it becomes the leader.
  std::map<dht::PartitionNumber, VersionHistory> histories_;
  Instant aged_{};
  std::map<dht::PartitionNumber, Garbage> garbage_;  // findings that the garbage collector has not processed yet
  std::set<dht::PartitionNumber> collecting_;        // partitions that it is processing
  dht::PartitionNumber collected_last_ = 0;
  JobHandle scan_, collection_;
  bool sleeping_ = false;  // the job waits for next_check()
  std::uint64_t placement_changes_ = 0;
  Instant looked_at_{};
  Instant awake_until_{};     // since there may be urgent or unfinished scans
  Instant idle_until_{};      // no regular scans before this time
  Instant all_idle_until_{};  // no scans at all before this time
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
