// Runs the background jobs of an event loop, each in a task of its own, and keeps their results.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "base/metrics.h"
#include "base/task_group.h"
#include "dht/tables/packed_record.h"
#include "net/messages/job_report.h"
#include "net/messages/problem.h"
#include "node/server/jobs/job.h"

namespace vnetfs::node {

class JobRunner;

// Wakes a job for a reason that is not in the records. It must not be used after the scheduler is destroyed.
class JobHandle {
 public:
  // Without a job, the calls have no effect.
  explicit JobHandle(JobRunner* runner = nullptr) : runner_(runner) {}
  // A new run begins within this time, or as soon as the current one has ended.
  void wake(Duration within = Duration(0)) const;
  // Tells that a long run has completed a step; see Job::stalled_after.
  void note_progress() const;

 private:
  JobRunner* runner_;
};

class JobScheduler {
 public:
  // A job that waits for records runs this often nevertheless, in case a wake-up is missing.
  static constexpr Duration kFallbackEvery = std::chrono::minutes(1);
  static constexpr Duration kBackoffMax = seconds(30);

  // The arguments must outlive it.
  JobScheduler(Env& env, Metrics& metrics);
  ~JobScheduler();
  // The job does not run inside this call. What it uses must exist until stop() has returned.
  JobHandle start(Job job);
  Task<void> stop() { return tasks_.stop(); }

  void leadership_changed(dht::PartitionNumber partition, bool leads);
  void records_changed(dht::PartitionNumber partition, dht::SectionSet sections);

  // These two connect the scheduler of another thread to that of the node. `on_report` may be empty.
  std::function<void(const net::JobReport&)> on_report;
  void add_report(const net::JobReport& report) { other_threads_[report.name] = report; }

  // Omits the jobs that belong to the leader of a partition, unless this node is that leader or they are stalled.
  std::vector<net::JobReport> reports(const NodeId& self) const;
  // One for each job that keeps failing or is stalled.
  std::vector<net::Problem> problems() const;

 private:
  friend class JobRunner;

  Env& env_;
  Metrics& metrics_;
  Counter& missed_wakeups_;
  std::set<dht::PartitionNumber> led_;
  dht::SectionSet watched_;  // by any job
  std::vector<std::unique_ptr<JobRunner>> runners_;
  std::map<std::string, net::JobReport> other_threads_;  // by name
  TaskGroup tasks_;
};

}  // namespace vnetfs::node
