// Has the lifecycle rules of all buckets applied regularly. Every gateway runs one; the first that finds a bucket due
// records that in the bucket, and makes the pass. The buckets of each tenant are visited by a task of their own, since
// a pass over a large bucket can take days under a rate limit.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "base/event.h"
#include "base/metrics.h"
#include "base/semaphore.h"
#include "base/task_group.h"
#include "net/messages/problem.h"
#include "node/gateway/http/key_clients.h"
#include "node/gateway/s3/bucket_cache.h"
#include "node/server/jobs/job_scheduler.h"

namespace vnetfs::gateway {

class LifecycleManager {
 public:
  // The next names in a directory; none at its end.
  using ListNames = std::function<Task<Result<std::vector<std::string>>>(std::string directory, std::string after)>;
  // The arguments must outlive it. `day`: the length of one, which is shorter in tests.
  LifecycleManager(Env& env, Metrics& metrics, KeyClients& keys, BucketCache& buckets, ListNames list, Duration day);
  // Reports the buckets whose rules have lost their key or its rights.
  void start(node::JobScheduler& jobs, net::ReportProblems report);
  // Call it after the jobs were stopped.
  Task<void> stop() { return walking_.stop(); }

 private:
  struct Visit;
  // Why the rules of a bucket, or of all in a directory, were not applied.
  struct Failure {
    Error error;
    std::string directory;  // of the walk that has found it
    Instant found;
  };

  Task<node::JobRun> run_once(net::ReportProblems report);
  // Forgets what the walks since `round_begun` have not found again. Returns one of the other failures.
  Status report_failures(const net::ReportProblems& report, Instant round_begun);
  Duration random_pause();
  // A walk visits the buckets in a directory, whose path ends with a slash. One that is still running is left alone.
  Task<Status> begin_walks();
  void begin_walk(std::string directory);
  Task<Status> await_walks();
  Task<void> walk(std::string directory);
  Task<Status> visit_all(std::string directory);
  Task<Result<std::vector<std::string>>> list_in_turn(std::string directory, std::string after);
  Task<Result<BucketCache::Settings>> find_in_turn(std::string bucket);
  Task<Status> visit(std::string bucket, Instant& progressed);
  Task<Status> record_pass(Visit& visit, const node::Inode& directory);
  Task<Result<Versioning>> confirm(Visit& visit);
  Counter& expired(const char* kind);

  Env& env_;
  Metrics& metrics_;
  KeyClients& keys_;
  BucketCache& buckets_;
  const ListNames list_;
  const Duration day_, period_;
  Counter& failures_;
  std::map<std::string, Instant> running_;  // the directories of walks, with the time of their last progress
  std::map<std::string, Failure> failed_;   // by path
  Semaphore lookups_, passes_of_tenants_;
  Event walk_ended_;
  TaskGroup walking_;
};

}  // namespace vnetfs::gateway
