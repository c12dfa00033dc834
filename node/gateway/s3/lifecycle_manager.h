// Has the lifecycle rules of all buckets applied regularly. Every gateway runs one; the first that finds a bucket due
// records that in the bucket, and makes the pass.
#pragma once

#include <functional>
#include <string>

#include "base/metrics.h"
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

 private:
  struct Visit;
  Task<node::JobRun> run_once(net::ReportProblems report);
  Duration random_pause();
  // `directory` ends with a slash.
  Task<Status> visit_all(std::string directory);
  Task<Status> visit(std::string bucket);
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
  node::JobHandle job_;
  std::vector<net::Problem> problems_;  // of the present round
  Status failure_;                      // of a bucket in the present round
};

}  // namespace vnetfs::gateway
