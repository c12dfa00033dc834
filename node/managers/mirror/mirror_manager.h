// Runs the mirrors of the cluster while this node leads the first partition, and reports on them.
#pragma once

#include "node/server/access/access_registry_adapter.h"
#include "node/server/admin/status_service.h"
#include "node/server/jobs/job_scheduler.h"
#include "node/server/metadata/metadata.h"
#include "node/server/namespace/tree.h"

namespace vnetfs::node {

struct OutgoingMirror;

class MirrorManager {
 public:
  // The references must outlive it. `transport`: that of this cluster.
  MirrorManager(Tree& tree, dht::Membership& membership, Metadata& metadata, AccessRegistryAdapter& keys,
                StatusService& status, net::Transport transport);
  ~MirrorManager();
  void start(JobScheduler& jobs);

 private:
  class Worker;
  Task<JobRun> run_once();
  Task<void> resign();
  Task<Status> follow_records();
  // Stops the workers of all other mirrors, and of those that have changed.
  Task<void> run_only(std::vector<OutgoingMirror> mirrors);
  Task<Status> store_progress();
  std::vector<net::MirrorReport> reports() const;
  void publish_health();

  Env& env_;
  Tree& tree_;
  dht::Membership& membership_;
  Metadata& metadata_;
  AccessRegistryAdapter& keys_;
  const net::Transport transport_;
  const net::ReportProblems report_problems_;
  std::map<std::string, std::unique_ptr<Worker>> workers_;  // by name
  std::vector<net::MirrorReport> incoming_;
  std::uint64_t published_ = 0;  // the revision of the rules that all partitions are known to have
  Instant stored_at_{};
  Gauge &lag_, &failing_;
  Counter& sent_;
};

}  // namespace vnetfs::node
