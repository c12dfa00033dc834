// What a background job declares, and what each of its runs returns. README.md has an example.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/env.h"
#include "dht/partition/key_space.h"
#include "node/model/schema/keys.h"

namespace vnetfs::node {

// The time of the next run of a job that has no work.
inline constexpr Instant kWhenWoken = Instant::max();

struct JobRun {
  // With an error, the job keeps its schedule: one item that fails must not delay the others.
  JobRun(Instant due, Status result = Status())  // NOLINT(google-explicit-constructor)
      : next(due), status(std::move(result)) {}
  // The scheduler chooses the time of the retry.
  JobRun(Error error) : status(std::move(error)) {}  // NOLINT(google-explicit-constructor)
  // The job has attempted nothing, so the result of its previous run stays valid.
  static JobRun skipped(Instant due) {
    JobRun run(due);
    run.status.reset();
    return run;
  }

  std::optional<Instant> next;  // up to kRestTick later while the node rests
  std::optional<Status> status;
};

struct Job {
  std::string name;  // unique on a node; administrators see it
  // Runs never overlap. Leadership can end at any moment, so changes must be conditional.
  std::function<Task<JobRun>()> run_once;
  Duration first_after{0};
  // The time for which changes of records are collected before a run, and the shortest backoff.
  Duration delay = seconds(1);
  // A run counts as stalled if it neither ends nor calls JobHandle::note_progress() within this time.
  Duration stalled_after = std::chrono::hours(1);
  // A change in the section of one of these kinds, in a partition that this node leads, wakes the job. So do the
  // beginning and the end of such a leadership.
  std::vector<RecordKind> woken_by;
  // If set, the job runs only while this node leads that partition, and other partitions do not wake it.
  std::optional<dht::PartitionNumber> leader_of;
  // Ends what runs have started, when that leadership has ended or the scheduler stops. May be empty.
  std::function<Task<void>()> resign;
};

// Keeps the first error of a run that continues after errors. A lost leadership is no error: the next leader finds the
// same work.
inline void keep_job_error(Status& first, const Status& step) {
  if (first.ok() && !step.is(Code::not_leader)) first = step;
}

}  // namespace vnetfs::node
