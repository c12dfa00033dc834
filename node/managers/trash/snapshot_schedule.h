// Takes and deletes snapshots as their settings ask, for the directories in the partitions that this node
// leads. The name of a snapshot follows from its interval and the time, and a name is created only once, so it does not
// matter if two nodes work on one directory, or if one fails at any step. Snapshots that are due together share one
// epoch, so the pauses and the number of epochs do not grow with the number of directories.
#pragma once

#include <map>
#include <string>

#include "node/managers/maintenance/events.h"
#include "node/server/jobs/job_scheduler.h"
#include "node/server/namespace/snapshots.h"
#include "node/server/scan/led_records.h"

namespace vnetfs::node {

// The name for the interval that contains this time, such as auto-1h-2026-12-22T12-00-00. Intervals begin at multiples
// of their length since 1970, in UTC.
std::string scheduled_snapshot_name(const SnapshotRule& rule, FileTime now);

class SnapshotSchedule {
 public:
  // The arguments must outlive it.
  SnapshotSchedule(Env& env, const LedRecords& records, Tree& tree, Snapshots& snapshots, EventLog& events)
      : env_(env), records_(records), tree_(tree), snapshots_(snapshots), events_(events) {}
  void start(JobScheduler& jobs);

 private:
  // A directory with a schedule.
  struct Scheduled {
    Id directory;
    dht::Version version = 0;  // of its record in the index of settings
    FileTime found = 0;        // when this node first saw that
                               // Between these times no snapshot is due, and none is to be deleted.
    FileTime idle_from = 0, idle_until = 0;
    unsigned failures = 0;
    Instant next_attempt;
    Status result;  // of the last attempt
  };

  Task<JobRun> run_once();
  // After an error, the schedules of the other partitions are known nevertheless.
  Task<Status> find_schedules();
  Task<Status> follow(Scheduled& scheduled);
  // Returns whether there was nothing to do.
  Task<Result<bool>> follow_rule(const Scheduled& scheduled, SnapshotRule rule, FileTime now);
  // With the latest epoch of the cluster if that is after `previous` and fit for the interval, otherwise a new one.
  Task<Result<SnapshotRecord>> take(const Scheduled& scheduled, Snapshots::Location location, SnapshotRule rule,
                                    FileTime now, dht::SnapshotEpoch previous);

  Env& env_;
  const LedRecords& records_;
  Tree& tree_;
  Snapshots& snapshots_;
  EventLog& events_;
  std::map<Id, Scheduled> schedules_;  // of the last round
};

}  // namespace vnetfs::node
